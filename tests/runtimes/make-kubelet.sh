# Installs Debian 13 with the programs of a Kubernetes node and its control plane into the empty current folder. `cargo xtask test` runs it once.
set -eu
unshare --mount mmdebstrap --quiet --variant=apt --dpkgopt=force-unsafe-io \
    --include=containerd,containernetworking-plugins,runc,etcd-server \
    --include=conntrack,iproute2,iptables,mount,nftables,procps,tini trixie root
micromamba create --yes --quiet --channel conda-forge --prefix root/opt/kubernetes \
    coredns kubernetes-client=1.34 kubernetes-helm=4.2 kubernetes-node=1.34 kubernetes-server=1.34
echo 127.0.0.1 localhost >root/etc/hosts
: >root/etc/resolv.conf

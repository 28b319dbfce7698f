# Installs Debian 13 with Docker, Compose, Podman and their clients into the empty current folder. `cargo xtask test` runs it once.
set -eu
unshare --mount mmdebstrap --quiet --variant=apt --dpkgopt=force-unsafe-io \
    --include=mount,docker.io,docker-cli,docker-compose,podman,crun,iptables,nftables,iproute2,procps \
    --include=openssl,kcat,python3,default-jdk-headless trixie root
echo nameserver 127.0.0.1 >root/etc/resolv.conf
echo 127.0.0.1 localhost >root/etc/hosts
# The control group of the tests may lack the controller for a limit of processes.
printf '[containers]\npids_limit = 0\n[engine]\npull_policy = "never"\n' >root/etc/containers/containers.conf
python3 -m venv installer
installer/bin/pip install --quiet --disable-pip-version-check --no-compile --target root/usr/local/lib/python3.13/dist-packages \
    --python-version 3.13 --only-binary :all: testcontainers==4.15.0 packaging
rm -r installer

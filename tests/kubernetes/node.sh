# The first process of the lab, in new namespaces. It starts in the lab's folder; $1 is the Debian system, and $2 the mounts of the control
# groups. It ends when the suite closes its input or dies, and the kernel then kills all other processes.
set -eu
mkdir upper work root
mount -t overlay overlay -o "lowerdir=$1,upperdir=upper,workdir=work" root
cd root
mkdir old lab
mount --bind ../lab lab # neither the layers of images nor a broker's files can be on an overlay
mount -t proc proc proc
mount -t sysfs -o ro sys sys
mount -t devpts -o newinstance,ptmxmode=666 none dev/pts
for folder in run dev/shm sys/fs/cgroup; do mount -t tmpfs none $folder; done
while read -r target type options; do
    mkdir -p ".$target"
    mount -t "$type" -o "$options" none ".$target"
done <<<"$2"
# These settings have no namespace. The kubelet reads the values that it demands from plain files, and can change none of the machine's.
for settings in kernel vm fs; do mount --bind -o ro proc/sys/$settings proc/sys/$settings; done
while read -r setting value; do
    echo "$value" >"run/${setting##*/}"
    mount --bind -o ro "run/${setting##*/}" "proc/sys/$setting"
done <<END
kernel/keys/root_maxbytes 25000000
kernel/keys/root_maxkeys 1000000
kernel/panic 10
kernel/panic_on_oops 1
vm/overcommit_memory 1
vm/panic_on_oom 0
END
ln -sf null dev/kmsg
pivot_root . old
cd /lab
hash -r
umount -l /old
mount --make-rshared /
hostname node
echo "$NODE_ADDRESS node" >>/etc/hosts
tr -d - </proc/sys/kernel/random/uuid >/etc/machine-id

# The other end of the link leads nowhere, so nothing leaves the lab.
ip link set lo up
ip link add uplink type veth peer name nowhere
ip address add "$NODE_ADDRESS/24" dev uplink
for link in uplink nowhere; do ip link set $link up; done
ip route add "$SERVICE_NETWORK" dev uplink
echo 1 >/proc/sys/net/ipv4/ip_forward
echo isolated
exec tini-static -- cat

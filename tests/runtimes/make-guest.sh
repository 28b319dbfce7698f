# Writes the disk, the kernel and the initrd of a Debian 12 with systemd into the empty current folder. `cargo xtask test` runs it once.
set -eu
unshare --mount mmdebstrap --quiet --variant=apt --dpkgopt=force-unsafe-io \
    --essential-hook='mkdir -p "$1/etc/initramfs-tools/conf.d"; echo MODULES=list >"$1/etc/initramfs-tools/conf.d/small"' \
    --essential-hook='printf "virtio_pci\nvirtio_blk\next4\n" >"$1/etc/initramfs-tools/modules"' \
    --include=linux-image-amd64,systemd-sysv,udev,dbus,zstd,adduser,sudo,procps,kcat bookworm root
echo guest >root/etc/hostname
echo 127.0.0.1 localhost guest >root/etc/hosts
: >root/etc/resolv.conf
mkdir root/share
echo 'share /share 9p trans=virtio,msize=512000 0 0' >root/etc/fstab
# The guest has no network device. It runs the scripts that guest.py puts into the shared folder.
cat >root/usr/local/bin/jobs <<'END'
while sleep 0.5; do
    [ -e job ] || continue
    mv job running
    bash -e running &>output
    echo $? >ending
    mv ending code
done
END
printf '[Service]\nWorkingDirectory=/share\nExecStart=bash /usr/local/bin/jobs\n' >root/etc/systemd/system/jobs.service
ln -s ../jobs.service root/etc/systemd/system/multi-user.target.wants/
mv root/boot/vmlinuz-* kernel
mv root/boot/initrd.img-* initrd
mke2fs -q -t ext4 -d root disk.img 4G
rm -r --one-file-system root

#!/bin/sh
# Runs in a throwaway minimal Debian 13 system, and turns it into a small image with the boot loaders, the disk tools
# and the boot scripts of an installed node. packaging/iso/node is mounted at /mnt/node; the results go to /mnt/output.
set -eu
cd /mnt/output

printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
chmod 755 /usr/sbin/policy-rc.d
printf 'path-exclude=/usr/share/%s/*\n' doc man locale >/etc/dpkg/dpkg.cfg.d/small
printf 'path-exclude=*/kernel/%s/*\n' sound net drivers/gpu drivers/net drivers/media >>/etc/dpkg/dpkg.cfg.d/small
printf 'path-include=*/kernel/%s*\n' drivers/net/ethernet/intel/e1000/ drivers/net/virtio_net drivers/net/net_failover net/core/failover \
  >>/etc/dpkg/dpkg.cfg.d/small
dpkg-divert --rename /usr/sbin/update-initramfs
ln -s /usr/bin/true /usr/sbin/update-initramfs
sed -i 's/ main$/ main contrib/' /etc/apt/sources.list
apt-get update -q
apt-get install -q -y --no-install-recommends -o Acquire::Retries=3 \
  linux-image-amd64 initramfs-tools busybox zstd udev mdadm lvm2 btrfs-progs e2fsprogs dosfstools gdisk fdisk \
  grub-pc grub-efi-amd64-bin grub-efi-amd64-signed shim-signed efibootmgr zfsutils-linux linux-image-cloud-amd64 iputils-ping \
  libatomic1 # for this machine's Node.js
apt-get clean
rm -rf /var/lib/apt/lists/* /usr/share/doc /usr/share/man /usr/share/locale

cp -r /mnt/node/usr /
cp -r /mnt/node/etc/initramfs-tools /etc
release=$(ls /usr/lib/modules | grep -v cloud)
echo "$release" >release
echo MODULES=list >/etc/initramfs-tools/conf.d/modules
printf '%s\n' virtio_pci virtio_blk crc32c_generic ext4 btrfs >>/etc/initramfs-tools/modules
mkinitramfs -o "/boot/initrd.img-$release" "$release"
# The cloud kernel has no driver for e1000, and GRUB prefers it. It waits outside /boot to be installed as a new kernel.
cloud=$(ls /usr/lib/modules | grep cloud)
echo "$cloud" >new-release
mkinitramfs -o "/boot/initrd.img-$cloud" "$cloud"
mkdir /usr/lib/new-kernel
mv /boot/*-"$cloud" /usr/lib/new-kernel
cp "/boot/vmlinuz-$release" kernel
cp "/boot/initrd.img-$release" initrd

mkdir /tmp/root /host
mount --bind / /tmp/root
mke2fs -q -t ext4 -d /tmp/root root.ext4 2G
mke2fs -q -t ext4 -L usr -d /tmp/root/usr usr.ext4 1G

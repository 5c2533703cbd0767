#!/bin/sh
# Runs in a throwaway Debian 13 system with a node's packages, and writes the files of the machine to /mnt/output.
set -eu
printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
chmod 755 /usr/sbin/policy-rc.d
dpkg-divert --rename /usr/sbin/update-initramfs
ln -s /usr/bin/true /usr/sbin/update-initramfs
apt-get update -q
apt-get install -q -y --no-install-recommends -o Acquire::Retries=3 \
  linux-image-cloud-amd64 frr frr-pythontools iputils-ping qemu-guest-agent wireguard-tools
# The scripts of this package would reload the network of the build machine.
cd /tmp
apt-get download -q ifupdown2 python3-six
for file in *.deb; do dpkg-deb --fsys-tarfile "$file" | tar -x --keep-directory-symlink -C /; done
python3 -m compileall -q /usr/share/ifupdown2
release=$(ls /usr/lib/modules)
cp "/boot/vmlinuz-$release" /mnt/output/kernel

mkdir -p /tmp/initrd/dev /tmp/initrd/root
cd /tmp/initrd
cp /usr/bin/busybox .
printf '#!/busybox sh\n/busybox mount -t devtmpfs dev /dev\n' >init
for file in $(modprobe -S "$release" --show-depends -a virtio_pci virtio_blk crc32c_generic ext4 | awk '$1 == "insmod" && !seen[$2]++ { print $2 }'); do
  xz -dc "$file" >"$(basename "$file" .xz)"
  echo "/busybox insmod /$(basename "$file" .xz)" >>init
done
printf '/busybox mount -t ext4 /dev/vda /root\nexec /busybox switch_root /root /bin/bash /lab-init\n' >>init
chmod 755 init
find . | busybox cpio -o -H newc >/mnt/output/initrd

cat >/lab-init <<'END'
export PATH=/usr/local/bin:/usr/sbin:/usr/bin HOME=/root
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
mount -t tmpfs run /run
modprobe virtio_console
while sleep 1; do qemu-ga --path /dev/vport*p1; done
END

: >/etc/resolv.conf
rm -rf /boot /var/cache/apt /var/lib/apt /usr/share/doc /usr/share/locale /usr/share/man /usr/share/qemu /usr/bin/etcd* /usr/bin/qemu-*
mkdir /tmp/root
mount --bind / /tmp/root
mke2fs -q -t ext4 -d /tmp/root /mnt/output/root.ext4 4G

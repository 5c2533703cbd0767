#!/bin/sh
# Runs in a throwaway Debian 13 system with a node's packages, and writes the files of the machine to /mnt/output.
set -eu
printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
chmod 755 /usr/sbin/policy-rc.d
dpkg-divert --rename /usr/sbin/update-initramfs
ln -s /usr/bin/true /usr/sbin/update-initramfs

# The installer also writes these files before the packages are installed.
mkdir -p /etc/iscsi /etc/nvme
echo InitiatorName=iqn.2003-01.org.example:node >/etc/iscsi/initiatorname.iscsi
echo nqn.2014-08.org.example:node >/etc/nvme/hostnqn
cat /proc/sys/kernel/random/uuid >/etc/nvme/hostid
apt-get update -q
apt-get install -q -y --no-install-recommends -o Acquire::Retries=3 \
  linux-image-amd64 gdisk lvm2 multipath-tools nvme-cli open-iscsi qemu-guest-agent
apt-get clean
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
printf '/busybox mount -t ext4 /dev/vda /root\nexec /busybox switch_root /root /sbin/init\n' >>init
chmod 755 init
find . | busybox cpio -o -H newc >/mnt/output/initrd

: >/etc/resolv.conf
systemctl mask etcd.service lxc.service lxc-net.service lxcfs.service apparmor.service ulogd2.service \
  e2scrub_reap.service ldconfig.service systemd-logind.service getty.target timers.target
mkdir /tmp/root
mount --bind / /tmp/root
mke2fs -q -t ext4 -d /tmp/root /mnt/output/root.ext4 16G

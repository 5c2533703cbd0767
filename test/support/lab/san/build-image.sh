#!/bin/sh
# Runs in a throwaway Debian 13 system with a node's packages, and writes the files of the machine to /mnt/output.
set -eu
printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
chmod 755 /usr/sbin/policy-rc.d
dpkg-divert --rename /usr/sbin/update-initramfs
ln -s /usr/bin/true /usr/sbin/update-initramfs

apt-get update -q
apt-get install -q -y --no-install-recommends -o Acquire::Retries=3 \
  linux-image-amd64 gdisk lvm2 mdadm multipath-tools nvme-cli open-iscsi qemu-guest-agent thin-provisioning-tools
apt-get clean
cat /etc/nvme/hostnqn /etc/nvme/hostid >/root/generated-names
sed -n 's/^InitiatorName=//p' /etc/iscsi/initiatorname.iscsi >>/root/generated-names
. /mnt/iso/steps/remove-identity.sh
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
rm /usr/sbin/policy-rc.d
mkdir /checkout
printf '/dev/vda / ext4 defaults 0 0\ncheckout /checkout 9p trans=virtio,msize=512000,cache=mmap,ro 0 0\n' >/etc/fstab
# Each context switch empties the emulator's caches, so the time slices are long.
echo 'w- /sys/kernel/debug/sched/base_slice_ns - - - - 30000000' >/etc/tmpfiles.d/slice.conf
# The guest agent sends each poll to /dev/log, and the journal would take a fifth of the emulated CPU.
systemctl mask systemd-journald-dev-log.socket
systemctl mask etcd.service lxc.service lxc-net.service lxc-monitord.service lxcfs.service apparmor.service ulogd2.service \
  e2scrub_reap.service ldconfig.service systemd-logind.service getty.target timers.target
/usr/lib/systemd/systemd-update-done
mkdir /tmp/root
mount --bind / /tmp/root
mke2fs -q -t ext4 -d /tmp/root /mnt/output/root.ext4 16G

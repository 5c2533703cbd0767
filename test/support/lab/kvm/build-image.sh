#!/bin/sh
# Runs in a throwaway Debian 13 system with a node's packages, and turns that system into the files of the emulated
# machine. This folder is mounted at /mnt/sources, and the results go to /mnt/output.
set -eu
cd /mnt/output

printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
chmod 755 /usr/sbin/policy-rc.d
# Debian's initramfs is slow to build and to unpack.
dpkg-divert --rename /usr/sbin/update-initramfs
ln -s /usr/bin/true /usr/sbin/update-initramfs
sed -i 's/ main$/ main contrib/' /etc/apt/sources.list
apt-get update -q
apt-get install -q -y --no-install-recommends -o Acquire::Retries=3 \
  linux-image-amd64 ceph-common gdisk lvm2 thin-provisioning-tools zfsutils-linux
apt-get clean
rm /usr/sbin/policy-rc.d
release=$(ls /usr/lib/modules)
echo "$release" >release
cp "/boot/vmlinuz-$release" kernel

# Usage: initramfs NAME MODULE... <SCRIPT. Packs /tmp/NAME with an init that loads the modules and then runs the script.
initramfs() (
  name=$1
  shift
  mkdir -p "/tmp/$name"
  cd "/tmp/$name"
  mkdir -p bin dev proc root sys tmp
  cp /usr/bin/busybox bin
  for applet in $(busybox --list | grep -vx busybox); do ln -s busybox "bin/$applet"; done
  printf '#!/bin/sh\nmount -t devtmpfs dev /dev\n' >init
  for file in $(modprobe -S "$release" --show-depends -a "$@" | awk '$1 == "insmod" && !seen[$2]++ { print $2 }'); do
    module=$(basename "$file" .xz)
    xz -dc "$file" >"$module"
    echo "insmod /$module" >>init
  done
  cat >>init
  chmod 755 init
  find . | busybox cpio -o -H newc >"/mnt/output/$name"
)

initramfs initrd virtio_pci virtio_blk crc32c_generic ext4 <<'END'
mount -t ext4 /dev/vda /root
exec switch_root /root /sbin/init
END

mkdir -p /tmp/guest-initrd/bin
gcc -O2 -static -s -o /tmp/guest-initrd/bin/writer /mnt/sources/writer.c
initramfs guest-initrd virtio_pci virtio_net virtio_scsi sd_mod igbvf <<'END'
mount -t proc proc /proc
mount -t sysfs sysfs /sys
ip address add "192.0.2.$((0x$(cut -d : -f 6 /sys/class/net/eth0/address)))/24" dev eth0
ip link set eth0 up
exec nc -ll -p 23 -e /bin/sh
END

echo machine13 >/etc/hostname
printf '127.0.0.1 localhost\n192.0.2.2 machine13\n' >/etc/hosts
: >/etc/resolv.conf
mkdir /shared
printf '/dev/vda / ext4 defaults 0 0\nshared /shared 9p trans=virtio,msize=512000,ro,noauto 0 0\n' >/etc/fstab
# Each context switch empties the emulator's caches, so the time slices are long.
echo 'w- /sys/kernel/debug/sched/base_slice_ns - - - - 30000000' >/etc/tmpfiles.d/slice.conf
cat >/etc/systemd/system/test-shell.service <<'END'
[Unit]
Requires=sys-subsystem-net-devices-enp0s10.device
After=sys-subsystem-net-devices-enp0s10.device
Before=ryokan.service ryokan-guests.service
[Service]
Environment=HOME=/root LANG=C.UTF-8
IgnoreSIGPIPE=no
TimeoutStartSec=infinity
ExecStartPre=sh -ec 'ip link add vmbr0 address 02:00:00:00:00:02 up type bridge; ip link set enp0s10 master vmbr0 up; ip address add 192.0.2.2/24 dev vmbr0'
ExecStartPre=-mount /shared
ExecStart=busybox nc -ll -p 23 -e /usr/bin/env --default-signal bash
[Install]
WantedBy=multi-user.target
END
systemctl enable test-shell
systemctl mask etcd.service lxc-net.service e2scrub_reap.service timers.target

mkdir /tmp/root
mount --bind / /tmp/root
mke2fs -q -t ext4 -d /tmp/root root.ext4 32G

#!/bin/sh
# Compiles Debian's ZFS modules for the kernel release $1 into /mnt/output, in a throwaway Debian 13 system.
set -eu
cd /tmp
sed -i 's/ main$/ main contrib/' /etc/apt/sources.list
apt-get update -q
apt-get install -q -y --no-install-recommends make file libelf1t64
# Installing these would also install the kernel and build its initramfs.
apt-get download zfs-dkms "linux-headers-$1" "linux-headers-${1%-amd64}-common" "linux-kbuild-${1%-amd64}"
for package in *.deb; do dpkg-deb --fsys-tarfile "$package" | tar -x --keep-directory-symlink -C /; done
cd /usr/src/zfs-*
# Debug information would take a large part of the time.
export KCFLAGS=-g0
sed -i /CONFIG_DEBUG_INFO_BTF_MODULES/d "/usr/src/linux-headers-$1/include/config/auto.conf"
./configure --disable-dependency-tracking --with-config=kernel \
  --with-linux="/usr/src/linux-headers-${1%-amd64}-common" --with-linux-obj="/usr/src/linux-headers-$1"
make -j "$(nproc)"
cp module/spl.ko module/zfs.ko /mnt/output

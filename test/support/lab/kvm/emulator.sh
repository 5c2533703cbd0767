#!/bin/sh
# Starts FOLDER/qemu with Debian 13's libraries in the background. Runs in new mount and network namespaces, which end with QEMU.
# Usage: emulator.sh FOLDER IMAGE LOWER_DIRS QEMU_ARGUMENT...
# QEMU sees FOLDER at /mnt and IMAGE at /media.
set -eu
root=$1/emulator
mkdir -p "$root"
mount -t overlay -o "lowerdir=$3,redirect_dir=follow" overlay "$root"
mount --bind "$1" "$root/mnt"
mount --bind -o ro "$2" "$root/media"
mount --bind "$1/qemu" "$root/usr/bin/qemu-system-x86_64"
mount --bind /dev "$root/dev"
mount -t proc -o ro proc "$root/proc"
shift 3

ip link set lo up
ip link add switch address 02:00:00:00:00:01 up type bridge
ip address add 192.0.2.1/24 dev switch
for tap in virtio igb; do
  ip tuntap add "$tap" mode tap
  ip link set "$tap" master switch up
done
exec chroot "$root" qemu-system-x86_64 -daemonize -pidfile /mnt/pid "$@"

#!/bin/sh
# PID 1 of a Debian 13 system; namespaces.ts starts it in new mount, PID, UTS, IPC and network namespaces.
# Usage: first-process.sh FOLDER LOWER_DIRS CGROUP [HOST_PATH PATH]...
# FOLDER holds the writable layer. With a CGROUP, the script becomes systemd in that group; otherwise it only waits.
set -eu
export PATH=/usr/sbin:/usr/bin:/sbin:/bin
folder=$1 lower=$2 cgroup=$3
shift 3
umask 022

read_only() {
  mount --bind "$1" "$1"
  mount -o remount,bind,ro "$1"
}

device() { mknod -m "$1" "dev/$2" "$3" "$4" "$5"; }

mount --make-rprivate /
mkdir -p "$folder/upper" "$folder/work" "$folder/root" "$folder/tmp" "$folder/var-tmp"
# dpkg renames directories of the lower layers, which needs redirect_dir.
mount -t overlay -o "lowerdir=$lower,upperdir=$folder/upper,workdir=$folder/work,redirect_dir=on,index=off" \
  overlay "$folder/root"
cd "$folder/root"

# Tests keep their data in these folders. Overlayfs lacks ID-mapped mounts and cannot hold another upper layer.
chmod 1777 "$folder/tmp" "$folder/var-tmp"
mount --bind "$folder/tmp" tmp
mount --bind "$folder/var-tmp" var/tmp

mount -t tmpfs -o mode=755 tmpfs run
mkdir -m 1777 run/lock
mount -t tmpfs -o mode=755 tmpfs dev
mkdir dev/shm dev/pts dev/net
mount -t tmpfs tmpfs dev/shm
mount -t devpts -o newinstance,ptmxmode=666,mode=620,gid=5 devpts dev/pts
device 666 null c 1 3
device 666 zero c 1 5
device 666 full c 1 7
device 666 random c 1 8
device 666 urandom c 1 9
device 666 tty c 5 0
device 666 fuse c 10 229
device 666 net/tun c 10 200
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd
ln -s fd/0 dev/stdin
ln -s fd/1 dev/stdout
ln -s fd/2 dev/stderr

# The kernel is shared with the host, and the dpkg trigger of procps runs `sysctl --system`. Only /proc/sys/net
# belongs to these namespaces.
mount -t proc proc proc
read_only proc/sys
mount --bind proc/sys/net proc/sys/net
mount -o remount,bind,rw proc/sys/net
if [ -e proc/sysrq-trigger ]; then read_only proc/sysrq-trigger; fi
mount -t sysfs sysfs sys

while [ $# -gt 0 ]; do
  mkdir -p "./$2"
  mount --bind "$1" "./$2"
  shift 2
done

# A sandbox or an unprivileged container may only mount proc and sysfs if a writable instance exists that has nothing
# mounted over it.
mkdir -m 700 dev/.containers dev/.containers/proc dev/.containers/sys
mount -t proc proc dev/.containers/proc
mount -t sysfs sysfs dev/.containers/sys
# Cover their parent, so that no path leads to a writable /proc/sys. The kernel still counts the mounts.
mount -t tmpfs -o ro,size=4k tmpfs dev/.containers

if [ -z "$cgroup" ]; then
  device 660 loop-control c 10 237
  for number in $(seq 0 63); do device 660 "loop$number" b 7 "$number"; done
  hierarchies=$(awk '$2 ~ "^/sys/fs/cgroup" { print $3, $4, $2 }' /proc/self/mounts)
else
  echo 0 >"$cgroup/cgroup.procs"
  mount -o remount,bind,ro sys
  cat /proc/sys/kernel/random/uuid >dev/.boot-id
  mount --bind dev/.boot-id proc/sys/kernel/random/boot_id
  # Mask the units that would touch the kernel or the hardware, and the timers.
  mkdir -p run/systemd/system
  for unit in \
    systemd-sysctl.service systemd-binfmt.service systemd-modules-load.service systemd-pstore.service \
    systemd-random-seed.service systemd-remount-fs.service systemd-udevd.service systemd-udev-trigger.service \
    systemd-udevd-control.socket systemd-udevd-kernel.socket systemd-journald-audit.socket \
    getty.target getty@.service console-getty.service timers.target \
    proc-sys-fs-binfmt_misc.automount proc-sys-fs-binfmt_misc.mount \
    sys-kernel-config.mount sys-kernel-debug.mount sys-kernel-tracing.mount; do
    ln -s /dev/null "run/systemd/system/$unit"
  done
fi

ip link set lo up
hostname debian13
# The kernel allows no user namespaces after chroot, so use pivot_root.
pivot_root . .
umount --lazy .
cd /
hash -r
mount --make-rshared /

if [ -n "$cgroup" ]; then
  exec unshare --cgroup sh -ec '
    mount -t cgroup2 cgroup2 /sys/fs/cgroup
    echo ready
    exec env -i container=other setpriv --bounding-set -sys_time,-sys_module,-sys_rawio /usr/lib/systemd/systemd'
fi
# LXC creates its groups below the group of PID 1, which must therefore be the root of each hierarchy, as on a host.
# The shell reaps orphans while it waits.
exec unshare --cgroup sh -ec '
  echo "$0" | while read -r type options path; do
    mkdir -p "$path"
    mount -t "$type" -o "$options" -o rw "$type" "$path"
  done
  echo ready
  while :; do sleep 3600 || true; done' "$hierarchies"

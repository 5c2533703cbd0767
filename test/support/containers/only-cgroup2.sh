#!/bin/sh
# Runs a command that sees only cgroup v2, as on Debian 12 and 13, even if this machine still mounts cgroup v1.
# Usage: only-cgroup2.sh COMMAND...
#
# A controller that is bound to v1 is missing from v2, so the limits of containers are then removed from the file that
# LXC reads. Device rules, freezing and killing need no controller.
set -eu
[ ! -e /sys/fs/cgroup/cgroup.controllers ] || exec "$@"
[ "$1" = --unshared ] || exec unshare --mount --propagation slave sh "$0" --unshared "$@"
shift

# `ip netns exec` leaves nothing mounted here.
! mountpoint -q /sys/fs/cgroup || umount --lazy /sys/fs/cgroup
mount -t cgroup2 cgroup2 /sys/fs/cgroup

# Some test nodes have a /run of their own.
folder=/var/cache/ryokan-test-cgroup2
if [ ! -e $folder/lxc-start ]; then
  mkdir -p $folder
  mount -t tmpfs -o mode=755 tmpfs $folder
  cp /usr/bin/lxc-start $folder/
  cat >$folder/without-limits <<END
#!/bin/bash
for word; do
  [ "\$before" != --rcfile ] || sed -i -E '/^lxc\.cgroup2\.(memory|cpu|cpuset|io|pids)\./d' "\$word"
  before=\$word
done
exec -a lxc-start $folder/lxc-start "\$@"
END
  chmod 755 $folder/without-limits
  mount --bind $folder/without-limits /usr/bin/lxc-start
fi
# Services that a test starts in mount namespaces of their own must see its later mounts.
mount --make-rshared /
exec "$@"

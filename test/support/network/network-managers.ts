/**
 * Support for running NetworkManager, netplan and systemd-networkd on a `NetworkMachine`, which has no
 * systemd.
 */
import { hostDebian } from '../images/debian-packages.ts';

/** Packages to pass as `NetworkPlan.packages`. */
export const managerPackages = [
  ...['network-manager', 'libnm0', 'libmm-glib0', 'libndp0', 'libteamdctl0', 'isc-dhcp-client'],
  ...['netplan.io', hostDebian.suite === 'bookworm' ? 'libnetplan0' : 'libnetplan1'],
];

/**
 * Fake `systemctl` for the machine's bin directory. It starts and stops the services and records which ones
 * are enabled. Without udev, the services need a read-only /sys, as in a container.
 */
export const systemctl = `#!/bin/sh
command=$1
for name; do :; done
name=\${name%.service}
file=/run/$name.pid
case $name in
systemd-networkd) program=/lib/systemd/systemd-networkd ;;
NetworkManager) program='/usr/sbin/NetworkManager --no-daemon' ;;
*) exit $([ $command = is-active ] && echo 4 || echo 1) ;;
esac
runs() { [ -e $file ] && grep -q '^State:[[:space:]]*[^Z]' /proc/$(cat $file)/status 2>/dev/null; }
case $command in
is-active) runs || exit 3 ;;
start)
  runs || {
    setsid unshare --mount sh -c "mount --bind /sys /sys; mount -o remount,ro,bind /sys; exec $program" \\
      </dev/null >>/run/$name.log 2>&1 & echo $! >$file
  } ;;
stop) ! runs || kill $(cat $file); while runs; do sleep 0.1; done ;;
enable) touch /etc/enabled-$name ;;
disable) rm -f /etc/enabled-$name ;;
esac
`;

/**
 * The configuration and boot scripts of the image `tiny`, for BusyBox's init, ash and awk. A file that starts with `#!`
 * is installed as a program. The scripts avoid the shell's `$` with braces, which TypeScript would interpolate.
 */
import type { FileTexts } from './debian-root.ts';

const script = (text: TemplateStringsArray, ...values: string[]) => `#!/bin/sh${String.raw(text, ...values)}`;

export const rootLabel = 'tiny-root';

/** Loads the modules, extends the root partition to the end of its disk, and starts the system on it. */
export const initramfsScript = (modules: readonly string[]): string => script`
mount -t devtmpfs dev /dev
mount -t proc proc /proc
mount -t sysfs sysfs /sys
for module in ${modules.join(' ')}; do insmod /modules/$module; done
tries=0
until root=$(findfs LABEL=${rootLabel} 2>/dev/null); do
  [ $((tries += 1)) != 100 ] || echo 'waiting for the root disk, which must be on VirtIO SCSI, VirtIO Block or IDE'
  sleep 0.1
done
partition=/sys/class/block/$(basename $root)
disk=$(basename $(realpath $partition/..))
read start <$partition/start
read size <$partition/size
read end </sys/block/$disk/size
# An MBR addresses at most 2 TiB.
[ $end -le 4294967295 ] || end=4294967295
new=$((end - start))
if [ $new -gt $size ] && [ "$(ls -d /sys/block/$disk/$disk* | wc -l)" = 2 ]; then
  # Byte 474 is the sector count of the second partition.
  printf "$(printf '\\%03o' $((new & 255)) $((new >> 8 & 255)) $((new >> 16 & 255)) $((new >> 24)))" |
    dd of=/dev/$disk bs=4 count=1 iflag=fullblock seek=474 oflag=seek_bytes conv=notrunc,fsync 2>/dev/null
  blockdev --rereadpt /dev/$disk
fi
mount -t ext4 -o noatime,noinit_itable,commit=1 $root /root
for folder in dev proc sys; do mount -o move /$folder /root/$folder; done
exec switch_root /root /sbin/init
`;

/** Reads the subset of interfaces(5) that Ryokan writes for containers and `apply-cloud-init` for VMs. */
const startNetwork = script`
ip link set lo up
while read -r key value family method; do
  case $key in
    iface)
      device=$value
      ip link set "$device" up
      [ "$family $method" != 'inet dhcp' ] ||
        udhcpc -f -i "$device" -T 1 -t 10 -A 3 -x "hostname:$(hostname -s)" -s /usr/sbin/apply-lease >/dev/null 2>&1 &
      ;;
    address) address=$value; case $value in */*) ip address add "$address" dev "$device" ;; esac ;;
    netmask) ip address add "$address/$value" dev "$device" ;;
    gateway) ip route add default via "$value" dev "$device" onlink ;;
    up | post-up) sh -c "$value $family $method" </dev/null ;;
  esac
done </etc/network/interfaces
`;

/** udhcpc passes the lease in the environment. */
const applyLease = script`
case $1 in
  deconfig) ip -4 address flush dev "$interface"; exit ;;
  bound | renew) ;;
  *) exit ;;
esac
if ! ip -4 address show dev "$interface" | grep -qF "inet $ip/$mask "; then
  ip -4 address flush dev "$interface"
  ip address add "$ip/$mask" dev "$interface"
  # The node learns an address from another DHCP server through this announcement (RFC 5227).
  arping -q -U -c 2 -I "$interface" "$ip" &
fi
for gateway in $router; do ip route replace default via "$gateway" dev "$interface" && break; done
touch /etc/resolv.conf
sed -i '/^# From DHCP$/,$d' /etc/resolv.conf
{ echo '# From DHCP'; for server in $dns; do echo "nameserver $server"; done; } >>/etc/resolv.conf
`;

/**
 * The keys are stored in OpenSSH's place and format, where Ryokan and other tools renew the identity of a copy.
 * Debian 12's Dropbear offers RSA even without such a key, and aborts if the client chooses it. Clients written in Go,
 * such as Packer, prefer RSA to Ed25519, but ECDSA to both.
 */
const startSsh = script`
umask 077
for type in ed25519 ecdsa; do
  key=/etc/ssh/ssh_host_"$type"_key
  converted=/run/host-key-$type
  rm -f $converted
  dropbearconvert openssh dropbear $key $converted 2>/dev/null && continue
  dropbearkey -t $type -f $converted 2>/dev/null | grep -E '^(ssh|ecdsa)-' >$key.pub
  dropbearconvert dropbear openssh $converted $key 2>/dev/null
  chmod 644 $key.pub
  sync $key $key.pub /etc/ssh
done
umask 022
exec dropbear -F -r /run/host-key-ed25519 -r /run/host-key-ecdsa -P /run/dropbear.pid
`;

/** Applies what Ryokan writes to a cloud-init drive of type nocloud or configdrive2. Other directives are ignored. */
const applyCloudInit = script`
drive=/run/cloud-init
mkdir $drive
mount_drive() {
  for device in /dev/sr*; do
    mount -t iso9660 -o ro $device $drive 2>/dev/null || continue
    for data in $drive/user-data $drive/openstack/latest/user_data; do [ ! -f $data ] || return 0; done
    umount $drive
  done
  false
}
# The kernel may still be scanning for drives.
tries=0
until mount_drive; do [ $((tries += 1)) -lt 20 ] || exit 0; sleep 0.2; done

unquote() { sed -e '/^".*"$/{s/^"//;s/"$//;s/\\\(["\\]\)/\1/g}' -e "s/^'\(.*\)'$/\1/"; }
value() { sed -n "s/^$1: *//p" $data | unquote; }
# Also accepts the form with the name on the next line.
user=$(sed -n '/^user: *$/{n;s/^ *name: *//p};s/^user: *{ *name: *\(.*[^ ]\) *}/\1/p;t;s/^user: *\(.\)/\1/p' $data | unquote)
case $user in '' | *[!A-Za-z0-9_.-]*) user=root ;; esac

add_keys() {
  mkdir -p -m 700 $2/.ssh
  touch $2/.ssh/authorized_keys
  awk '/^[^ -]/ { inside = /^ssh_authorized_keys:/ } inside && sub(/^ *- */, "")' $data | unquote |
    while read -r key; do
      grep -qxF -e "$key" $2/.ssh/authorized_keys || printf '%s\n' "$key" >>$2/.ssh/authorized_keys
    done
  chown -R $1:$1 $2/.ssh
}

apply_login() {
  if ! grep -q "^$user:" /etc/passwd; then
    id=$((1000 + $(wc -l </etc/passwd) - 1))
    echo "$user:x:$id:$id::/home/$user:/bin/sh" >>/etc/passwd
    echo "$user:x:$id:" >>/etc/group
    echo "$user:*:1:0:99999:7:::" >>/etc/shadow
    mkdir -p /home/$user
    chown $id:$id /home/$user
  fi
  # There is no sudo, so root gets the keys too.
  add_keys root /root
  [ $user = root ] || add_keys $user /home/$user
  hash=$(value password)
  case $hash in '' | '$'?'$'* | '$2'?'$'*) ;; *) hash=$(printf '%s\n' "$hash" | mkpasswd -m sha512 -P 0) ;; esac
  [ -z "$hash" ] || sed -i "s|^$user:[^:]*|$user:$hash|" /etc/shadow
}

apply_network() {
  config=$drive/network-config
  if [ -f $drive/openstack/content/0000 ]; then
    cp $drive/openstack/content/0000 /etc/network/interfaces
    awk '$1 == "dns_nameservers" || $1 == "dns-nameservers" { for (i = 2; i <= NF; i++) print "nameserver", $i }' \
      /etc/network/interfaces >/etc/resolv.conf
    return
  fi
  grep -q 'mac_address:' $config || return
  : >/etc/resolv.conf
  tr -d "'" <$config | awk '
    $1 == "mac_address:" {
      find = "grep -il " $2 " /sys/class/net/*/address"
      device = (find | getline path) > 0 && split(path, parts, "/") ? parts[5] : "missing"
    }
    $3 == "dhcp4" { print "iface", device, "inet dhcp" }
    $3 == "static" { print "iface", device, "inet static" }
    $3 == "static6" { print "iface", device, "inet6 static" }
    $3 == "dhcp6" || $3 == "ipv6_slaac" { print "iface", device, "inet6 auto" }
    $3 == "nameserver" { dns = 1 }
    !dns && /^ *(address|netmask|gateway): / { sub(":", "", $1); print "  " $1, $2 }
    dns && /^ *(address|search):/ { key = $1 == "search:" ? "search" : "nameserver" }
    dns && NF == 2 && $1 == "-" { print key, $2 >"/etc/resolv.conf" }
  ' >/etc/network/interfaces
}

# Like cloud-init, apply the settings only when they have changed, so that edits in the guest last.
instance=$(cat $data $drive/network-config $drive/openstack/content/0000 2>/dev/null | sha1sum)
if [ "$instance" != "$(cat /var/lib/cloud/instance-id 2>/dev/null)" ]; then
  name=$(value hostname)
  if [ -n "$name" ]; then
    echo "$name" >/etc/hostname
    sed -i '/^127\.0\.1\.1 /d' /etc/hosts
    echo "127.0.1.1 $(value fqdn) $name" >>/etc/hosts
  fi
  apply_login
  apply_network
  sync
  mkdir -p /var/lib/cloud
  echo "$instance" >/var/lib/cloud/instance-id
fi
umount $drive
`;

const commonFiles: FileTexts = {
  // Ryokan sets up a container's network and login in the way of the distribution in ID_LIKE.
  'etc/os-release': 'ID=tiny\nID_LIKE=debian\nNAME=tiny\nPRETTY_NAME="Ryokan tiny"\n',
  'etc/passwd': 'root:x:0:0:root:/root:/bin/sh\n',
  'etc/group': 'root:x:0:\n',
  'etc/shadow': 'root:*:1:0:99999:7:::\n',
  'etc/shells': '/bin/sh\n',
  'etc/hostname': 'tiny\n',
  'etc/hosts': '127.0.0.1 localhost\n::1 localhost\n',
  'etc/nsswitch.conf': 'passwd: files\ngroup: files\nshadow: files\nhosts: files dns\n',
  'etc/profile': "export PATH=/usr/sbin:/usr/bin\nPS1='\\u@\\h:\\w\\$ '\n",
  'etc/network/interfaces': 'auto eth0\niface eth0 inet dhcp\n',
  'usr/sbin/start-network': startNetwork,
  'usr/sbin/apply-lease': applyLease,
  'usr/sbin/start-ssh': startSsh,
  'usr/sbin/start-getty': script`
# init would restart a getty on a missing terminal every second.
stty -F /dev/$1 >/dev/null 2>&1 || exec sleep 2147483647
exec getty -L -n -l /usr/sbin/console-login 115200 $1 $2
`,
  'usr/sbin/console-login': script`
# Without any password, a login prompt would make the console useless.
if grep -q '^[^:]*:[^*!:]' /etc/shadow; then exec login; fi
exec login -f root
`,
};

const startServices = `hostname -F /etc/hostname
start-network
[ ! -x /etc/rc.local ] || /etc/rc.local &
`;

export const containerFiles: FileTexts = {
  ...commonFiles,
  'etc/inittab': `::sysinit:/etc/rc
::respawn:/usr/sbin/start-ssh
console::respawn:/usr/sbin/start-getty console linux
::respawn:/usr/sbin/start-getty tty1 linux
::respawn:/usr/sbin/start-getty tty2 linux
`,
  'etc/rc': script`
${startServices}`,
};

export const vmFiles: FileTexts = {
  ...commonFiles,
  'etc/inittab': `::sysinit:/etc/rc
::respawn:/usr/sbin/start-ssh
::respawn:/usr/sbin/start-agent
::respawn:/usr/sbin/start-getty tty1 linux
::respawn:/usr/sbin/start-getty ttyS0 vt100
::ctrlaltdel:/sbin/reboot
::shutdown:/etc/rc.shutdown
`,
  'etc/rc': script`
mount -t tmpfs -o mode=755 run /run
mkdir /dev/pts
mount -t devpts devpts /dev/pts
ln -s /proc/self/fd /dev/fd
# Write files back within about a second, so that little is lost if the VM is stopped.
echo 50 >/proc/sys/vm/dirty_expire_centisecs
echo 50 >/proc/sys/vm/dirty_writeback_centisecs
acpid -l /run/acpid.log -p /run/acpid.pid
resize2fs $(awk '$2 == "/" && $3 == "ext4" { print $1 }' /proc/mounts) >/dev/null 2>&1
# A clone has another SMBIOS UUID, and must not share the host key of its original.
uuid=$(cat /sys/class/dmi/id/product_uuid 2>/dev/null)
if [ "$uuid" != "$(cat /var/lib/vm-uuid 2>/dev/null)" ]; then
  rm -f /etc/ssh/ssh_host_*
  echo "$uuid" >/var/lib/vm-uuid
  sync
fi
apply-cloud-init
${startServices}`,
  'etc/rc.shutdown': script`
# init itself ends the processes only after this script, but open files prevent the read-only mount.
kill -TERM -1
sleep 0.5
kill -KILL -1
mount -o remount,ro /
`,
  'etc/acpi/PWRF/00000080': script`
exec poweroff
`,
  'usr/sbin/apply-cloud-init': applyCloudInit,
  'usr/sbin/start-agent': script`
name=$(grep -lx org.qemu.guest_agent.0 /sys/class/virtio-ports/*/name 2>/dev/null) || exec sleep 60
exec qemu-ga --path /dev/$(basename $(dirname $name)) --statedir /run --logfile /run/qemu-ga.log
`,
  // The guest agent calls this.
  'usr/sbin/shutdown': script`
case " $* " in *' -r '*) exec reboot ;; *) exec poweroff ;; esac
`,
};

# What grub-menu and control share. Tests set DPKG_ROOT.
root=${DPKG_ROOT:-}
grub=$root/boot/grub
running=$(uname -r)

# The keys of the state file:
#   proven      release of the last kernel on which the node was healthy
#   accepted    ID of the kernel that boots without a trial
#   failed      ID of the kernel that has not passed its trial
#   reason      boot, interrupted, unhealthy or unwritable
#   missing     what an unhealthy kernel lacked: daemon, and items of the baseline
#   unverified  set until the proven kernel has shown whether it lacks the same
#   attempt     a counter that distinguishes the trials of one kernel
#   baseline    what works under the proven kernel: interfaces, gateway, module:NAME and controller:PCI_ADDRESS
state_name=ryokan-kernel.env
state=$grub/$state_name

get() { sed -n "s/^$1=//p" "$state" 2>/dev/null; }

# put KEY=VALUE...: changes the keys together. The first line lets GRUB read the file.
put() (
  flock 9
  {
    echo '# GRUB Environment Block'
    { printf '%s\n' "$@"; grep -s = "$state"; } | awk -F = '!seen[$1]++'
  } >"$state.new" && sync "$state.new" && mv "$state.new" "$state" && sync "$grub"
) 9<"$grub"

is_installed() { [ -s "$root/boot/vmlinuz-$1" ]; }

# apt itself keeps only the running kernel and the newest ones.
protect_proven_kernel() {
  pattern=$(get proven | sed 's/[.+]/[&]/g')
  [ -n "$pattern" ] || return 0
  conf=$root/etc/apt/apt.conf.d/80ryokan-proven-kernel
  text="// Written by Ryokan: the node returns to this kernel if a new one fails.
APT::NeverAutoRemove { \"^linux-.*-$pattern(-unsigned)?\$\"; };"
  [ "$(cat "$conf" 2>/dev/null)" != "$text" ] || return 0
  # apt silently ignores a name that ends in a tilde.
  (umask 022 && printf '%s\n' "$text" >"$conf~") && sync "$conf~" && mv "$conf~" "$conf"
}

has_link() { [ "$(cat "$root/sys/class/net/$1/carrier" 2>/dev/null)" = 1 ]; }

# Prints the physical interfaces that have a link. Virtual functions come and go with their guests.
linked_interfaces() {
  for path in "$root"/sys/class/net/*; do
    if [ -e "$path/device" ] && [ ! -e "$path/device/physfn" ] && has_link "${path##*/}"; then printf '%s ' "${path##*/}"; fi
  done
}

# A link does not prove that the driver passes packets.
gateway_responds() {
  { ip -4 route show default; ip -6 route show default; } 2>/dev/null |
    sed -n 's/.* via \(inet6 \)\{0,1\}\([^ ]*\) dev \([^ ]*\).*/\2 \3/p' | {
    while read -r address device; do
      if ping -c 1 -w 3 -I "$device" "$address" >/dev/null 2>&1; then exit 0; fi
    done
    exit 1
  }
}

# Prints the PCI addresses of the controllers that have local disks. USB disks and the LUNs of a SAN come and go.
disk_controllers() {
  readlink "$root"/sys/block/sd* "$root"/sys/block/vd* "$root"/sys/block/nvme* |
    sed -En '\,/(usb|rport-|session)[0-9],d; s|.*/([0-9a-f]{4,}:[0-9a-f]{2}:[0-9a-f]{2}\.[0-7])/.*|\1|p' | sort -u
}

storage_modules='btrfs xfs dm_thin_pool dm_crypt dm_multipath nfs nfsv3 nfsv4 cifs ceph rbd iscsi_tcp'

# Prints what the active storages need from the kernel. Servers are left out, so that an outage fails no kernel.
used_storage() {
  for module in $storage_modules; do
    if grep -qs '^[1-9]' "$root/sys/module/$module/refcnt"; then printf 'module:%s ' "$module"; fi
  done
  # The reference counts of these two do not show whether they are in use.
  if grep -qs . "$root"/proc/spl/kstat/zfs/*/state; then printf 'module:zfs '; fi
  if grep -qsx tcp "$root"/sys/class/nvme/*/transport; then printf 'module:nvme_tcp '; fi
  for address in $(disk_controllers); do printf 'controller:%s ' "$address"; done
}

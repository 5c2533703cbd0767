#!/bin/bash
# Exports the files /srv/{iscsi,nvmeof}N with the kernel's targets. Both protocols have a target `disks` with the LUNs
# 1 and 2, a target `wizard` with 3 and 4, and a target `others` with 5 and 6. The portals of a target have the
# addresses 192.0.2.1N of its LUNs.
set -eu
modprobe -a loop iscsi_target_mod target_core_file nvmet-tcp
echo 'devices { global_filter = ["r|/dev/loop|"] }' >/etc/lvm/lvmlocal.conf
truncate --size 256M /srv/{iscsi,nvmeof}{1..4}
truncate --size 32M /srv/{iscsi,nvmeof}{5,6}
# These LUNs have the partition table of a VMware datastore.
for n in 2 4; do sgdisk --new=1:0:0 --typecode=1:fb00 /srv/iscsi$n; done
# A namespace in a file has the block size of its file system.
losetup --sector-size 4096 /dev/loop7 /srv/nvmeof2
sgdisk --new=1:0:0 --typecode=1:fb00 /dev/loop7
losetup --detach /dev/loop7

# Another host has a thin pool on each LUN 5, and an md mirror across the LUNs 6.
ln -s /dev/null /etc/udev/rules.d/64-md-raid-assembly.rules
udevadm control --reload
for protocol in iscsi nvmeof; do
  losetup --sector-size 4096 /dev/loop7 /srv/${protocol}5
  lvm=(--config 'devices { global_filter = ["a|^/dev/loop7$|", "r|.*|"] }')
  vgcreate "${lvm[@]}" other_$protocol /dev/loop7
  lvcreate "${lvm[@]}" --size 8M --monitor n --thinpool pool other_$protocol
  vgchange "${lvm[@]}" --activate n other_$protocol
  udevadm settle
  losetup --detach /dev/loop7
done
losetup /dev/loop6 /srv/iscsi6
losetup /dev/loop7 /srv/nvmeof6
mdadm --create /dev/md0 --run --assume-clean --bitmap none --level 1 --raid-devices 2 /dev/loop{6,7}
udevadm settle
mdadm --stop /dev/md0
udevadm settle
losetup --detach /dev/loop{6,7}

# Usage: add_targets NAME N...
add_targets() {
  group=$PWD/target/iscsi/iqn.2003-01.org.example:$1/tpgt_1
  subsystem=$PWD/nvmet/subsystems/nqn.2014-08.org.example:$1
  shift
  for n; do
    disk=$PWD/target/core/fileio_0/disk$n
    mkdir -p "$disk" "$group/lun/lun_$n" "$subsystem/namespaces/$n"
    # The target follows the size of a block device, but not that of a file.
    losetup "/dev/loop$n" "/srv/iscsi$n"
    echo "fd_dev_name=/dev/loop$n" >"$disk/control"
    echo "$n" >"$disk/wwn/vpd_unit_serial"
    echo 1 >"$disk/enable"
    ln -s "$disk" "$group/lun/lun_$n/disk"
    echo -n "/srv/nvmeof$n" >"$subsystem/namespaces/$n/device_path"
    echo "00000000-0000-4000-8000-00000000000$n" >"$subsystem/namespaces/$n/device_uuid"
    echo 1 >"$subsystem/namespaces/$n/buffered_io"
    echo 1 >"$subsystem/namespaces/$n/enable"
  done

  echo 1 >"$subsystem/attr_allow_any_host"
  for n; do
    mkdir "$group/np/192.0.2.1$n:3260" "nvmet/ports/$n"
    for pair in trtype=tcp adrfam=ipv4 "traddr=192.0.2.1$n" trsvcid=4420; do
      echo "${pair#*=}" >"nvmet/ports/$n/addr_${pair%=*}"
    done
    ln -s "$subsystem" "nvmet/ports/$n/subsystems/"
  done
  echo 0 | tee "$group"/attrib/{authentication,demo_mode_write_protect}
  echo 1 | tee "$group"/attrib/{generate_node_acls,cache_dynamic_acls} "$group/enable"
}

cd /sys/kernel/config
add_targets disks 1 2
add_targets wizard 3 4
add_targets others 5 6

# The tests in the node control the array through this shell. Only the two machines are on the cable.
busybox nc -ll -p 23 -e /usr/bin/env --default-signal bash &>/dev/null &

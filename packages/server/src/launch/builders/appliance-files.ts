/** The contents of the appliance's initramfs. See identity/appliance.ts. */

export const appliancePrograms = { 'usr/sbin/lvm': 'sbin/lvm' };

/** `load GROUP` loads a group of kernel modules. Some take seconds, so this happens on demand. ext4 is built in. */
export const applianceModules = {
  base: ['virtio_pci', 'virtio_blk', 'virtio_console'],
  lvm: ['dm_mod', 'dm_snapshot', 'dm_thin_pool'],
  ext4: [],
  xfs: ['xfs'],
  btrfs: ['btrfs'],
};

export const applianceFiles = {
  init: `#!/bin/sh
export PATH=/usr/sbin:/usr/bin
mount -t devtmpfs dev /dev
mount -t proc proc /proc
mount -t sysfs sysfs /sys
load base
until [ -e /dev/vport*p1 ]; do sleep 0.1; done
exec 0<>$(echo /dev/vport*p1) >&0
echo 0
exec sh
`,
  'usr/sbin/load': `#!/bin/sh -e
cd /modules
for module in $(cat $1.order); do
  [ -e $module ] || continue
  insmod $module
  rm $module
done
`,
  'etc/lvm/lvm.conf': `devices { use_devicesfile = 0 obtain_device_list_from_udev = 0 }
activation { udev_sync = 0 udev_rules = 0 monitoring = 0 }
global { thin_check_executable = "" use_lvmpolld = 0 notify_dbus = 0 }
`,
};

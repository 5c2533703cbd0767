/** The installation for test/lab/kernel-trial.test.ts. It runs on User-Mode Linux, whose third disk is the new /usr. */
import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { it } from 'vitest';
import { addKernelTrial } from '../../../scripts/package/kernel-trial.ts';
import { installSmallSystem, shell } from './small-system.ts';

const files = {
  'default/grub.d/lab.cfg': 'GRUB_TIMEOUT=1',
  'network/interfaces': 'auto eth0\niface eth0 inet static\naddress 10.0.2.15/24\ngateway 10.0.2.2',
  'systemd/system/ryokan-kernel-trial.service.d/lab.conf': '[Service]\nEnvironment=RYOKAN_TRIAL_SECONDS=20',
  // The real daemon would take minutes to start here.
  'systemd/system/ryokan.service': `[Unit]
Wants=network-online.target
After=network-online.target
[Service]
ExecStartPre=-cp /run/ryokan-kernel-trial/running /run/guests-were-held
ExecStart=sleep infinity
[Install]
WantedBy=multi-user.target`,
  'systemd/system/lab.service': `[Unit]
After=multi-user.target
[Service]
ExecStart=sh -e /dev/disk/by-id/virtio-script
StandardOutput=journal+console
[Install]
WantedBy=multi-user.target`,
};

/** These units only take time. */
const masked = `getty.target timers.target systemd-logind.service dbus.service dbus.socket ldconfig.service
systemd-journal-catalog-update.service systemd-hwdb-update.service systemd-sysusers.service e2scrub_reap.service
lvm2-monitor.service mdmonitor.service grub-common.service zfs.target zfs-volumes.target blk-availability.service`;

it.each(['lvm', 'md', 'btrfs'] as const)('installs on %s', (kind) =>
  installSmallSystem(kind, ['net.ifnames=0'], async () => {
    await shell('umount /target/usr; mount /dev/xvdd /target/usr; mkdir -p /target/var/tmp /target/var/log');
    appendFileSync('/target/etc/fstab', 'LABEL=usr /usr ext4 defaults 0 0\n');
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(`/target/etc/${name}`), { recursive: true });
      writeFileSync(`/target/etc/${name}`, `${text}\n`);
    }
    addKernelTrial('/target', resolve('packaging/kernel-trial'));
    await shell(`systemctl --root=/target enable ryokan.service lab.service
systemctl --root=/target mask ${masked.replaceAll('\n', ' ')}`);
  }),
);

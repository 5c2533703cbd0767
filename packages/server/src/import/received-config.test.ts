/** @module-tag safety */
import { expect, test } from 'vitest';
import { seededNumbers } from '../backup/restore/testing/differential-testbed.ts';
import { configFromBackup } from '../backup/vm/disk-map.ts';
import { guestDrivers } from '../guests/drivers.ts';
import { ownOptions, type ReceivingSite, receivedConfig } from './received-config.ts';

const site: ReceivingSite = { vmid: 200, storageFor: (source) => source, networkFor: (source) => source };

test('does not let the name of a storage turn a drive into a path', () => {
  const text =
    'ide2: local:vm-100-cloudinit,media=cdrom\n#qmdump#map:ide2:drive-ide2:/dev/null,serial=:raw:\n';
  expect(receivedConfig('qemu', text, site).properties.ide2).toBe('local:vm-200-cloudinit,media=cdrom');
});

test('drops a network device without a bridge, and keeps a container with an ID mapping unprivileged', () => {
  expect(receivedConfig('qemu', 'net0: virtio=BC:24:11:00:00:01\n', site).omitted).toEqual(['net0']);
  const text = 'rootfs: local:subvol-1-disk-0,size=1G\nlxc.idmap: u 0 100000 65536\nmp0: /etc,mp=/host\n';
  const { properties, omitted } = receivedConfig('lxc', text, site);
  expect([properties.unprivileged, [...omitted].sort()]).toEqual(['1', ['lxc', 'mp0']]);
});

test.each([
  ['memory: 64\n', '2'],
  ['hardware-version: 1\n', '1'],
  ['meta: uid=abcdefghij234567klmn\n', undefined],
])('gives the VM with the config %j the hardware version %s', (text, version) => {
  expect(receivedConfig('qemu', text, site).properties['hardware-version']).toBe(version);
});

const keys = {
  qemu: [
    'scsi0',
    'ide2',
    'efidisk0',
    'tpmstate0',
    'unused0',
    'net0',
    'serial0',
    'usb0',
    'args',
    'hookscript',
    'cicustom',
    'vmstate',
    'virtiofs0',
    'hostpci0',
  ],
  lxc: [
    'rootfs',
    'mp0',
    'mp1',
    'unused0',
    'net0',
    'dev0',
    'features',
    'hookscript',
    'lxc.mount.entry',
    'lxc.init.cwd',
    'lxc.hook.pre-start',
  ],
} as const;
const heads = [
  '/dev/null',
  'file=/dev/null',
  'volume=/dev/null',
  'local:100/vm-100-disk-0.raw',
  'local:vm-100-cloudinit',
  'local:iso/null.iso',
  'cdrom',
  'none',
  'local:1',
  'host=1-1',
];
const tails = [
  '',
  ',media=cdrom',
  ',mp=/a',
  ',backup=1',
  ',size=1G',
  ',import-from=/dev/null',
  ',file=/dev/null',
  ',volume=/dev/null',
  ',mount=nfs',
];
const storages = ['local', '', '/dev/null', '/dev/null,serial=', 'local,file=/dev/null', '..'];

test.each(['qemu', 'lxc'] as const)(
  'lets no random %s config refer to a file or a volume of this node',
  (type) => {
    const random = seededNumbers(1);
    const pick = <T>(list: readonly T[]) => list[random(list.length)] as T;
    const rules = guestDrivers[type].config;
    let accepted = 0;
    for (let round = 0; round < 1500; round++) {
      const lines = Array.from({ length: 4 }, () => pick(keys[type])).flatMap((key) => [
        `${key}: ${pick(heads)}${pick(tails)}${pick(tails)}`,
        ...(random(2) ? [`#qmdump#map:${key}:drive-${key}:${pick(storages)}:raw:`] : []),
      ]);
      const text = `${type === 'lxc' ? 'rootfs: local:100/vm-100-disk-0.raw\n' : ''}${lines.join('\n')}\n`;
      let received: ReturnType<typeof receivedConfig>;
      try {
        received = receivedConfig(type, text, site);
      } catch (error) {
        expect(error, text).toMatchObject({ code: 'unsupported' });
        continue;
      }
      accepted++;
      // The restore parses the formatted config again.
      const { properties } = configFromBackup(received.format(received.properties));
      expect(ownOptions(type, properties), text).toEqual({});
      for (const [key, value] of Object.entries(properties).filter(([key]) => rules.isVolumeKey(key)))
        expect(value, `${key} of ${text}`).toMatch(
          /^(?:none|\w+:vm-200-(?:received-\w+|cloudinit))(?:,(?!.*null).*)?$/,
        );
    }
    expect(accepted).toBeGreaterThan(500);
  },
);

test('excludes a mount point that arrives without data, so that a failback cannot bring back an empty volume', () => {
  const text = 'rootfs: local:subvol-1-disk-0,size=1G\nmp0: local:subvol-1-disk-1,mp=/srv,size=1G\n';
  const { properties, backedUp } = receivedConfig('lxc', text, site);
  expect(backedUp).toEqual(['rootfs']);
  expect(properties.mp0).toContain('backup=0');
});

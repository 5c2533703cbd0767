/** Inspects real file systems with GRUB, as an import does after the copy. */
import { mkdir, mkdtemp, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { partial } from '../../../packages/api/src/testing/partial.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import type { Job } from '../../../packages/server/src/import/assistant/job.ts';
import type { Translation } from '../../../packages/server/src/import/assistant/translate.ts';
import { prepareFirstBoot } from '../../../packages/server/src/import/inspect/first-boot.ts';
import { testServices, testTask } from '../../../packages/server/src/node/testing/services.ts';
import type { ImageSource } from '../../../packages/server/src/storage/core/driver.ts';

let folder: string;
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-layouts-'));
});
afterAll(() => rm(folder, { recursive: true }));

const system = {
  'etc/os-release': 'PRETTY_NAME="Example Linux"\n',
  'lib/modules/6.12/modules.builtin': 'kernel/fs/ext4.ko\n',
  'lib/systemd/network/99-default.link': '',
};
const rootOffset = `offset=${9 * 1024 ** 2}`;

/** Returns the path of a disk with an EFI system partition and an ext4 partition. */
async function writeDisk(files: Readonly<Record<string, string>>): Promise<string> {
  const root = await mkdtemp(join(folder, 'root'));
  for (const [path, text] of Object.entries(files)) {
    await mkdir(dirname(join(root, path)), { recursive: true });
    await writeFile(join(root, path), text);
  }
  const disk = `${root}.raw`;
  await writeFile(disk, '');
  await truncate(disk, 32 * 1024 ** 2);
  await run('sgdisk', ['--new=1:1M:+8M', '--typecode=1:ef00', '--new=2:9M:+16M', disk]);
  const esp = ['-i', `${disk}@@1M`];
  await run('mformat', [...esp, '-T', '16384', '::']);
  await run('mmd', [...esp, '::EFI', '::EFI/example']);
  await run('mcopy', [...esp, '/etc/os-release', '::EFI/example/shimx64.efi']);
  await run('mke2fs', ['-q', '-F', '-t', 'ext4', '-d', root, '-E', rootOffset, disk, '16M']);
  return disk;
}

/** Returns the task log, in which each warning begins with `WARN`. */
async function inspect(...disks: string[]): Promise<string> {
  const lines: string[] = [];
  const imageSource = async (volid: string): Promise<ImageSource> => ({
    format: 'raw',
    source: { driver: 'file', filename: disks[Number(volid.at(-1))] ?? '' },
  });
  const job = partial<Job>({
    services: testServices({ storage: { imageSource }, paths: { run: folder } }),
    source: { peek: async () => [] },
    task: testTask({ log: (text) => lines.push(String(text)), warn: (text) => lines.push(`WARN ${text}`) }),
  });
  const drives = Object.fromEntries(
    disks.map((_disk, index) => [`sata${index}`, `local:vm-1-disk-${index}`]),
  );
  const volumes = Object.keys(drives).map((key) => ({ key }));
  const guest = partial<Translation>({ type: 'qemu', volumes, overridden: [], emptyDrives: [] });
  await prepareFirstBoot(job, guest, { ...drives, bios: 'ovmf', net0: 'vmxnet3=00:50:56:00:00:01' });
  return lines.join('\n');
}

test.each(['Wired connection 1', '有線接続 1'])('reads the NetworkManager profile %j', async (name) => {
  const profile = '[connection]\ntype=ethernet\ninterface-name=ens192\n[ipv4]\naddress1=192.0.2.5/24\n';
  const path = `etc/NetworkManager/system-connections/${name}.nmconnection`;
  expect(await inspect(await writeDisk({ ...system, [path]: profile }))).toContain('ens192 (192.0.2.5)');
});

test('does not take a copy of /etc for the system', async () => {
  const disks = [await writeDisk({ 'etc/fstab': '' }), await writeDisk(system)];
  expect(await inspect(...disks)).toContain('The disks hold Example Linux.');
});

test('finds the boot loader although the root file system is damaged', async () => {
  const disk = await writeDisk(system);
  await run('debugfs', ['-w', '-R', 'sif /etc/os-release block[0] 1', `${disk}?${rootOffset}`]);
  expect(await inspect(disk)).toMatch(/WARN The disks could not be inspected.*\n.*boot entry for .*shimx64/);
});

test.each([
  ['sys_wwid IDNAME=naa.6000c290', true],
  ['devname IDNAME=/dev/sda2', false],
])('checks whether LVM still accepts the disk with IDTYPE=%s', async (id, warns) => {
  const disk = await writeDisk({
    ...system,
    'etc/lvm/devices/system.devices': `VERSION=1.1.2\nIDTYPE=${id}\n`,
  });
  expect((await inspect(disk)).includes('WARN LVM')).toBe(warns);
});

test.each([
  ['quiet', /WARN .*eth0 .* another name/],
  ['net.ifnames=0', /still apply: eth0/],
])('checks whether eth0 keeps its name with the kernel option %s', async (option, expected) => {
  const files = {
    'etc/default/grub': `GRUB_CMDLINE_LINUX="${option}"\n`,
    'etc/network/interfaces': 'iface eth0 inet static\n address 192.0.2.5\n',
  };
  expect(await inspect(await writeDisk({ ...system, ...files }))).toMatch(expected);
});

/** The steps of test/lab/disk-replacement.test.ts that run inside its machines, on their empty disk images. */
import { readFileSync, writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { bootLoadersCheck } from '../../../packages/server/src/storage/hardware/disks/replace/health.ts';
import {
  listMembers,
  readBootPartitions,
} from '../../../packages/server/src/storage/hardware/disks/replace/inventory.ts';
import { planReplacement } from '../../../packages/server/src/storage/hardware/disks/replace/plan.ts';
import { replaceDisk } from '../../../packages/server/src/storage/hardware/disks/replace/replace.ts';
import { waitUntil } from '../../../packages/server/src/util/wait-until.ts';
import { installSmallSystem, shell } from './small-system.ts';

const states = async () => (await listMembers()).map(({ disk = '-', state }) => `${disk} ${state}`).sort();
const memberOn = async (disk?: string) =>
  (await listMembers()).find((row) => row.disk === disk)?.member ?? '';

async function waitForState(state: string): Promise<void> {
  await waitUntil(async () => (await states()).includes(state), { intervalMs: 3000, timeoutMs: 200_000 });
  expect(await states()).toContain(state);
}

/** Fails on a warning. With `stopsAt`, it is interrupted at the first line of its log that contains the text. */
function replace(member: string, disk: string, stopsAt?: string): Promise<void> {
  const fail = (line: unknown) => {
    throw new Error(String(line));
  };
  const log = (line: unknown) => void (stopsAt && String(line).includes(stopsAt) && fail('interrupted'));
  const task = { log, warn: fail, progress() {}, signal: new AbortController().signal };
  return replaceDisk({ member, disk }, task, (work) => work());
}

const report = `#!/bin/sh
echo "booted: $(busybox cat /written), ESP $(findmnt --fstab --evaluate --noheadings --output SOURCE /boot/efi)"
busybox sleep 1
busybox poweroff -f
`;

it.each(['md', 'btrfs'] as const)('installs on %s', (kind) =>
  installSmallSystem(kind, ['panic=1', 'init=/report'], async () => {
    writeFileSync('/target/report', report, { mode: 0o755 });
  }),
);

const [survivor, second, third, small] = ['/dev/xvdb', '/dev/xvdc', '/dev/xvdd', '/dev/xvde'];

async function expectBootsFrom(...disks: string[]): Promise<void> {
  expect(await states()).toEqual(disks.map((disk) => `${disk} ok`));
  const uuids = await shell(`blkid -p -s UUID -o value ${disks.map((disk) => `${disk}2`).join(' ')}`);
  const types = await shell(`lsblk -dno FSTYPE ${disks.map((disk) => `${disk}3`).join(' ')}`);
  expect(types.split('\n')).toHaveLength(disks.length);
  expect(readBootPartitions()).toEqual(uuids.split('\n'));
  expect(await shell('findmnt -no SOURCE /boot/efi')).toBe(`${disks[1]}2`);
  const answer = await shell('echo get grub-pc/install_devices | debconf-communicate');
  expect(answer.match(/\/dev\/\w+/g)?.sort()).toEqual(disks);
}

it('mirror: refuses a disk that is in use, too small or not empty', async () => {
  expect(await states()).toEqual(['- missing', `${survivor} ok`]);
  const member = await memberOn(undefined);
  await expect(replace(member, survivor)).rejects.toThrow('is in use');
  await expect(replace(member, small)).rejects.toThrow('cannot hold the system');
  await run('mkswap', [small]);
  await expect(replace(member, small)).rejects.toThrow('is not empty');
  await expect(planReplacement({ member: `${member}9`, disk: second })).rejects.toThrow('no array member');
});

it('mirror: reports and completes the interrupted replacement of a missing disk', async () => {
  await shell('echo written while degraded >/written; sync');
  await expect(replace(await memberOn(undefined), second, 'rebuild continues')).rejects.toThrow(
    'interrupted',
  );
  await waitForState(`${second} unbootable`);
  const check = bootLoadersCheck(() => false);
  expect(await check.run()).toMatchObject([{ id: 'boot-loader-missing', evidence: second }]);
  await replace(await memberOn(second), second);
  await expectBootsFrom(survivor, second);
  expect(await check.run()).toEqual([]);
  expect(await shell('ls /sys/fs/btrfs/*/allocation/* || true')).not.toMatch(/single|dup/);
});

it('mirror: replaces a disk that still works', async () => {
  await replace(await memberOn(second), third);
  await expectBootsFrom(survivor, third);
  expect(await shell(`wipefs --no-act ${second}3`)).toBe('');
});

it('data: replaces a faulted and then a working disk of a ZFS pool', async () => {
  await shell(
    'zpool create -m /run/tank tank mirror vdc vdd; echo kept >/run/tank/file; zpool offline -f tank vdc',
  );
  try {
    expect(await states()).toEqual(['- failed', '/dev/vdd ok']);
    await replace(await memberOn(undefined), '/dev/vde');
    await replace(await memberOn('/dev/vdd'), '/dev/vdf');
    expect(await states()).toEqual(['/dev/vde ok', '/dev/vdf ok']);
    await shell('zpool export tank; zpool import -d /dev/vdf1 tank');
    expect(readFileSync('/run/tank/file', 'utf8')).toBe('kept\n');
  } finally {
    await shell('zpool export -a');
  }
});

const unplug = (name: string) => writeFileSync(`/sys/block/${name}/device/../remove`, '1');

it('data: replaces an unplugged md disk, and warns of an old disk that is still marked', async () => {
  await shell(`modprobe raid1
mdadm --create /dev/md0 --run --level=1 --bitmap=none --size=16M --assume-clean --raid-devices=2 /dev/vdg /dev/vdh`);
  try {
    unplug('vdg');
    await shell('echo kept | dd of=/dev/md0 conv=fsync; udevadm settle');
    await replace(await memberOn(undefined), '/dev/vdi');
    expect(await states()).toEqual(['/dev/vdh ok', '/dev/vdi ok']);
    await expect(replace('md/md0/vdh', '/dev/vdj', 'rebuild continues')).rejects.toThrow('interrupted');
    await expect(replace('md/md0/vdj', '/dev/vdj')).rejects.toThrow('/dev/vdh is still marked');
    expect(await shell('head -n 1 /dev/md0')).toBe('kept');
  } finally {
    await shell('udevadm settle; mdadm --stop /dev/md0');
  }
});

it('data: replaces an unplugged btrfs disk, and recognizes the running copy', async () => {
  await shell(`modprobe btrfs; mkfs.btrfs -d raid1 /dev/vdk /dev/vdl; mount /dev/vdk /srv
head -c 40M /dev/zero >/srv/file; sync
echo 256k | tee /sys/fs/btrfs/*/devinfo/*/scrub_speed_max`);
  unplug('vdk');
  expect(await states()).toEqual(['- missing', '/dev/vdl ok']);
  await expect(replace(await memberOn(undefined), '/dev/vdm', 'rebuild continues')).rejects.toThrow(
    'interrupted',
  );
  await waitForState('/dev/vdm rebuilding');
  const { steps } = await planReplacement({ member: await memberOn('/dev/vdm'), disk: '/dev/vdm' });
  expect(steps).toHaveLength(1);
  await shell('echo 0 | tee /sys/fs/btrfs/*/devinfo/*/scrub_speed_max || true');
  await waitForState('/dev/vdm ok');
  await replace(await memberOn('/dev/vdm'), '/dev/vdm');
  expect(await states()).toEqual(['/dev/vdl ok', '/dev/vdm ok']);
  expect(await shell('btrfs scrub start -B /dev/vdm')).toContain('no errors found');
});

import { expect, test } from 'vitest';
import {
  type ConfigProperties,
  type GuestConfigFile,
  newConfigFile,
} from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import type { GuestType } from '../../guests/core/guest-store.ts';
import { keepOldVolumes } from '../restore/replaced-guest.ts';
import { backupStrategies } from '../strategies.ts';
import { classifyOldVolumes } from './replaced-volumes.ts';

const disk = (index: number) => `local:100/vm-100-disk-${index}.raw`;

/**
 * Classifies the old volumes. The restored config gets a new volume under every key of the old config, so the
 * result cannot depend on the keys alone.
 */
function classify(type: GuestType, before: GuestConfigFile, backedUp: ConfigProperties) {
  const keys = Object.keys(before.properties);
  const restored = newConfigFile(Object.fromEntries(keys.map((key, index) => [key, disk(50 + index)])));
  return classifyOldVolumes(backupStrategies[type], 100, { before, restored, backedUp });
}

test('a restore replaces only the attached VM disks that the backup contains', () => {
  const state = 'local:100/vm-100-state-old.raw';
  const before = {
    ...newConfigFile({
      scsi0: disk(0),
      scsi1: `${disk(1)},backup=0`,
      scsi2: disk(2),
      unused0: disk(3),
      scsi3: 'local:101/vm-101-disk-0.raw',
    }),
    pending: { properties: { scsi0: disk(4) }, delete: {} },
    snapshots: { old: { scsi0: disk(5), scsi1: disk(1), vmstate: state } },
  };
  expect(classify('qemu', before, { scsi0: disk(0), scsi1: disk(1), scsi3: disk(9) })).toEqual({
    replaced: [disk(0)],
    savedStates: [state],
    preserved: [1, 2, 3, 4, 5].map(disk),
  });
});

test('a restore preserves a different disk that now uses the config key of a backed-up disk', () => {
  const before = newConfigFile({ scsi0: disk(1), unused0: disk(0) });
  expect(classify('qemu', before, { scsi0: disk(0) }).replaced).toEqual([]);
});

test('a restore preserves mount points that are excluded, new or mounted at another path', () => {
  const backedUp = {
    rootfs: disk(0),
    mp0: `${disk(1)},mp=/a,backup=1`,
    mp1: `${disk(8)},mp=/b,backup=1`,
  };
  const before = newConfigFile({
    ...backedUp,
    mp1: `${disk(2)},mp=/other,backup=1`,
    mp2: `${disk(3)},mp=/excluded`,
    mp3: `${disk(4)},mp=/new,backup=1`,
    mp4: '/srv,mp=/bind',
  });
  expect(classify('lxc', before, backedUp)).toEqual({
    replaced: [0, 1].map(disk),
    savedStates: [],
    preserved: [2, 3, 4].map(disk),
  });
});

test('a restore fails if no unusedN key is free for a volume that it must keep', async () => {
  const strategy = backupStrategies.qemu;
  const unused = strategy.driver.config.unusedKeys.map((key, index) => [key, disk(index + 2)]);
  const before = newConfigFile({ scsi1: disk(1), ...Object.fromEntries(unused) });
  const replacement = { before, restored: newConfigFile({}), backedUp: {} };
  const kept = keepOldVolumes(
    {} as GuestServices,
    strategy,
    100,
    replacement,
    { days: undefined, isLive: false },
    { log() {} },
  );
  await expect(kept).rejects.toThrow(/cannot hold more unused disks/);
});

test('a second restore replaces the disk of the first, unless the kept original was attached again', () => {
  const replacedWith = (key: string) =>
    classifyOldVolumes(backupStrategies.qemu, 100, {
      before: newConfigFile({ scsi0: disk(1), [key]: disk(0) }),
      restored: newConfigFile({ scsi0: disk(2) }),
      backedUp: { scsi0: disk(0) },
      replacedEarlier: [disk(0)],
    }).replaced;
  expect(replacedWith('unused0')).toEqual([disk(1)]);
  expect(replacedWith('scsi1')).toEqual([]);
});

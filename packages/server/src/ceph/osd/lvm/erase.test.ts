/**
 * A file takes the place of the partition, and all programs that would change a disk are replaced.
 *
 * @module-tag safety
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import * as lvm from '../../../storage/tools/lvm.ts';
import * as udev from '../../../storage/tools/udev.ts';
import * as units from '../../daemons/units.ts';
import { fakePrograms } from '../../testing/fake-programs.fixture.ts';
import { eraseVolumes } from './erase.ts';
import * as partitions from './partitions.ts';
import * as volumes from './volumes.ts';
import * as labels from './zero-labels.ts';

afterEach(() => vi.restoreAllMocks());

const osdUuid = '5a97b9d4-84cf-4aed-adec-906283a338a6';
const created = partitions.derivedUuid(osdUuid, 'db');
const label = (uuid: string) => `bluestore block device\n${uuid}\nmore`;

it.each([
  ['erases a partition with the label of the OSD', 'tagged', label(osdUuid), '', ['zero', 'remove']],
  ['keeps a partition that another OSD has taken over', 'tagged', label(created), 'ceph_bluestore', ['warn']],
  ['keeps a partition that a guest uses without a signature', 'tagged', 'records', '', ['warn']],
  ['removes the empty partition that was created for the OSD', created, '', '', ['remove']],
  ['keeps a created partition that has a file system now', created, '', 'ext4', ['warn']],
])('%s', async (_title, uuid, content, signature, expected) => {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-erase-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, 'disk2');
  writeFileSync(path, content);
  const steps: string[] = [];
  fakePrograms({ wipefs: { '--no-act': signature }, dmsetup: {} });
  vi.spyOn(units, 'usesSystemd').mockReturnValue(false);
  vi.spyOn(units, 'localDaemons').mockReturnValue([]);
  vi.spyOn(udev, 'waitForUdev').mockResolvedValue();
  vi.spyOn(lvm, 'lvm').mockResolvedValue('');
  vi.spyOn(lvm, 'lvmReport').mockResolvedValue([]);
  vi.spyOn(volumes, 'readOsdVolumes').mockResolvedValue([
    partial({ osdUuid, name: 'block', fastUuids: ['tagged'] }),
  ]);
  vi.spyOn(partitions, 'readPartitions').mockResolvedValue([{ path, disk: folder, uuid, sizeBytes: 4096 }]);
  vi.spyOn(partitions, 'removePartition').mockImplementation(async () => void steps.push('remove'));
  vi.spyOn(labels, 'zeroLabels').mockImplementation(async (device) => {
    if (device === path) steps.push('zero');
  });
  await eraseVolumes(osdUuid, true, { log() {}, warn: () => void steps.push('warn') });
  expect(steps).toEqual(expected);
});

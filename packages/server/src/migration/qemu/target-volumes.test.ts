/** @module-tag safety */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { parseConfigFile } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import * as refresh from '../../guests/qemu/cloud-init/refresh.ts';
import * as account from '../../guests/qemu/guest-account.ts';
import { createLogger } from '../../host/log.ts';
import { dataPaths } from '../../host/paths.ts';
import { testServices, testTask } from '../../node/testing/services.ts';
import { volumesIn } from '../../placement/qemu/local-volumes.ts';
import { sizeHeader } from '../../storage/copy/streams/format.ts';
import { offerStream } from '../../storage/copy/streams/node-stream.ts';
import { createStorageManager } from '../../storage/core/configured-storages.ts';
import { createBtrfsDriver } from '../../storage/drivers/btrfs/btrfs.ts';
import { createTargetVolumes } from './target-volumes.ts';

let folder: string;
let services: GuestServices;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-target-volumes-'));
  const paths = dataPaths(join(folder, 'data'));
  const store = new MemoryStore();
  const text = ['local', 'other']
    .map((name) => `dir: ${name}\n\tpath ${folder}/${name}\n\tcontent images\n`)
    .join('\n');
  await store.commit([], [{ path: 'storage.cfg', text }]);
  const storage = createStorageManager({ store, paths, node: 'pve2', log: createLogger('test', 'silent') });
  services = testServices({ paths, store, storage });
  vi.spyOn(refresh, 'writeCloudInit').mockResolvedValue();
  vi.spyOn(account, 'guestAccount').mockReturnValue(partial({ uid: 0, gid: 0 }));
});
afterEach(() => {
  vi.restoreAllMocks();
  return rm(folder, { recursive: true });
});

function receive(text: string, storage = 'local') {
  const file = parseConfigFile(text, '100.conf');
  const volumes = volumesIn(file).map(({ key, volid, kind }) => ({
    key,
    volid,
    storage,
    format: volid.endsWith('.raw') ? ('raw' as const) : ('qcow2' as const),
    size: 1024 ** 2,
    generated: kind === 'cloudinit',
  }));
  return createTargetVolumes(services, 100, file, { volumes }, testTask());
}

test('gives each disk its own copy if a copy takes the source name of another disk', async () => {
  const { file, empty } = await receive(
    'scsi0: local:100/vm-100-disk-1.raw\nunused0: local:100/vm-100-disk-0.raw\n',
  );
  const expected = { scsi0: 'local:100/vm-100-disk-0.raw', unused0: 'local:100/vm-100-disk-1.raw' };
  expect(file.properties).toEqual(expected);
  expect(Object.fromEntries(empty)).toEqual(expected);
});

test('keeps the names of disks that have a replica on a third node, if they are free', async () => {
  const volid = (number: number) => `local:100/vm-100-disk-${number}.raw`;
  await services.store.commit(
    [],
    [
      { path: 'replication.cfg', text: 'local: 100-0\n\ttarget pve3\n' },
      { path: 'replication-state/100-0.json', text: JSON.stringify({ volumes: [volid(0), volid(3)] }) },
    ],
  );
  const text = `scsi0: ${volid(2)}\nscsi1: ${volid(3)}\nscsi2: ${volid(0)}\n`;
  expect((await receive(text)).file.properties).toEqual({
    scsi0: volid(1),
    scsi1: volid(3),
    scsi2: volid(0),
  });
  expect((await receive(`scsi1: ${volid(3)}\n`)).file.properties).toEqual({ scsi1: volid(2) });
});

test('does not send a pending disk into the copy of the disk that it replaces', async () => {
  const { file, empty } = await receive(
    'scsi0: local:100/vm-100-disk-4.raw\n\n[PENDING]\nscsi0: local:100/vm-100-disk-5.raw\n',
  );
  expect([...empty]).toEqual([
    ['scsi0', file.properties.scsi0],
    ['pending.scsi0', file.pending.properties.scsi0],
  ]);
  expect(new Set(empty.values()).size).toBe(2);
});

test('points the cloud-init drive at the target storage, also in snapshots', async () => {
  const drive = 'ide2: local:100/vm-100-cloudinit.qcow2,media=cdrom\n';
  const { file } = await receive(`${drive}\n[before]\n${drive}`, 'other');
  expect(file.properties.ide2).toBe('other:100/vm-100-cloudinit.qcow2,media=cdrom');
  expect(file.snapshots.before?.ide2).toBe(file.properties.ide2);
});

test('copies a qcow2 disk to a btrfs target storage as raw', async () => {
  const btrfs = createBtrfsDriver({ storage: 'other', type: 'btrfs', properties: { path: '/unused' } });
  const { storage } = services;
  vi.spyOn(storage, 'driver').mockResolvedValueOnce(btrfs);
  const { file } = await receive('scsi0: local:100/vm-100-disk-0.qcow2,format=qcow2\n', 'other');
  expect(file.properties.scsi0).toBe('other:100/vm-100-disk-0.raw');
});

test('gives a streamed unused disk another name if an outdated replica has its name', async () => {
  const size = 1024 ** 2;
  const volid = await services.storage.allocate('local', { vmid: 100, format: 'qcow2', size });
  const image = await readFile(await services.storage.path(volid));
  const { signal } = new AbortController();
  const stream = await offerStream('127.0.0.1');
  onTestFinished(() => stream.close());
  const volume = {
    key: 'unused0',
    volid,
    storage: 'local',
    format: 'qcow2',
    size,
    stream: 'qcow2+size',
  } as const;
  const offer = { volumes: [volume], streams: { [volid]: stream } };
  const task = { log() {}, undo() {}, progress() {}, signal };
  const [{ file }] = await Promise.all([
    createTargetVolumes(
      services,
      100,
      parseConfigFile(`unused0: ${volid}\n`, '100.conf'),
      partial(offer),
      testTask(task),
    ),
    stream.send((sink) => sink(Buffer.concat([sizeHeader(image.length), image])), signal),
  ]);
  expect(file.properties.unused0).toBe('local:100/vm-100-disk-1.qcow2');
  expect((await readFile(await services.storage.path(volid))).equals(image)).toBe(true);
});

/** Tests that the space of the trash is counted in full, and gives way to writers outside the storages. */
import { readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeEach, expect, test, vi } from 'vitest';
import { bed, useTestbed } from '../../api/handlers/storage/testing/local-storage-testbed.ts';
import { makeUsable, usableBytes } from '../../backup/container/suspend/scratch-space.ts';
import { trashBytesIn } from '../../backup/core/space/shared-file-system.ts';
import { discardVolumes, planDisposal } from '../../guests/core/trash/move-in.ts';
import { testTask } from '../../node/testing/services.ts';
import { deleteAbandoned, imagesBelow } from '../../storage/trash/abandoned.ts';
import { trashEntries } from '../../storage/trash/entries.ts';

useTestbed();

const mib = 1024 ** 2;
const entries = () => trashEntries(bed.services.store, 'pve1');

beforeEach(async () => {
  const { services } = bed;
  const volid = await services.storage.allocate('local', { vmid: 100, format: 'raw', size: mib });
  await writeFile(await services.storage.path(volid), Buffer.alloc(mib, 1));
  await (await services.storage.driver('local')).snapshotCreate('100/vm-100-disk-0.raw', 'old');
  await discardVolumes(services, await planDisposal(services, [volid]), { kind: 'disk' }, testTask());
});

test('the space of a trashed image includes the copies that are its snapshots', async () => {
  const driver = await bed.services.storage.driver('local');
  const copies = await driver.snapshotCopies?.(entries()[0]?.volumes[0]?.volid.replace('local:', '') ?? '');
  expect(await trashBytesIn(bed.services, bed.root)).toBe(copies?.usesReflinks ? mib : 2 * mib);
});

test('a backup asks the trash for its scratch space and the reserve, but only when that is short', async () => {
  const { services } = bed;
  const folder = { path: bed.root };
  const makeRoom = vi.spyOn(services.storage, 'makeRoom');
  await makeUsable(services, folder, 1);
  expect(makeRoom).not.toHaveBeenCalled();
  const wanted = (await usableBytes(folder)) + 1024 ** 4;
  await makeUsable(services, folder, wanted);
  expect(makeRoom.mock.calls).toEqual([['local', expect.toSatisfy((bytes: number) => bytes > wanted)]]);
});

test('a file system without a storage definition loses its trash only if it has nothing else', async () => {
  const { services } = bed;
  const point = services.paths.storage;
  const other = join(point, 'images/100/vm-100-disk-5.raw');
  const destroy = () => deleteAbandoned(services, imagesBelow(point), { user: 'test', log() {} });
  await services.store.commit(
    [],
    [{ path: 'storage.cfg', text: `dir: other\n\tpath ${join(bed.root, 'new')}\n` }],
  );
  await writeFile(other, '');
  await destroy();
  expect(await readdir(join(point, 'images/100'))).toHaveLength(3);
  await imagesBelow(point).remove(other);
  await destroy();
  expect([entries(), await readdir(join(point, 'images/100'))]).toEqual([[], []]);
});

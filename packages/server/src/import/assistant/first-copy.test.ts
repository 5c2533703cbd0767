import { RyokanError } from '@ryokan/api/errors.ts';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { selectedGuests } from '../../backup/take/selection.ts';
import { vmidsWithoutImportClaims } from '../../guests/core/config/import-claim.ts';
import { qemuDriver } from '../../guests/qemu/driver.ts';
import { rescanDisks } from '../../guests/rescan.ts';
import { startInOrder } from '../../guests/startup-order.ts';
import { testTask } from '../../node/testing/services.ts';
import * as images from '../../storage/images/image-server.ts';
import { updateEntry } from './queue.ts';
import { forgetEntry } from './requests.ts';
import { root } from './testing/assistant.fixture.ts';
import {
  at,
  copies,
  expectImported,
  expectReverted,
  failAt,
  openImage,
  requestRevert,
  resume,
  useImportWorld,
  volumes,
  world,
} from './testing/current-world.fixture.ts';

useImportWorld();

describe('a first copy', () => {
  const secondChunk = 4 * 2 ** 20;
  beforeEach(() => {
    world.disk = Buffer.alloc(10 * 2 ** 20, 'abc');
  });
  async function precopy(request = {}): Promise<string> {
    const id = await world.enqueue({ action: 'precopy', ...request });
    await world.run(id);
    expect(world.entry(id).problem).toBeUndefined();
    world.offsets.length = 0;
    return id;
  }
  /** Runs a cutover, and returns its ID and the offsets that it has read after the shutdown. */
  async function cutOver(request = {}) {
    const id = await world.enqueue(request);
    await world.run(
      id,
      at('after shutdown', () => world.offsets.splice(0)),
    );
    return { id, offsets: world.offsets };
  }

  test('is made by a cutover before the shutdown, which is followed only by the changes', async () => {
    const { id, offsets } = await cutOver();
    expect(offsets).toEqual([0]);
    expectImported(id);
  });

  test('leaves the source running and unchanged when it is interrupted, and is continued', async () => {
    const id = await world.enqueue();
    await world.run(id, failAt('before read 5'));
    await world.run(id, failAt('before power'));
    expect(world.entry(id).state).toBe('retrying');
    expect(world).toMatchObject({ power: 'on', hasAutostart: true, hasView: false });
    await world.run(id);
    expect(world.offsets).toEqual([0, secondChunk, 0]);
    expectImported(id);
  });

  test('is removed by a revert before the shutdown', async () => {
    const id = await world.enqueue();
    await world.run(id, failAt('before read 5'));
    await requestRevert(id);
    await world.run(id);
    expectReverted(id);
    expect(volumes.size).toBe(0);
  });

  test('returns to its own entry when an unfinished cutover is reverted', async () => {
    const first = await precopy();
    const revertedCutover = async () => {
      const id = await world.enqueue();
      await world.run(id, failAt('before disable autostart'));
      await requestRevert(id);
      await world.run(id);
      expect([world.entry(id).state, world.config()?.lock, copies()]).toEqual(['done', 'create', [true]]);
    };
    await revertedCutover();
    await revertedCutover();
    expect(world.offsets).toEqual([]);
    await forgetEntry(world.services, root, first, false);
    expect([world.config(), volumes.size]).toEqual([undefined, 0]);
  });

  test('is skipped if the source cannot read a running guest', async () => {
    const id = await world.enqueue();
    const refusal = new RyokanError('unsupported', 'no snapshot');
    await world.run(id, (point) => world.power === 'on' && failAt('before open view', refusal)(point));
    expectImported(id);
  });

  test('is not made by a cutover that an earlier release has queued', async () => {
    const id = await world.enqueue();
    await updateEntry(world.services, id, () => ({ options: {} }));
    await world.run(id, failAt('before shutdown'));
    expect(world.offsets).toEqual([]);
  });

  test.each([undefined, [0]])(
    'loses what a rehearsal has written to it (named chunks: %j)',
    async (named) => {
      await precopy();
      for (const data of volumes.values()) data.write('rehearsal', secondChunk);
      Object.assign(world, { namedChunks: named, hashes: !named });
      const { id, offsets } = await cutOver({ precopy: false });
      expect(offsets.sort()).toEqual([0, secondChunk]);
      expectImported(id);
    },
  );

  test('is not used for the guest if the storage loses the last changes', async () => {
    await precopy();
    vi.mocked(images.withImage).mockImplementation((_image, { name }, work) =>
      work(Object.assign(openImage(name), { write: async () => {} })),
    );
    const { id } = await cutOver();
    expect(world.entry(id).problem).toContain('still differs');
    expect(world.isCopyRunning).toBe(false);
  });

  test('is compared with the whole source after the start, if a snapshot has named the changes', async () => {
    world.namedChunks = [0];
    const id = await world.enqueue();
    const hashedWhileRunning: boolean[] = [];
    await world.run(
      id,
      at('after digest', () => hashedWhileRunning.push(world.isCopyRunning)),
    );
    expect(hashedWhileRunning).toEqual([true, true, true]);
    expectImported(id);
  });

  test('fails the import if a snapshot has missed a change, and does not start the guest again', async () => {
    world.namedChunks = [];
    const { id } = await cutOver();
    expect(world.entry(id).problem).toContain('differs from the copy that guest 120 has received');
    world.isCopyRunning = false;
    await resume(id);
    expect([world.entry(id).state, world.isCopyRunning]).toEqual(['failed', false]);
  });

  test('does not rely on a snapshot with --checksum', async () => {
    world.namedChunks = [];
    expectImported((await cutOver({ checksum: true })).id);
  });

  test('is updated after the source was rolled back, even if its version is the same', async () => {
    await precopy();
    world.disk.fill(0, secondChunk);
    world.power = 'off';
    expectImported((await cutOver({ start: true })).id);
  });

  test('is left out of a backup of all guests until the cutover', async () => {
    await precopy();
    expect(selectedGuests(world.services, { all: true })).toEqual([]);
    await cutOver();
    expect(selectedGuests(world.services, { all: true })).toMatchObject([{ type: 'qemu', vmid: 120 }]);
  });

  test('is skipped without a warning by startall and rescan, unless the user names it', async () => {
    await precopy();
    const warnings: string[] = [];
    const task = testTask({ warn: (text) => void warnings.push(String(text)) });
    await startInOrder(world.services, { only: undefined, force: true }, task);
    await rescanDisks(qemuDriver, world.services, {}, task);
    expect([warnings, vmidsWithoutImportClaims(world.services.store)]).toEqual([[], []]);
    await startInOrder(world.services, { only: new Set([120]), force: true }, task);
    expect(warnings).toEqual([expect.stringContaining('locked')]);
    await expect(rescanDisks(qemuDriver, world.services, { vmid: 120 }, task)).rejects.toThrow('locked');
  });

  test('is followed by no shutdown if the guest has got a host disk meanwhile', async () => {
    const id = await world.enqueue();
    const config = { scsi0: 'local:vm-1-disk-0', scsi1: '/dev/example' };
    await world.run(
      id,
      at('after read 0', () => Object.assign(world, { description: { config } })),
    );
    expect(world.entry(id).problem).toContain('without some of its data');
    expect(world).toMatchObject({ power: 'on', hasAutostart: true });
  });

  test('is followed by no shutdown if the guest can no longer start here', async () => {
    const id = await world.enqueue();
    const description = {
      config: { scsi0: 'local:vm-1-disk-0', net0: 'virtio=00:50:56:00:00:01' },
      nics: [{ key: 'net0', network: 'vmbr7' }],
    };
    await world.run(
      id,
      at('after read 0', () => Object.assign(world, { description })),
    );
    expect(world.entry(id).problem).toContain('vmbr7');
    expect(world).toMatchObject({ power: 'on', hasAutostart: true });
  });

  test('waits for a backup that has locked the source meanwhile', async () => {
    const id = await world.enqueue();
    let unlock: NodeJS.Timeout | undefined;
    const lock = () => {
      if (unlock) return;
      world.description = { notes: [{ level: 'blocker', key: 'lock', message: 'locked' }] };
      unlock = setTimeout(() => Object.assign(world, { description: {} }), 1000);
    };
    await world.run(id, at('after read 9', lock));
    expectImported(id);
  });

  test('is repeated before the shutdown if the disk has grown meanwhile', async () => {
    const id = await world.enqueue();
    const larger = Buffer.alloc(12 * 2 ** 20, 'abc');
    await world.run(id, (point) => {
      if (point === 'after read 9') world.disk = larger;
      if (point === 'after shutdown') world.offsets.length = 0;
      if (world.power === 'off' && point === 'before allocate') throw new Error('copied during the downtime');
    });
    expectImported(id);
  });

  test('is repaired if the guest has discarded data that a killed run had copied', async () => {
    const { openView } = world.source;
    world.source.openView = async (...args) => ({ ...(await openView(...args)), isChanging: true });
    const id = await world.enqueue({ action: 'precopy' });
    await world.run(id, failAt('before read 5'));
    for (const data of volumes.values()) world.disk.copy(data);
    world.disk.fill(0, secondChunk);
    await world.run(id);
    expect([world.entry(id).problem, copies()]).toEqual([undefined, [true]]);
  });

  test('keeps neither the guest nor a reverted source off if its snapshot cannot be removed', async () => {
    const id = await world.enqueue();
    const busy = failAt('before release view', new RyokanError('failed', 'dataset is busy'));
    await world.run(id, busy);
    expect([world.entry(id).state, world.isCopyRunning]).toEqual(['done', true]);
    await requestRevert(id);
    await world.run(id, busy);
    expect([world.entry(id).state, world.power]).toEqual(['done', 'on']);
  });

  test('is replaced if the disk has grown', async () => {
    await precopy();
    world.disk = Buffer.alloc(12 * 2 ** 20, 'abc');
    expectImported((await cutOver()).id);
  });

  test('needs no second VMID or space, and survives the removal of its entry after the cutover', async () => {
    const first = await precopy({ 'vmid-map': ['120=300'] });
    const { storage } = world.services;
    const status = async () => ({ total: 2 ** 40, used: 0, available: 2 ** 20, active: true });
    vi.spyOn(storage, 'driver').mockResolvedValue({ ...(await storage.driver('local')), status });
    const { id } = await cutOver();
    await forgetEntry(world.services, root, first, false);
    expect(world.entry(id)).toMatchObject({ state: 'done', vmid: 300 });
    expect(copies()).toEqual([true]);
  });

  test('is kept if the cutover has another VMID, until its entry is removed', async () => {
    const first = await precopy();
    await cutOver({ 'vmid-map': ['120=300'] });
    expect([world.config()?.lock, volumes.size]).toEqual(['create', 2]);
    await forgetEntry(world.services, root, first, false);
    expect([world.config(), copies()]).toEqual([undefined, [true]]);
  });
});

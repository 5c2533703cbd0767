import { describe, expect, test } from 'vitest';
import { ownershipOf } from '../../backup/core/ownership.ts';
import { registerGuest, removeGuest } from '../../guests/core/guest-store.ts';
import { identityOf } from '../../guests/core/identity.ts';
import { forgetEntry, pauseEntry, resumeEntry } from './requests.ts';
import { root } from './testing/assistant.fixture.ts';
import {
  at,
  copies,
  expectImported,
  expectReverted,
  failAt,
  requestRevert,
  resume,
  useImportWorld,
  volumes,
  world,
} from './testing/current-world.fixture.ts';

useImportWorld();

/** Leaves a cutover with 4 of 6 MiB copied. */
async function interruptedCopy(): Promise<string> {
  world.disk = Buffer.alloc(6 * 2 ** 20, 'abc');
  const id = await world.enqueue({ precopy: false });
  await world.run(id, failAt('before read 5'));
  expect(world.entry(id).state).toBe('retrying');
  return id;
}

describe('a cutover', () => {
  test('exempts the backups of the source from retention', async () => {
    const id = await world.enqueue({ precopy: false });
    await world.run(id);
    const imported = identityOf(world.config() ?? {});
    const ownership = await ownershipOf(world.services, world.entry(id).vmid);
    expect(ownership.isOwn({ uid: undefined, fingerprint: imported.fingerprint }, 1000)).toBe(false);
    expect(ownership.isOwn(imported, Date.now() / 1000)).toBe(true);
  });

  test('resumes at its checkpoint after a broken connection', async () => {
    const id = await interruptedCopy();
    await world.run(id);
    expect(world.offsets).toEqual([0, 4 * 2 ** 20]);
    expectImported(id);
  });

  test.each([true, false])('copies a disk whose version has changed (hashes: %s)', async (hashes) => {
    const id = await interruptedCopy();
    world.hashes = hashes;
    world.disk.fill(0, 0, 2 ** 20);
    world.version = '2';
    await world.run(id);
    expectImported(id);
  });

  test("repairs a change during the pause through the source's digests", async () => {
    const id = await interruptedCopy();
    world.disk.write('changed');
    await world.run(id);
    expectImported(id);
  });

  test('discards a copy that its storage has damaged', async () => {
    const id = await interruptedCopy();
    for (const data of volumes.values()) data.write('damage');
    await world.run(id);
    expect([world.entry(id).state, world.isCopyRunning, volumes.size]).toEqual(['failed', false, 0]);
  });

  test('does not shut down a restarted source until the user resumes, and then copies again', async () => {
    const id = await interruptedCopy();
    world.power = 'on';
    world.disk.write('newer');
    await world.run(id);
    expect([world.entry(id).state, world.power]).toEqual(['failed', 'on']);
    await resume(id);
    expectImported(id);
  });

  test.each([{ power: 'on' }, { power: 'unknown' }, { version: '2' }])(
    'creates no guest if the source changes to %o during the copy',
    async (change) => {
      const id = await world.enqueue({ 'source-is-off': true, precopy: false });
      await world.run(
        id,
        at('after read 0', () => Object.assign(world, change)),
      );
      expect([world.config()?.lock, world.isCopyRunning]).toEqual(['create', false]);
    },
  );

  test('needs a confirmation if the source cannot tell the power state', async () => {
    Object.assign(world, { power: 'unknown', source: { ...world.source, control: undefined } });
    await expect(world.enqueue()).rejects.toThrow('source-is-off');
    await world.run(await world.enqueue({ 'source-is-off': true }));
    expect(world.isCopyRunning).toBe(true);
  });

  test('leaves a guest off that was off', async () => {
    world.power = 'off';
    await world.run(await world.enqueue());
    expect([copies(), world.isCopyRunning]).toEqual([[true], false]);
  });

  test('leaves a guest alone that has taken over its VMID', async () => {
    const id = await world.enqueue();
    await world.run(id, failAt('before open view'));
    await removeGuest(world.services.store, 'qemu', 'pve1', 120, 'test');
    await registerGuest(world.services.store, 'qemu', 'pve1', 120, 'lock: create\n', 'test');
    await world.run(id);
    expect(world.entry(id)).toMatchObject({ state: 'done', vmid: 100 });
    expect(world.config()).toEqual({ lock: 'create' });
  });

  test('stops at the next step after a pause', async () => {
    const id = await world.enqueue({ precopy: false });
    await world.run(
      id,
      at('after shutdown', () => pauseEntry(world.services, id)),
    );
    expect([world.entry(id).state, volumes.size]).toEqual(['paused', 0]);
    await expect(forgetEntry(world.services, root, id, false)).rejects.toThrow('Resume or revert');
    await expect(world.enqueue()).rejects.toThrow('already has the import');
  });
});

test('a template arrives with base images, and neither a cutover nor a revert starts it', async () => {
  world.power = 'off';
  world.description = { config: { template: '1', scsi0: 'local:base-1-disk-0' } };
  const id = await world.enqueue({ start: true });
  await world.run(id);
  expect([world.entry(id).problem, world.isCopyRunning]).toEqual([undefined, false]);
  expect(world.config()).toMatchObject({ template: '1', scsi0: expect.stringContaining('base-120') });
  await requestRevert(id);
  await world.run(id);
  expect([world.entry(id).state, world.power]).toEqual(['done', 'off']);
});

describe('an original that was off, and was started during the import', () => {
  async function failedCutover(): Promise<string> {
    world.power = 'off';
    const id = await world.enqueue();
    await world.run(
      id,
      at('after read 0', () => Object.assign(world, { power: 'on' })),
    );
    expect(world.entry(id).problem).toContain('was started again');
    return id;
  }

  test('is replaced by a running guest', async () => {
    const id = await failedCutover();
    await resume(id);
    expectImported(id);
  });

  test('is started by a revert after the import has shut it down', async () => {
    const id = await failedCutover();
    await resumeEntry(world.services, root, id);
    await world.run(id, (point) => world.power === 'off' && failAt('before open view')(point));
    expect(world.power).toBe('off');
    await requestRevert(id);
    await world.run(id);
    expectReverted(id);
  });
});

describe('the autostart of the new guest', () => {
  const restartOnceCreated = () => {
    if (world.config() && !world.config()?.lock) world.power = 'on';
  };

  test.each([true, false])('stays off if the original is restarted (start: %s)', async (start) => {
    const id = await world.enqueue({ start });
    await world.run(id, restartOnceCreated);
    expect(world.entry(id).problem).toContain('must not run');
    expect([world.config()?.onboot, world.isCopyRunning]).toEqual(['0', false]);
  });

  test('stays off after a failed start, until the import is resumed', async () => {
    const id = await world.enqueue();
    await world.run(id, failAt('before start copy'));
    expect(world.config()?.onboot).toBe('0');
    await world.run(id);
    expectImported(id);
  });

  test('is disabled again if the original is restarted before an interrupted import completes', async () => {
    const id = await world.enqueue({ start: false });
    await world.run(id, (point) => world.config()?.onboot === '1' && failAt('after commit')(point));
    expect(world.config()?.onboot).toBe('1');
    world.power = 'on';
    await world.run(id);
    expect(world.config()?.onboot).toBe('0');
  });
});

/** @module-tag safety */
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, describe, expect, test } from 'vitest';
import { restoreDifferentially } from '../backup/restore/differential.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import { planTemplateConversion } from '../guests/core/copy/template.ts';
import { rollbackGuest } from '../guests/core/snapshots/rollback.ts';
import { takeSnapshotWithLock } from '../guests/core/snapshots/snapshot.ts';
import { withLockedGuest } from '../guests/guest.ts';
import { qemuDriver } from '../guests/qemu/driver.ts';
import { run } from '../host/process/exec.ts';
import { assertRemotelyMigratable } from '../migration/remote/send.ts';
import type { RemoteMigration } from '../migration/remote/send-volumes.ts';
import { createStandbyJob, removeStandbyJob } from './job-changes.ts';
import { diskOf, StandbyBed } from './testing/standby-testbed.ts';

let site: StandbyBed;
afterEach(() => site?.cleanup());

const timeout = 120_000;

async function follow(letters: string, keys: readonly string[] = []): Promise<number> {
  site = await StandbyBed.make(keys);
  const time = await site.backUp(letters);
  await site.update();
  return time;
}

describe('a standby that the user has changed', { timeout }, () => {
  test('gets its newest point again after a rollback', async () => {
    await follow('ab');
    const { services } = site;
    // The job would choose raw, like the source, and raw files have no snapshots.
    const volid = await services.storage.allocate('local', {
      vmid: 100,
      format: 'qcow2',
      size: diskOf('ab').length,
    });
    await site.editConfig((properties) => ({ ...properties, scsi0: volid }));
    await site.task((task) =>
      withLockedGuest(services, 100, task, (guest) =>
        takeSnapshotWithLock(services, qemuDriver, guest, { name: 'early' }, task),
      ),
    );
    await site.backUp('xb');
    await site.update();
    await site.task((task) => rollbackGuest(services, qemuDriver, 100, 'early', task));
    expect(site.states()).toEqual(['100 incomplete']);
    await site.failOver();
    await run('qemu-io', ['-f', 'qcow2', '-c', 'read -P 0x78 0 4M', await site.diskPath()]);
  });

  test('gets its newest point again after a restore', async () => {
    await follow('ab');
    await site.backUp('xb');
    await site.update();
    const archive = site.guests[0]?.points[1]?.volid ?? '';
    const request = {
      vmid: 100,
      archive,
      storage: undefined,
      limitFor: () => undefined,
      takesSnapshot: false,
    };
    await site.task((task) => restoreDifferentially(site.services, request, task));
    expect(await site.letters()).toBe('ab');
    await site.failOver();
    expect(await site.letters()).toBe('xb');
  });

  test('cannot become a template or move to another cluster', async () => {
    await follow('a');
    const { services } = site;
    await expect(planTemplateConversion(services, qemuDriver, 100)).rejects.toThrow('is a standby');
    const migration = partial<RemoteMigration>({ storages: new Map([['local', 'local']]) });
    const migrate = site.task((task) =>
      withLockedGuest(services, 100, task, async (guest) =>
        assertRemotelyMigratable(services, guest, migration),
      ),
    );
    await expect(migrate).rejects.toThrow('is a standby');
  });

  test('does not fail over with an earlier point because it is protected', async () => {
    await follow('ab');
    await site.editConfig((properties) => ({ ...properties, protection: '1' }));
    await site.backUp('xb');
    await expect(site.update()).rejects.toThrow('Remove the protection');
    await expect(site.failOver()).rejects.toThrow('Remove the protection');
    await site.editConfig(({ protection: _protection, ...properties }) => properties);
    await site.failOver();
    expect(await site.letters()).toBe('xb');
  });

  test('gets a disk back that was detached', async () => {
    await follow('ab');
    await site.editConfig(({ scsi0 = '', ...properties }) => ({
      ...properties,
      unused0: scsi0.replace(/,.*/, ''),
    }));
    await site.failOver();
    expect(await site.letters()).toBe('ab');
  });
});

describe('a job that is removed and added again', { timeout }, () => {
  async function replaceJob(id: string): Promise<void> {
    await removeStandbyJob(site.services, 'dr', 'test');
    const job = { id, source: 'main', points: 'points', storage: 'local', retention: 'keep-last=2' };
    await createStandbyJob(site.services, job, { user: 'root@pam', isRoot: true });
    site.jobId = id;
  }

  test.each(['dr', 'renamed'])('keeps adopted points as long as their job would have (ID %s)', async (id) => {
    await follow('a');
    await site.set({ retention: 'keep-last=3' });
    await site.backUp('b');
    await site.update();
    await replaceJob(id);
    await site.update();
    expect([site.states(), site.guests[0]?.points.length]).toEqual([['100 standby'], 2]);
    const pointsAfter = async (letter: string) => {
      await site.backUp(letter);
      await site.update();
      const points = await site.services.storage.list('points', { content: 'backup' });
      return (await Promise.all(points.map(({ volid }) => site.lettersIn(volid)))).sort().join('');
    };
    expect([await pointsAfter('c'), await pointsAfter('d'), await pointsAfter('e')]).toEqual([
      'abc',
      'bcd',
      'de',
    ]);
  });

  test('can fail over without an update', async () => {
    await follow('a');
    await replaceJob('dr');
    await site.failOver();
    expect(site.states()).toEqual(['100 active']);
  });

  test('forgets a guest whose standby and recovery points are gone', async () => {
    await follow('a');
    const { store, storage } = site.services;
    const volid = site.guests[0]?.points[0]?.volid ?? '';
    await storage.setAttributes(volid, { protected: false });
    await storage.remove(volid, 'retention');
    const paths = [
      catalog.guestClaim.path(100),
      catalog.vmConfig.path('pve1', 100),
      catalog.standbyMark.path(100),
    ];
    await store.commit(
      [],
      paths.map((path) => ({ path, text: null })),
    );
    await replaceJob('dr');
    expect(site.states()).toEqual([]);
  });
});

/** @module-tag safety */
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import { replicationCfg } from '../../config-store/documents/replication-config.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { testTask } from '../../node/testing/services.ts';
import { entryWrite, type TrashEntry, trashEntries } from '../../storage/trash/entries.ts';
import { readLinks, restoreLinks } from './links.ts';
import { followRenames } from './move-out.ts';

test('adds a replication job again once the removal of the former one has ended', async () => {
  const store = new MemoryStore();
  const job = 'local: 100-0\n\ttarget pve2\n';
  const setJobs = (text: string) => store.commit([], [{ path: replicationCfg, text }]);
  await setJobs(job);
  const links = readLinks(store, 100);
  await setJobs(`${job}\tremove_job full\n`);
  const restored = restoreLinks(store, links, { former: 100, vmid: 100 }, testTask());
  await new Promise((resolve) => setTimeout(resolve, 50));
  await setJobs('');
  await restored;
  expect(store.get(replicationCfg)?.text.trim()).toBe(job.trim());
});

test('renames the disks that an earlier state of a restored guest does not hold itself', async () => {
  const store = new MemoryStore();
  const disk = (vmid: number, index: number) => `local:${vmid}/vm-${vmid}-disk-${index}.raw`;
  const state = (id: string, uid: string): TrashEntry => ({
    ...{ id, node: 'pve1', kind: 'rollback', timeMs: 1, user: 'root@pam' },
    guest: { vmid: 200, type: 'qemu', uid, fingerprint: '' },
    config: `scsi0: ${disk(200, 0)}\nscsi1: ${disk(200, 1)}\n`,
    volumes: [{ from: disk(200, 0), volid: 'local:200/vm-200-aside-00000000.raw', bytes: 0 }],
  });
  const other = state('bbbbbbbb', 'other');
  await store.commit([], [entryWrite(state('aaaaaaaa', 'own')), entryWrite(other)]);
  const names = new Map([0, 1].map((index) => [disk(200, index), disk(100, index)]));
  await followRenames({ store, settings: partial({ node: 'pve1' }) }, 'own', names, 'root@pam');
  const configs = Object.fromEntries(trashEntries(store, 'pve1').map(({ id, config }) => [id, config]));
  expect(configs).toEqual({
    aaaaaaaa: `scsi0: ${disk(200, 0)}\nscsi1: ${disk(100, 1)}\n`,
    bbbbbbbb: other.config,
  });
});

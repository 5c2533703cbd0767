import { expect, test } from 'vitest';
import { membersPath } from '../cluster/members-document.ts';
import { MemoryStore } from '../config-store/memory-store.ts';
import { replicasCheck } from './health.ts';
import { statePath } from './jobs.ts';

const ago = (seconds: number) => Math.floor(Date.now() / 1000) - seconds;

test.each([
  ['is current', { lastSync: ago(0), lastTry: ago(0) }, []],
  ['is overdue', { lastSync: ago(7200), lastTry: ago(7200) }, ['warning']],
  ['has failed once', { lastTry: ago(0), failures: 1, error: 'full' }, ['warning']],
  ['keeps failing', { lastTry: ago(0), failures: 4, error: 'full' }, ['danger']],
])('rates a replica that %s', async (_name, state, severities) => {
  const store = new MemoryStore();
  await store.commit(
    [],
    [
      { path: membersPath, text: JSON.stringify({ nodes: { pve1: {}, pve2: {} } }) },
      { path: 'replication.cfg', text: 'local: 100-0\n\ttarget pve2\n' },
      { path: statePath('100-0'), text: JSON.stringify(state) },
    ],
  );
  expect((await replicasCheck(store, () => true).run()).map(({ severity }) => severity)).toEqual(severities);
});

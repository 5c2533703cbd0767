import { afterEach, expect, test, vi } from 'vitest';
import * as members from '../cluster/members-document.ts';
import * as nodeCalls from '../cluster/rpc/node-calls.ts';
import { MemoryStore } from '../config-store/memory-store.ts';
import { changeReplicationState } from './job-state.ts';
import { replicationState, requireReplicationJob } from './jobs.ts';
import { runReplication, syncReplica } from './run.ts';
import * as send from './source/send.ts';

// Not vi.mock: unit test files share their modules, so another file may have loaded run.ts already.
afterEach(() => vi.restoreAllMocks());

test.each([
  [null, 'removed the copy'],
  [{ kept: true }, 'was kept'],
])('logs the outcome of a job removal when the target responds with %j', async (response, expected) => {
  vi.spyOn(nodeCalls, 'callNode').mockResolvedValue(response);
  vi.spyOn(members, 'readMembers').mockReturnValue({ nodes: { pve2: {} } } as never);
  const store = new MemoryStore();
  await store.commit(
    [],
    [{ path: 'replication.cfg', text: 'local: 100-0\n\ttarget pve2\n\tremove_job full\n' }],
  );
  const lines: string[] = [];
  const log = (line: unknown) => lines.push(String(line));
  await runReplication({ store, settings: { node: 'pve1' } } as never, '100-0', { log, warn: log } as never);
  expect(lines).toEqual([expect.stringContaining(expected)]);
});

test.each([
  { runsBefore: true, runsAfter: false, lacksFinalRun: true },
  { runsBefore: false, runsAfter: false, lacksFinalRun: undefined },
  { runsBefore: true, runsAfter: true, lacksFinalRun: undefined },
])('does not count a copy from before the stop as the final run: %j', async (expected) => {
  const store = new MemoryStore();
  await store.commit([], [{ path: 'replication.cfg', text: 'local: 100-0\n\ttarget pve2\n' }]);
  const job = requireReplicationJob(store, '100-0');
  let isRunning = expected.runsBefore;
  vi.spyOn(send, 'sendReplica').mockImplementation(async () => {
    isRunning = expected.runsAfter;
    await changeReplicationState(store, job, (state) => ({ ...state, lacksFinalRun: true, lastTry: 0 }));
    return { lastSync: 1, volumes: [] };
  });
  await syncReplica({ store } as never, { isRunning: () => isRunning } as never, job, {} as never);
  const state = replicationState(store, job.id);
  expect(state.lacksFinalRun).toBe(expected.lacksFinalRun);
  expect(state.lastTry === 0).toBe(expected.lacksFinalRun === true);
});

import { afterEach, expect, test, vi } from 'vitest';
import * as members from '../cluster/members-document.ts';
import * as nodeCalls from '../cluster/rpc/node-calls.ts';
import { MemoryStore } from '../config-store/memory-store.ts';
import { runReplication } from './run.ts';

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

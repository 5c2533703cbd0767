import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Method } from '@ryokan/api/method.ts';
import { groupDelete, userDelete, userUpdate } from '@ryokan/api/methods/access/access.ts';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { userCfg } from '../access/access-documents.ts';
import { ensureTicketKeys } from '../access/auth/keys.ts';
import { parseUserConfig } from '../access/user-config.ts';
import { formatUserConfig } from '../access/user-config-text.ts';
import { withDryRunSupport } from '../config-store/dry-run.ts';
import { MemoryStore } from '../config-store/memory-store.ts';
import { dataPaths } from '../host/paths.ts';
import { createCall } from './call.ts';
import { dryRun } from './dry-run.ts';
import type { Entry } from './handler-table.ts';
import { accessApi } from './handlers/access/testing/access-api.fixture.ts';

/**
 * `lead` manages the group `team`. `com` is in `team` and in a second group whose members and ACL entries
 * `lead` cannot see.
 */
const users = `user:lead@pve:1:0::::::
user:com@pve:1:0::::::
user:hidden@pve:1:0::::::
group:team:com@pve:the team:
group:secret:com@pve,hidden@pve:hidden comment:
acl:1:/access/groups/team:lead@pve:PVEUserAdmin:
acl:1:/access/realm/pve:lead@pve:PVEUserAdmin:
acl:1:/vms/100:com@pve,hidden@pve:NoAccess:
`;

let folder: string;
beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'ryokan-dry-run-'));
  await ensureTicketKeys(dataPaths(folder));
});
afterAll(() => rmSync(folder, { recursive: true }));

async function runDryRun(
  user: string,
  method: Method,
  raw: Record<string, unknown>,
  more = {},
  store = withDryRunSupport(new MemoryStore()),
) {
  await store.commit([], [{ path: userCfg, text: formatUserConfig(parseUserConfig(users)) }]);
  const api = accessApi(folder, undefined, store);
  const call = createCall(api.services, { user, remote: '192.0.2.1', source: new AbortController() });
  const report = await dryRun(api.services, { ...(api.table.get(method.id) as Entry), ...more }, raw, call);
  api.access.close();
  return report;
}

it.each([
  ['removing a user', userDelete, { userid: 'com@pve' }],
  ['changing the groups of a user', userUpdate, { userid: 'com@pve', groups: 'team' }],
])('hides lines about other users in a dry run of %s', async (_, method, raw) => {
  const report = await runDryRun('lead@pve', method, raw);
  expect(report.accepted).toBe(1);
  expect(JSON.stringify(report)).not.toContain('hidden@pve');
  expect(JSON.stringify(report)).not.toContain('hidden comment');
  expect(report.changes[0]?.hidden).toBeGreaterThan(0);
});

it('passes the abort signal of the request to the handler', async () => {
  let seen: AbortSignal | undefined;
  const handle = (_params: unknown, { signal }: { signal: AbortSignal }) => {
    seen = signal;
    return null;
  };
  await runDryRun('root@pam', groupDelete, { groupid: 'secret' }, { handle });
  expect(seen).toBeInstanceOf(AbortSignal);
});

it('shows the diff lines that the caller may read', async () => {
  const removed = await runDryRun('lead@pve', userDelete, { userid: 'com@pve' });
  expect(removed.changes[0]?.diff).toEqual([
    '-user:com@pve:1:0::::::',
    '-group:team:com@pve:the team:',
    '+group:team::the team:',
  ]);
  const all = await runDryRun('root@pam', groupDelete, { groupid: 'secret' });
  expect(all.changes).toEqual([
    { document: userCfg, change: 'modify', diff: ['-group:secret:com@pve,hidden@pve:hidden comment:'] },
  ]);
});

it('shows a document that changes as a side effect only to auditors', async () => {
  const changesFor = async (user: string) => {
    const store = withDryRunSupport(new MemoryStore());
    const jobs = (vmids: string) => ({ path: 'jobs.cfg', text: `vzdump: night\n\tvmid ${vmids}\n` });
    await store.commit([], [jobs('100,200')]);
    const handle = () => store.commit([], [jobs('200'), { path: userCfg, text: '' }]);
    const { changes } = await runDryRun(user, userDelete, { userid: 'com@pve' }, { handle }, store);
    return changes.find(({ document }) => document === 'jobs.cfg');
  };
  expect(await changesFor('lead@pve')).toMatchObject({ diff: [], hidden: 2 });
  expect((await changesFor('root@pam'))?.diff).toEqual(['-\tvmid 100,200', '+\tvmid 200']);
});

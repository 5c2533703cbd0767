import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { withTransactionHooks } from '../../config-store/hooks/transaction-hooks.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { hasHostPassword, keepLastAdministrator } from './last-administrator.ts';

type Documents = Record<string, string>;

const user = (id = 'ann@pve', enable = 1, expire = 0) => `user:${id}:${enable}:${expire}:\n`;
const grant = (subject = 'ann@pve', role = 'Administrator', path = '/') =>
  `acl:1:${path}:${subject}:${role}:\n`;
const users = (...lines: string[]): Documents => ({ 'user.cfg': lines.join('') });
const realms = (text: string): Documents => ({ 'domains.cfg': text });
const onlyAnn = users(user(), grant());
const ldap = (server: string) => realms(`ldap: corp\n\tserver1 ${server}\n`);
const inLdap = { ...users(user('ann@corp'), grant('ann@corp')), ...ldap('a') };
const byGroup = (members: string) => users(user(), `group:ops:${members}::\n`, grant('@ops'));
const byRole = (privileges: string) => users(user(), `role:Boss:${privileges}:\n`, grant('ann@pve', 'Boss'));
const token = (expire = 0, privsep = 0) => `token:eve@pve!tk:${expire}:${privsep}::\n`;
/** eve@pve has no password. */
const eve = (...lines: string[]) => users(user('eve@pve'), grant('eve@pve'), ...lines);

async function change(before: Documents, after: Documents, author = 'ann@pve', hostAccounts: string[] = []) {
  const writes = (documents: Documents) => Object.entries(documents).map(([path, text]) => ({ path, text }));
  const hook = keepLastAdministrator((name) => hostAccounts.includes(name));
  const store = withTransactionHooks(new MemoryStore(), [hook]);
  await store.commit([], writes({ 'priv/shadow.cfg': 'ann:hash:\nbob:hash:\n', ...before }));
  await store.commit([], writes(after), { author });
}

test.each<[string, Documents, Documents]>([
  ['removing her permission', onlyAnn, users(user())],
  ['denying herself /access', onlyAnn, users(user(), grant(), grant('ann@pve', 'NoAccess', '/access'))],
  ['leaving her group', byGroup('ann@pve'), byGroup('')],
  ['weakening her role', byRole('Permissions.Modify'), byRole('VM.Audit')],
  ['removing her account', onlyAnn, users()],
  ['disabling her account', onlyAnn, users(user('ann@pve', 0), grant())],
  ['a future expiry', onlyAnn, users(user('ann@pve', 1, 9_000_000_000), grant())],
  ['handing over to a user without a password', onlyAnn, users(user('eve@pve'), grant('eve@pve'))],
  ['handing over to a missing host account', onlyAnn, users(user('eve@pam'), grant('eve@pam'))],
  ['removing her realm', inLdap, realms('')],
  ['changing the server of her realm', inLdap, ldap('b')],
  ['requiring a second factor that she lacks', onlyAnn, realms('pve: pve\n\ttfa type=oath\n')],
  ['handing over to a token', onlyAnn, eve(token())],
  ['removing the permission of a user with only a token', eve(token()), users(user('eve@pve'), token())],
  ['disabling a user with only a token', eve(token()), users(user('eve@pve', 0), grant('eve@pve'), token())],
  ['removing the only token', eve(token()), eve()],
  ['an expiry of the only token', eve(token()), eve(token(9_000_000_000))],
  ['separating the privileges of the only token', eve(token()), eve(token(0, 1))],
])('refuses %s unless root can log in', async (_title, before, after) => {
  await expect(change(before, after)).rejects.toThrow('lock out the last administrator');
  await change(before, after, 'ann@pve', ['root']);
  await change(before, after, 'root@pam');
});

test('accepts a handover to another administrator', async () => {
  await expect(change(onlyAnn, users(user('bob@pve'), grant('bob@pve')))).resolves.toBeUndefined();
});

test('accepts a handover from a token to another token or to a login', async () => {
  await expect(change(eve(token()), eve('token:eve@pve!next:0:0::\n'))).resolves.toBeUndefined();
  await expect(change(eve(token()), onlyAnn)).resolves.toBeUndefined();
});

test('accepts changes where there was no administrator before', async () => {
  await expect(change(users(user()), users())).resolves.toBeUndefined();
});

test('counts only a host password that is set, unlocked and unexpired', () => {
  const folder = mkdtempSync(join(tmpdir(), 'shadow-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'shadow');
  writeFileSync(file, 'a:$y$x:1:0:99999:7:::\nb:*:1::::::\nc:!$y$x:1::::::\nd::1::::::\ne:$y$x:1:::::1:\n');
  expect([...'abcdef'].filter((name) => hasHostPassword(name, file))).toEqual(['a']);
});

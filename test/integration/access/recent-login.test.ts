/**
 * Tests what a ticket alone may create, and the removal of the tokens that a session has created.
 *
 * @module-tag safety
 */
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { ticketOfOldLogin } from '../../support/access/old-login.ts';
import { ApiSession, logIn, tokenSession } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';

const password = 'a long password';
let node: TestNode;
let admin: ApiSession;

beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
  for (const userid of ['ann@pve', 'bob@pve', 'eve@pve'])
    await admin.call('POST', '/access/users', { userid, password });
  await admin.call('PUT', '/access/acl', { path: '/', roles: 'Administrator', users: 'ann@pve,bob@pve' });
});
afterAll(() => node?.stop());

function closing(session: ApiSession): ApiSession {
  onTestFinished(() => session.close());
  return session;
}

async function addToken(session: ApiSession, user: string, name: string): Promise<ApiSession> {
  const path = `/access/users/${user}/token/${name}`;
  const { value } = await session.call<{ value: string }>('POST', path, { privsep: 0 });
  return closing(tokenSession(node.url, `${user}!${name}=${value}`));
}

test('refuses lasting credentials to an old login, also after its ticket is renewed', async () => {
  await addToken(closing(await logIn(node.url, 'ann@pve', password)), 'ann@pve', 'fresh');
  const { ticket } = ticketOfOldLogin(node.dataDir, 'ann@pve');
  const renewed = closing(await logIn(node.url, 'ann@pve', ticket));
  const old = closing(new ApiSession(node.url, renewed.headers));
  for (const [verb, path, params] of [
    ['POST', '/access/users/ann@pve/token/stolen', {}],
    ['PUT', '/access/users/ann@pve/token/fresh', { regenerate: 1 }],
    ['POST', '/access/users', { userid: 'new@pve', password }],
    ['PUT', '/access/password', { userid: 'ann@pve', password }],
  ] as const)
    await expect(old.call(verb, path, params)).rejects.toThrow(/403 .*Log in again/);
  await old.call('PUT', '/access/users/ann@pve/token/fresh', { comment: 'allowed' });
});

test('names the tokens of an ended session, and removes only those on request', async () => {
  const kept = await addToken(closing(await logIn(node.url, 'bob@pve', password)), 'bob@pve', 'kept');
  const stolen = closing(await logIn(node.url, 'bob@pve', password));
  const first = await addToken(stolen, 'bob@pve', 'first');
  const second = await addToken(first, 'eve@pve', 'second');
  const sessions = await stolen.get<{ id: string; current?: number; tokens: string[] }[]>('/access/sessions');
  const { id = '', tokens } = sessions.find(({ current }) => current) ?? {};
  expect(tokens).toEqual(['bob@pve!first', 'eve@pve!second']);
  const eve = closing(await logIn(node.url, 'eve@pve', password));
  await expect(eve.call('DELETE', `/access/sessions/${id}`, { tokens: 1 })).rejects.toThrow('does not exist');
  await expect(eve.call('DELETE', '/access/sessions', { userid: 'bob@pve' })).rejects.toThrow('403');

  const { stdout, stderr } = await node.cli('pveum', 'session', 'end', id);
  expect(stdout + stderr).toContain(
    `eve@pve!second. To remove them, run 'pveum session end ${id} --tokens 1'`,
  );
  await first.get('/version');
  await node.cli('pveum', 'session', 'end', id, '--tokens', '1');
  const statuses = (...all: ApiSession[]) =>
    Promise.all(all.map(async (one) => (await one.request('GET', '/version')).status));
  expect(await statuses(stolen, first, second, kept)).toEqual([401, 401, 401, 200]);
  await node.cli('pveum', 'session', 'end-all', 'bob@pve', '--tokens', '1');
  expect(await statuses(kept)).toEqual([401]);
});

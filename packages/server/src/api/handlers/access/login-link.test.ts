/** @module-tag safety */
import { loginLinkCreate, loginLinkRedeem } from '@ryokan/api/methods/access/login-link.ts';
import { nodeExecute } from '@ryokan/api/methods/node/system.ts';
import { beforeEach, expect, test } from 'vitest';
import { update } from '../../../config-store/store.ts';
import { withoutSecrets } from '../../audit-trail.ts';
import { BatchReply, parseCommands } from '../../batch.ts';
import { createCall } from '../../call.ts';
import { Dispatcher } from '../../dispatcher.ts';
import { loginLinkHandlers } from './login-link.ts';
import { access, ann, call, root, services, store, table, useAccessApi } from './testing/access-testbed.ts';

useAccessApi();
beforeEach(() => loginLinkHandlers(table, services));

async function createOnNode(): Promise<string> {
  const entry = table.get(loginLinkCreate.id);
  if (entry?.kind !== 'call') throw new Error('no handler');
  const local = createCall(services, { user: 'root@pam', remote: 'local', source: new AbortController() });
  return ((await entry.handle({}, local)) as { code: string }).code;
}

const redeem = (code: string) => call('', loginLinkRedeem, { code }) as Promise<{ ticket: string }>;

test('logs in only one of two concurrent callers, as root@pam', async () => {
  const code = await createOnNode();
  const [first, second] = [redeem(code), redeem(code)];
  await expect(second).rejects.toMatchObject({ code: 'unauthenticated' });
  expect(access.authenticate(await first, false).user).toBe('root@pam');
});

test('refuses to create a link over the network, even for root@pam', async () => {
  await expect(root(loginLinkCreate)).rejects.toThrow('only be created on the node itself');
  await expect(ann(loginLinkCreate)).rejects.toMatchObject({ code: 'forbidden' });
});

test('refuses to create a link in a batch, which reaches only paths below its node', async () => {
  // @ts-expect-error The dispatcher replaces a BatchReply with the declared result.
  table.on(nodeExecute, ({ node, commands }) => new BatchReply(parseCommands(node, commands)));
  const { ticket, CSRFPreventionToken: csrf } = access.loginVouched('root@pam');
  const post = (path: string, params: object) =>
    new Dispatcher(table, services).dispatch(
      {
        method: 'POST',
        url: `/api2/json${path}`,
        remote: '127.0.0.1',
        contentType: 'application/json',
        cookie: `PVEAuthCookie=${encodeURIComponent(ticket)}`,
        csrf,
      },
      Buffer.from(JSON.stringify(params)),
      { signal: new AbortController().signal },
    );
  expect((await post('/access/login-link', {})).status).toBe(403);
  const paths = ['/access/login-link', '../../access/login-link', '..%2F..%2Faccess%2Flogin-link'];
  const commands = JSON.stringify(paths.map((path) => ({ method: 'POST', path })));
  const { body } = await post('/nodes/n1/execute', { commands });
  expect(JSON.parse(String(body))).toMatchObject({ data: paths.map(() => ({ status: 501 })) });
});

test('neither creates nor accepts a link while root@pam is disabled', async () => {
  const code = await createOnNode();
  await update(store, 'user.cfg', () => 'user:root@pam:0:0::::::\n');
  await expect(redeem(code)).rejects.toMatchObject({ code: 'unauthenticated' });
  await expect(createOnNode()).rejects.toThrow('root@pam is disabled');
});

test('keeps the code out of the audit log', async () => {
  const code = await createOnNode();
  expect(JSON.stringify(withoutSecrets(loginLinkRedeem, { code }, Buffer.alloc(32)))).not.toContain(code);
});

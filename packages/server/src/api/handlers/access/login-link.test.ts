/** @module-tag safety */
import { loginLinkCreate, loginLinkRedeem } from '@ryokan/api/methods/access/login-link.ts';
import { beforeEach, expect, test } from 'vitest';
import { update } from '../../../config-store/store.ts';
import { withoutSecrets } from '../../audit-trail.ts';
import { createCall } from '../../call.ts';
import { access, ann, call, root, services, store, table, useAccessApi } from './access-testbed.ts';
import { loginLinkHandlers } from './login-link.ts';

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

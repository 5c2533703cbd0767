import { beforeEach, expect, test } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { changeToken, createToken } from './api-token.ts';

const root = 'root@pam';
const day = 86_400;
const inDays = (days: number) => Math.floor(Date.now() / 1000) + days * day;
let store: MemoryStore;

beforeEach(() => {
  store = new MemoryStore();
});

const setPolicy = (policy: string) =>
  store.commit([], [{ path: 'datacenter.cfg', text: `token-policy: ${policy}\n` }]);
const create = (fields: Parameters<typeof createToken>[3] = {}) =>
  createToken(store, root, 'ci', fields, root);
const change = (fields: Parameters<typeof changeToken>[3]) => changeToken(store, root, 'ci', fields, root);

test.each([
  ['require-expiry=1', {}, 'requires an expiration date'],
  [`max-lifetime=${day}`, { expire: 0 }, 'requires an expiration date'],
  [`max-lifetime=${day}`, { expire: inDays(3) }, 'exceeds the maximum token lifetime'],
  ['require-privilege-separation=1', { privsep: false }, 'requires privilege separation'],
])('refuses a new token that violates %s', async (policy, fields, reason) => {
  await setPolicy(policy);
  await expect(create(fields)).rejects.toThrow(reason);
  await create({ expire: inDays(1) });
});

test('gives a token without an expiration date the maximum lifetime', async () => {
  await setPolicy(`max-lifetime=${day},default-to-max-lifetime=1`);
  const earliest = inDays(1);
  const { token } = await create();
  expect(token.expire).toBeGreaterThanOrEqual(earliest);
  expect(token.expire).toBeLessThanOrEqual(inDays(1));
});

test('allows changing the comment of a token that predates the policy', async () => {
  await create({ privsep: false });
  await setPolicy('require-expiry=1,require-privilege-separation=1');
  expect((await change({ comment: 'old', expire: 0, privsep: false })).token.comment).toBe('old');
});

test('allows a later expiration date only together with a new secret', async () => {
  await create({ expire: inDays(2) });
  await setPolicy('disallow-expiry-extension=1,allow-extension-on-regenerate=1');
  for (const fields of [{ expire: inDays(3) }, { expire: 0 }, { expire: 0, regenerate: true }])
    await expect(change(fields)).rejects.toThrow('does not allow extending');
  await change({ expire: inDays(1) });
  await change({ expire: inDays(3), regenerate: true });
});

test.each(['max-lifetime=0', 'later-rule=1'])(
  'enforces the other rules of a policy with %s',
  async (member) => {
    await setPolicy(`require-expiry=1,${member}`);
    await expect(create()).rejects.toThrow('requires an expiration date');
    await create({ expire: inDays(1) });
  },
);

import { beforeEach, describe, expect, it } from 'vitest';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { readUserConfig, userCfg } from '../../access-documents.ts';
import { Claims } from './claims.ts';
import { openIdSettings } from './settings.ts';
import { userOfClaims } from './user-of-claims.ts';

let store: MemoryStore;
beforeEach(async () => {
  store = new MemoryStore();
  const text = 'user:ann@sso:1:0::::::\ngroup:staff-sso:ann@sso::\ngroup:admins-sso:ann@sso::\n';
  await store.commit([], [{ path: userCfg, text }]);
});

const login = (claims: Record<string, unknown>, options: Record<string, string> = {}) => {
  const realm = new Map(Object.entries({ 'issuer-url': 'https://sso.example', ...options }));
  const settings = openIdSettings({ realm: 'sso', type: 'openid', options: realm }, undefined);
  return userOfClaims(store, settings, new Claims(claims));
};

describe('userOfClaims', () => {
  const byEmail = { 'username-claim': 'email', autocreate: '1' };

  it.each([false, 'false', 'False', 0, null])(
    'rejects an email address as user name when email_verified is %j',
    async (verified) => {
      const claims = { sub: '1', email: 'boss@example.com', email_verified: verified };
      await expect(login(claims, byEmail)).rejects.toThrow('has not verified this email address');
      expect(readUserConfig(store).users.has('boss@example.com@sso')).toBe(false);
    },
  );

  it.each([true, 'true', undefined])(
    'accepts an email address as user name when email_verified is %j',
    async (verified) => {
      const claims = {
        sub: '1',
        email: 'boss@example.com',
        ...(verified === undefined ? {} : { email_verified: verified }),
      };
      expect(await login(claims, byEmail)).toMatchObject({ user: 'boss@example.com@sso' });
    },
  );

  it.each([
    ['staff', ['staff-sso']],
    [['staff'], ['staff-sso']],
    ['', []],
    [null, []],
  ])("replaces the user's groups when the groups claim is %j", async (groups, expected) => {
    await login({ sub: 'ann', groups }, { 'groups-claim': 'groups', 'groups-overwrite': '1' });
    const memberships = [...readUserConfig(store).groups].filter(([, { users }]) => users.has('ann@sso'));
    expect(memberships.map(([id]) => id)).toEqual(expected);
  });
});

it('maps a Japanese group name, and creates the group only if the realm allows it', async () => {
  const claims = { sub: 'ann', groups: ['営業部', { id: 1 }] };
  const { warnings } = await login(claims, { 'groups-claim': 'groups' });
  expect(warnings[0]).toMatch(/-sso' for '営業部'/);
  await login(claims, { 'groups-claim': 'groups', 'groups-autocreate': '1' });
  const added = [...readUserConfig(store).groups.values()].filter(({ comment }) => comment);
  expect(added).toEqual([{ users: new Set(['ann@sso']), comment: '営業部' }]);
});

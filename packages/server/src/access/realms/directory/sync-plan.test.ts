import { describe, expect, it } from 'vitest';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { editAccess, readUserConfig, userCfg } from '../../access-documents.ts';
import { aclEntries } from '../../acl.ts';
import { firstValueOfDn } from './read.ts';
import { applySync } from './sync-plan.ts';

const text = `user:ann@corp:1:0::::::
user:gone@corp:1:0::::::
token:gone@corp!t1:0:1::
group:staff-corp:gone@corp::
group:other-corp:ann@corp::
acl:1:/:gone@corp,@staff-corp,gone@corp!t1:PVEAuditor:
`;

async function sync(store: MemoryStore, remove: { entries: boolean; acl: boolean }, names = ['other']) {
  const content = {
    url: '',
    users: [{ name: 'ann', dn: 'uid=ann', properties: new Map() }],
    groups: names.map((name) => ({ name, memberDns: ['uid=ann'], memberNames: [] })),
    deletedNames: [],
    warnings: [],
  };
  const options = {
    scope: 'both',
    enableNew: true,
    removeEntries: remove.entries,
    removeAcl: remove.acl,
    removeProperties: false,
    realms: ['corp'],
  } as const;
  const { changes } = await editAccess(store, 'root@pam', (state) =>
    applySync(state, 'corp', content, options),
  );
  const config = readUserConfig(store);
  return {
    actions: changes.map(({ action, id }) => `${action} ${id}`),
    users: [...config.users.keys()].filter((id) => id.endsWith('@corp')),
    rules: aclEntries(config).map(({ ugid }) => ugid),
  };
}

const stored = async () => {
  const store = new MemoryStore();
  await store.commit([], [{ path: userCfg, text }]);
  return store;
};
const everyRule = ['gone@corp', 'staff-corp', 'gone@corp!t1'];

describe('sync of users and groups that were deleted from the directory', () => {
  it('removes the users and groups but keeps their ACL rules', async () => {
    const store = await stored();
    expect(await sync(store, { entries: true, acl: false })).toEqual({
      actions: ['remove gone@corp', 'remove staff-corp'],
      users: ['ann@corp'],
      rules: everyRule,
    });
    // A later sync that also removes ACL rules finds them even though the users and groups are gone.
    const later = await sync(store, { entries: true, acl: true });
    expect(later.actions).toEqual(['remove-acl gone@corp', 'remove-acl staff-corp']);
    expect(later.rules).toEqual([]);
  });

  it('keeps the groups and their ACL rules if the directory returns no group', async () => {
    const { actions, rules } = await sync(await stored(), { entries: true, acl: true }, []);
    expect({ actions, rules }).toEqual({ actions: ['remove gone@corp'], rules: ['staff-corp'] });
  });

  it('removes ACL rules only when requested, with or without the entries', async () => {
    const rules = await sync(await stored(), { entries: false, acl: true });
    expect(rules).toMatchObject({ users: ['ann@corp', 'gone@corp'], rules: [] });
    expect((await sync(await stored(), { entries: true, acl: true })).rules).toEqual([]);
    expect((await sync(await stored(), { entries: false, acl: false })).rules).toEqual(everyRule);
  });
});

describe('groups whose names are not valid IDs', () => {
  const sales = 'group.xb2021c676f8a5b7d01bd';

  it('gives each name its own stable group without permissions', async () => {
    const store = await stored();
    const names = ['営業部', '総務部', 'staff ', '/staff', 'staff 部', sales];
    await sync(store, { entries: false, acl: false }, names);
    const { groups } = readUserConfig(store);
    expect(groups.size).toBe(names.length + 2);
    expect(groups.get(`${sales}-corp`)).toEqual({ users: new Set(['ann@corp']), comment: '営業部' });
    expect(groups.get('staff-corp')?.users.has('ann@corp')).toBe(false);
    const again = await sync(store, { entries: false, acl: false }, names.reverse());
    expect(again).toMatchObject({ actions: [], rules: everyRule });
  });

  it('decodes an escaped DN as UTF-8', () => {
    expect(firstValueOfDn('cn=\\E6\\97\\85\\E9\\A4\\A8\\, 1,dc=corp')).toBe('旅館, 1');
  });
});

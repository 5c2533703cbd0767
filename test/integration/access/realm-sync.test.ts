import { Attribute, Change } from 'ldapts';
import { describe, expect, it } from 'vitest';
import { changeAcl } from '../../../packages/server/src/access/acl.ts';
import { createToken } from '../../../packages/server/src/access/auth/api-token.ts';
import {
  previewSync,
  storedDirectory,
  syncRealm,
} from '../../../packages/server/src/access/realms/directory/sync.ts';
import {
  changeRealm,
  createRealm,
  type RealmValues,
} from '../../../packages/server/src/access/realms/realm-config.ts';
import { changeUser, createGroup, createUser } from '../../../packages/server/src/access/users.ts';
import { groups, limitedDn, slapdSkipReason, userDn, users } from '../../support/access/directory-server.ts';
import {
  addRealm,
  config,
  draftSettings,
  hostileUserIds,
  ldap,
  optionsOf,
  server,
  store,
  sync,
  useDirectory,
} from '../../support/access/realm-testbed.ts';

describe.skipIf(slapdSkipReason !== '')(
  `realm sync${slapdSkipReason ? ` (${slapdSkipReason})` : ''}`,
  { timeout: 60_000 },
  () => {
    useDirectory();

    const attributes = { sync_attributes: 'email=mail,firstname=givenName,lastname=sn' };
    const people = { base_dn: users, group_dn: groups };

    it('imports users and groups using paged searches', async () => {
      await addRealm(ldap({ ...people, ...attributes }));
      const result = await sync();
      expect(result).toMatchObject({ users: 1204 + hostileUserIds.length, groups: 3 });
      expect(config().users.get('ann@corp')).toMatchObject({
        enable: true,
        email: 'ann@ryokan.test',
        firstname: 'Ann',
        lastname: 'Åström',
      });
      expect(config().groups.get('staff-corp')?.users).toEqual(new Set(['ann@corp', 'bob@corp']));
      expect(config().groups.get('everybody-corp')?.users.size).toBe(1200);
      // Names that would be misparsed in user.cfg are skipped, so the file stays valid.
      const realmUserIds = [...config().users.keys()].filter((id) => id.endsWith('@corp'));
      expect(realmUserIds).toHaveLength(1204 + 2);
      expect(realmUserIds).toContain('*@corp');
      expect(config().problems).toEqual([]);
      expect(result.warnings.filter((line) => String(line).includes('skipped'))).toHaveLength(
        hostileUserIds.length - 2,
      );
      expect([...config().groups.values()].map(({ comment }) => comment)).toContain('営業部 第一');
      expect((await sync()).changes).toEqual([]);
    });

    it('previews a sync without changing user.cfg', async () => {
      await addRealm(ldap({ ...people, filter: 'uid=a*' }));
      const before = store.get('user.cfg')?.text;
      const preview = await previewSync(store, storedDirectory(store, 'corp'), optionsOf({}));
      expect(preview.changes).toContainEqual({ kind: 'user', action: 'create', id: 'ann@corp' });
      expect(preview.changes).toContainEqual({
        kind: 'group',
        action: 'create',
        id: 'staff-corp',
        detail: '+1',
      });
      expect(store.get('user.cfg')?.text).toBe(before);
    });

    it("applies the realm's default scope and enable-new options unless overridden", async () => {
      const few = { ...people, filter: '(|(uid=ann)(uid=bob))' };
      await addRealm(ldap({ ...few, 'sync-defaults-options': 'scope=users,enable-new=0' }));
      await sync();
      expect(config().users.get('ann@corp')?.enable).toBe(false);
      expect(config().groups.has('staff-corp')).toBe(false);
      await sync({ scope: 'groups' });
      expect(config().groups.get('staff-corp')?.users).toEqual(new Set(['ann@corp', 'bob@corp']));
    });

    it('removes vanished ACLs, properties and entries only if remove-vanished lists them', async () => {
      await addRealm(ldap({ ...people, ...attributes, filter: '(|(uid=ann)(uid=temp*))' }));
      await server.change(async (client) => {
        const entry = { objectClass: 'inetOrgPerson', cn: 'x', sn: 'x', mail: 'temp@ryokan.test' };
        for (const uid of ['temp1', 'temp2']) await client.add(userDn(uid), { ...entry, uid });
        await client.add(`cn=temps,${groups}`, {
          objectClass: 'groupOfNames',
          cn: 'temps',
          member: userDn('temp1'),
        });
      });
      await sync();
      await createGroup(store, 'x-a-corp', '', 'test');
      await createRealm(store, 'a-corp', 'ldap', ldap(), 'test');
      await createToken(store, 'temp1@corp', 'ci', {}, 'test');
      const grant = { propagate: true, remove: false, roles: ['PVEAuditor'], tokens: [] };
      await changeAcl(
        store,
        { ...grant, path: '/', users: ['temp1@corp'], groups: ['temps-corp'] },
        'root@pam',
      );
      await changeUser(store, 'ann@corp', { comment: 'set by hand' }, 'test');
      await server.change(async (client) => {
        await client.del(userDn('temp1'));
        await client.del(`cn=temps,${groups}`);
        const noMail = new Attribute({ type: 'mail', values: [] });
        await client.modify(userDn('temp2'), new Change({ operation: 'delete', modification: noMail }));
      });

      expect((await sync()).changes).toEqual([{ kind: 'user', action: 'disable', id: 'temp1@corp' }]);
      expect(config().users.get('temp1@corp')).toMatchObject({ enable: false, tokens: { size: 1 } });
      expect(config().acl.get('/')?.users.has('temp1@corp')).toBe(true);
      expect(config().users.has('temp1@corp')).toBe(true);
      await sync({ 'remove-vanished': 'acl' });
      expect(config().acl.get('/')?.users.has('temp1@corp')).not.toBe(true);
      expect(config().acl.get('/')?.groups.has('temps-corp')).not.toBe(true);
      expect(config().users.has('temp1@corp')).toBe(true);
      await sync({ 'remove-vanished': 'properties' });
      expect(config().users.get('temp2@corp')?.email).toBe('');
      expect(config().users.get('ann@corp')?.comment).toBe('');
      await sync({ 'remove-vanished': 'entry' });
      expect(config().users.has('temp1@corp')).toBe(false);
      expect(store.get('priv/token.cfg')?.text ?? '').not.toContain('temp1');
      expect(config().groups.has('temps-corp')).toBe(false);
      // This group belongs to the realm `a-corp`, whose name also ends in `corp`.
      expect(config().groups.has('x-a-corp')).toBe(true);
      await server.change((client) => client.del(userDn('temp2')));
    });

    it('keeps users enabled who exist outside the filter, and keeps the groups if no user is found', async () => {
      await addRealm(ldap({ ...people, filter: '(uid=ann)' }));
      for (const user of ['bob@corp', 'cyd@corp']) await createUser(store, user, {}, 'test');
      expect((await sync()).changes.filter(({ action }) => action === 'disable')).toEqual([]);
      const before = store.get('user.cfg')?.text;
      await changeRealm(store, 'corp', { values: { filter: '(uid=nobody)' }, remove: [] }, 'test');
      await expect(sync()).rejects.toThrow('no user was found');
      expect((await previewSync(store, storedDirectory(store, 'corp'), optionsOf({}))).changes).toEqual([]);
      expect(store.get('user.cfg')?.text).toBe(before);
    });

    it('removes nothing when the directory is empty, returns partial results or is unreachable', async () => {
      await addRealm(ldap({ ...people, filter: '(uid=ann)' }));
      await sync();
      const before = store.get('user.cfg')?.text;
      const attempt = async (values: RealmValues, text: RegExp) => {
        const settings = draftSettings(ldap({ ...people, ...values }));
        const options = optionsOf({ 'remove-vanished': 'acl;entry;properties' });
        await expect(syncRealm(store, settings, options, 'test')).rejects.toThrow(text);
        expect(store.get('user.cfg')?.text).toBe(before);
      };
      await attempt({ filter: '(uid=nobody)' }, /no user was found, so nothing was changed/);
      await attempt({ bind_dn: limitedDn }, /returned only some of the entries/);
      await attempt({ port: 1 }, /refuses connections/);
      await attempt({ filter: '(((' }, /filter is not a valid LDAP filter/);
      await attempt({ group_dn: 'ou=gone,dc=ryokan,dc=test' }, /Check base_dn and group_dn/);
    });
  },
);

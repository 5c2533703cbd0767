import * as methods from '@ryokan/api/methods/access/access.ts';
import { describe, expect, it } from 'vitest';
import { ann, call, grant, root, store, useAccessApi } from './testing/access-testbed.ts';

useAccessApi();

describe('/access/domains', () => {
  it('always lists pam and pve, and preserves unknown settings on update', async () => {
    await store.commit(
      [],
      [
        {
          path: 'domains.cfg',
          text: 'ldap: corp\n\tcomment Company\n\tserver1 ldap.example\n\tbase_dn dc=a\n\tuser_attr uid\n\tnewer 1\n',
        },
      ],
    );
    const realms = () => call('', methods.accessRealms) as Promise<{ realm: string }[]>;
    expect((await realms()).map(({ realm }) => realm)).toEqual(['pam', 'pve', 'corp']);
    await root(methods.accessRealmUpdate, { realm: 'pve', default: 1, comment: 'Ours' });
    expect(await realms()).toContainEqual({ realm: 'pve', type: 'pve', comment: 'Ours', default: 1 });
    await root(methods.accessRealmUpdate, { realm: 'corp', default: 1 });
    expect((await realms()).filter((entry) => 'default' in entry)).toHaveLength(1);
    expect(await root(methods.accessRealm, { realm: 'corp' })).toMatchObject({
      type: 'ldap',
      comment: 'Company',
      server1: 'ldap.example',
      newer: '1',
      default: 1,
    });
    await root(methods.accessRealmUpdate, { realm: 'corp', delete: 'comment,default' });
    expect(await realms()).toContainEqual({ realm: 'corp', type: 'ldap' });
  });

  it('rejects an update with a stale digest', async () => {
    const { digest } = (await root(methods.accessRealm, { realm: 'pve' })) as { digest: string };
    await root(methods.accessRealmUpdate, { realm: 'pve', comment: 'one', digest });
    await expect(root(methods.accessRealmUpdate, { realm: 'pve', comment: 'two', digest })).rejects.toThrow(
      'detected modified configuration',
    );
  });

  const add = (fields: object) => root(methods.accessRealmCreate, { realm: 'corp', type: 'ldap', ...fields });
  const complete = { server1: 'ldap.example', base_dn: 'dc=a', user_attr: 'uid' };

  it('creates, reads, updates and deletes a realm without exposing its secrets', async () => {
    await add({ ...complete, port: 1636, verify: 1, bind_dn: 'cn=a', password: 'hush', order: 1 });
    expect(store.get('domains.cfg')?.text).not.toContain('hush');
    expect(store.get('priv/realm/corp.pw')?.text).toBe('hush');
    const shown = await root(methods.accessRealm, { realm: 'corp' });
    expect(shown).toMatchObject({ type: 'ldap', port: 1636, verify: 1, order: 1 });
    expect(JSON.stringify(shown)).not.toContain('hush');
    // `order` sorts the new realm before pam and pve.
    const realms = (await call('', methods.accessRealms)) as { realm: string }[];
    expect(realms.map(({ realm }) => realm)).toEqual(['corp', 'pam', 'pve']);
    await root(methods.accessRealmUpdate, { realm: 'corp', delete: 'password,port', mode: 'ldaps' });
    expect(store.get('priv/realm/corp.pw')).toBeUndefined();
    expect(await root(methods.accessRealm, { realm: 'corp' })).not.toHaveProperty('port');
    await expect(add(complete)).rejects.toThrow("domain 'corp' already exists");
    await root(methods.accessRealmDelete, { realm: 'corp' });
    await expect(root(methods.accessRealm, { realm: 'corp' })).rejects.toThrow('does not exist');
    await expect(root(methods.accessRealmDelete, { realm: 'pam' })).rejects.toThrow('cannot be removed');
  });

  it.each<[string, object, string]>([
    ['a missing base', { server1: 'ldap.example', user_attr: 'uid' }, 'base_dn'],
    ['a setting of another type', { ...complete, 'issuer-url': 'https://id.example' }, 'issuer-url'],
    ['a hostile server', { ...complete, server1: 'a b' }, 'server1'],
    [
      'options of a sync that are none',
      { ...complete, 'sync-defaults-options': 'scope=all' },
      'sync-defaults-options',
    ],
  ])('rejects %s', async (_, fields, name) => {
    await expect(add(fields)).rejects.toMatchObject({ errors: { [name]: expect.any(String) } });
    expect(store.get('domains.cfg')).toBeUndefined();
  });

  it('requires Realm.Allocate to preview unsaved settings', async () => {
    await add(complete);
    await grant('/access', 'PVEUserAdmin');
    const preview = (fields: object) => ann(methods.accessRealmPreview, { realm: 'corp', ...fields });
    await expect(preview({ type: 'ldap', ...complete })).rejects.toThrow('Realm.Allocate');
    await expect(preview({ server1: '127.0.0.1' })).rejects.toMatchObject({
      errors: { type: expect.any(String) },
    });
  });
});

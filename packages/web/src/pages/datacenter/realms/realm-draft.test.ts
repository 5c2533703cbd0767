import { accessRealmUpdate } from '@ryokan/api/methods/access/access-realms.ts';
import { describe, expect, it } from 'vitest';
import { updateOf } from '../../../forms/core/edit-request.ts';
import { createParams, draftOf, fieldGroups, isComplete, newDraft, type Values } from './realm-draft.ts';

describe('realm draft', () => {
  it('leaves the mode and the verification to the server', () => {
    expect(createParams(newDraft('ldap'))).not.toHaveProperty('mode');
    expect(createParams(newDraft('ldap'))).not.toHaveProperty('verify');
  });

  it('is complete only with a valid name and all required fields', () => {
    const draft = { ...newDraft('ldap'), realm: 'corp' };
    expect(isComplete(draft)).toBe(false);
    const values = { ...draft.values, server1: 'a', base_dn: 'dc=a' };
    expect(isComplete({ ...draft, values })).toBe(true);
    expect(isComplete({ ...draft, values, realm: '1 x' })).toBe(false);
  });

  it('omits empty fields and converts numbers in the create parameters', () => {
    const values = { server1: ' a ', port: '636', bind_dn: '', verify: false, password: ' x ' };
    expect(createParams({ realm: 'corp', type: 'ldap', values })).toEqual({
      realm: 'corp',
      type: 'ldap',
      server1: 'a',
      port: 636,
      verify: false,
      password: ' x ',
    });
  });

  it('sends changed fields and deletes cleared fields on update', () => {
    const shown = {
      type: 'ldap',
      digest: 'd',
      comment: 'old',
      server1: 'a',
      base_dn: 'b',
      user_attr: 'c',
      verify: 1,
      port: 1,
    };
    const before = draftOf('corp', shown as Parameters<typeof draftOf>[1]);
    const changes = (values: Values) =>
      updateOf(accessRealmUpdate, { ...before.values, digest: 'd' }, {}, values);
    const after = {
      ...before,
      values: { ...before.values, comment: 'new', port: '', verify: false, password: 'p' },
    };
    expect(changes(after.values)).toEqual({
      digest: 'd',
      comment: 'new',
      verify: false,
      password: 'p',
      delete: 'port',
    });
    expect(changes(before.values)).toEqual({ digest: 'd' });
  });

  it('offers only the fields that the realm type supports', () => {
    expect(fieldGroups('ldap').flatMap((group) => group.fields)).not.toContain('domain');
    expect(fieldGroups('pam').flatMap((group) => group.fields)).toEqual([
      'comment',
      'default',
      'order',
      'tfa',
    ]);
  });
});

it('does not submit input that belongs to the type that was selected before', () => {
  const values = { ...newDraft('openid').values, 'client-id': 'ryokan', password: 'for LDAP', mode: 'ldaps' };
  expect(createParams({ realm: 'sso', type: 'openid', values })).toEqual({
    realm: 'sso',
    type: 'openid',
    'client-id': 'ryokan',
    'query-userinfo': true,
  });
});

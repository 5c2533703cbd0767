import { userCreate, userDelete } from '@ryokan/api/methods/access/access.ts';
import { sshKeyAdd, sshKeyList, sshKeyRemove } from '@ryokan/api/methods/access/ssh-keys.ts';
import { expect, it } from 'vitest';
import { sshKeysCfg } from '../../../access/access-documents.ts';
import { savedSshKeys } from '../../../access/ssh-keys.ts';
import { withoutSecrets } from '../../audit-trail.ts';
import { ann, grant, root, store, useAccessApi } from './testing/access-testbed.ts';

useAccessApi();

const data = 'AAAAC3NzaC1lZDI1NTE5AAAAIA2MP6019eaMnzSHmIvKqb5UzSsreMzO1WXeplmPfD6w';
/** The output of `ssh-keygen -l`. */
const fingerprint = 'SHA256:AwVVElqNQt4b3k/y+kDe9ITrQRCg5hKCRRF3neimAwU';
const key = `ssh-ed25519 ${data} laptop`;
const privateKey = '-----BEGIN OPENSSH PRIVATE KEY-----\nc2VjcmV0';
const userid = 'ann@pve';
const add = (text: string, user = userid) => ann(sshKeyAdd, { userid: user, 'ssh-public-keys': text });

it('saves a key once, whichever format it is pasted in, and removes it', async () => {
  await add(`# mine\r\nssh-ed25519 ${data}\r\n`);
  await add(
    `\uFEFF---- BEGIN SSH2 PUBLIC KEY ---- \r\n Comment: "laptop"\r\n ${data}\r\n ---- END SSH2 PUBLIC KEY ----`,
  );
  expect(await ann(sshKeyList, { userid })).toEqual([
    { fingerprint, type: 'ssh-ed25519', comment: 'laptop', key },
  ]);
  expect(savedSshKeys(store, 'ann@pve!ci')).toEqual([key]);
  await ann(sshKeyRemove, { userid, fingerprint });
  expect(await ann(sshKeyList, { userid })).toEqual([]);
});

it.each([
  ['a private key', privateKey],
  ['a truncated key', `ssh-ed25519 ${data.slice(0, -4)}`],
  ['only a comment', '# key'],
  ['too much text', key + 'x'.repeat(20_000)],
])('rejects %s', async (_name, text) => {
  await expect(add(text)).rejects.toMatchObject({ code: 'parameter' });
});

it('keeps a private key out of the audit log', () => {
  for (const text of [privateKey, encodeURIComponent(privateKey)])
    expect(
      JSON.stringify(withoutSecrets(sshKeyAdd, { 'ssh-public-keys': text }, Buffer.alloc(32))),
    ).not.toContain('c2VjcmV0');
});

it('does not let a user administrator add a key for a more privileged user', async () => {
  await grant('/access', 'PVEUserAdmin');
  await expect(add(key, 'root@pam')).rejects.toMatchObject({ code: 'forbidden' });
});

it('removes keys with their user, and passes no leftover key to a new user', async () => {
  await add(key);
  await root(userDelete, { userid });
  expect(savedSshKeys(store, userid)).toEqual([]);
  await store.commit([], [{ path: sshKeysCfg, text: `${userid} ${key}\n` }]);
  await root(userCreate, { userid });
  expect(savedSshKeys(store, userid)).toEqual([]);
});

/** @module-tag safety */
import { expect, test } from 'vitest';
import { storeWith } from '../../../config-store/catalog/testing/samples.fixture.ts';
import { planJoin } from '../join-plan.ts';
import { reviewJoin } from './review.ts';
import { addedDocuments, ownDocuments, sharedDocuments } from './rules.ts';

async function joined(own: Record<string, string>, cluster: Record<string, string>) {
  const parts = {
    node: 'pve2',
    own: await storeWith(own),
    cluster: await storeWith(cluster),
    isRunning: () => false,
  };
  const { renames, notes, conflicts } = planJoin(parts);
  const writes = [
    ...ownDocuments(parts, renames).flat(),
    ...addedDocuments(parts, renames),
    ...sharedDocuments(parts, renames),
  ];
  return {
    ...reviewJoin(parts, renames),
    notes: notes.join('\n'),
    conflicts: conflicts.join('\n'),
    written: Object.fromEntries(writes.map(({ path, text }) => [path, text])),
  };
}

test('brings the report of a paired site before the pairing, for which a member would write its own', async () => {
  const { written } = await joined({ 'priv/site-partners/dr.json': '{}', 'site-reports/dr.json': '{}' }, {});
  expect(Object.keys(written).slice(0, 2)).toEqual(['site-reports/dr.json', 'priv/site-partners/dr.json']);
});

const withRealm = {
  'domains.cfg': 'pve: pve\n\ttfa type=oath\n\nldap: corp\n\tbase_dn dc=a\n\tdefault 1\n',
  'priv/realm/corp.pw': 'secret',
  'jobs.cfg': 'realm-sync: sync\n\trealm corp\n\tschedule daily\n',
  'user.cfg': 'user:ann@corp:1:0:::::\ngroup:ops:ann@corp::\nacl:1:/nodes/pve2:ann@corp:Administrator:\n',
};

test('brings a realm with exactly its own secrets, and changes no login option of the cluster', async () => {
  const { written } = await joined(withRealm, { 'priv/realm/corp.key': 'left over' });
  expect(written).toMatchObject({
    'domains.cfg': 'ldap: corp\n\tbase_dn dc=a\n',
    'priv/realm/corp.pw': 'secret',
    'priv/realm/corp.key': null,
    'jobs.cfg': withRealm['jobs.cfg'],
  });
});

test("gives the cluster's realm of the same name no password, sync job or permission", async () => {
  const { written, replace, notes } = await joined(withRealm, {
    'domains.cfg': 'ldap: corp\n\tbase_dn dc=b\n',
  });
  expect(JSON.stringify(written)).not.toContain('corp');
  expect(replace).toEqual(['priv/realm/corp.pw']);
  expect(notes).toContain('uses another directory');
});

test('overwrites neither the recovery key nor a file or folder of the cluster', async () => {
  const own = { a: '2', b: '2', 'c/d': '2', 'recovery-key.json': '2' };
  const { written, replace } = await joined(own, { a: '1', 'b/c': '1', c: '1', 'recovery-key.json': '1' });
  expect(replace).toEqual(Object.keys(own));
  expect(Object.values(written)).not.toContain('2');
});

test('asks before the recovery key of the cluster replaces the one that the user has stored', async () => {
  const own = { 'recovery-key.json': '2' };
  expect((await joined(own, { 'recovery-key.json': '1' })).conflicts).toContain('recovery key');
  expect((await joined(own, {})).conflicts).toBe('');
});

test('moves a damaged backup state to the new VMID of its guest', async () => {
  const { written } = await joined(
    { 'vmlist/100': 'qemu pve2\n', 'backup-state/100.json': '{' },
    { 'vmlist/100': 'qemu pve1\n' },
  );
  expect(written['backup-state/101.json']).toBe('{');
});

test('points a set-aside record at the new name of its storage', async () => {
  const { written } = await joined(
    { 'storage.cfg': 'dir: data\n\tpath /a\n', 'set-aside/1.json': '{"storage":"data","name":"disk"}' },
    { 'storage.cfg': 'dir: data\n\tpath /b\n' },
  );
  expect(Object.values(written)).toContain('{"storage":"data-pve2","name":"disk"}\n');
});

test('reports permissions that will also cover guests of the cluster', async () => {
  const { notes } = await joined(
    { 'user.cfg': 'user:bob@pve:1:0:::::\npool:web::::\nacl:1:/pool/web:bob@pve:PVEVMAdmin:\n' },
    { 'user.cfg': 'pool:web::100::\n' },
  );
  expect(notes).toContain("on '/pool/web' will also cover");
});

test('brings the SSH keys of new users, but adds none to a cluster user of the same name', async () => {
  const { written } = await joined(
    {
      'user.cfg': 'user:ann@pve:1:0:::::\nuser:bob@pve:1:0:::::\n',
      'priv/ssh-keys.cfg': 'ann@pve a\nbob@pve b\n',
    },
    { 'user.cfg': 'user:bob@pve:1:0:::::\n' },
  );
  expect(written['priv/ssh-keys.cfg']).toBe('ann@pve a\n');
});

test('keeps the SSH keys that root has saved on either side', async () => {
  const { written } = await joined(
    { 'priv/ssh-keys.cfg': 'root@pam a\nroot@pam b\n' },
    { 'priv/ssh-keys.cfg': 'root@pam b\n' },
  );
  expect(written['priv/ssh-keys.cfg']).toBe('root@pam b\nroot@pam a\n');
});

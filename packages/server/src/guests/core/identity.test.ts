/** Tests when a guest gets, keeps and changes its uid. */
import { expect, test } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { newConfigFile } from './config/config-file.ts';
import { registerGuest } from './guest-store.ts';
import { identityOf, isSameGuest, withNewIdentity, withRestoredIdentity, withUid } from './identity.ts';
import { rolledBack } from './snapshots/section.ts';

const saved = { meta: 'creation-qemu=7.2.0,ctime=1,rtime=2,uid=saved' };

test('a clone gets a new uid, and an older guest gets one without changing its fingerprint', () => {
  expect(withNewIdentity(saved).meta).toMatch(
    /^creation-qemu=7.2.0,ctime=\d{10},rtime=\d{13},uid=[a-z2-7]{20}$/,
  );
  const older = { hostname: 'web' };
  expect(identityOf(withUid(older))).toEqual({
    ...identityOf(older),
    uid: expect.any(String),
    rtime: expect.any(Number),
  });
  expect(withUid(saved)).toEqual(saved);
});

test("a restore takes the backup's uid unless another guest has it", async () => {
  const store = new MemoryStore();
  const restoredUid = (current = {}) => identityOf(withRestoredIdentity(store, current, saved)).uid;
  expect([restoredUid(), restoredUid({ meta: 'uid=own' })]).toEqual(['saved', 'saved']);
  await registerGuest(store, 'qemu', 'pve1', 100, `meta: ${saved.meta}\n`, 'test');
  expect(restoredUid()).toMatch(/^[a-z2-7]{20}$/);
  expect(restoredUid({ meta: 'uid=own' })).toMatch(/^[a-z2-7]{20}$/);
  expect(restoredUid(saved)).toBe('saved');
});

test('restoring a backup without a uid keeps the present uid only if the fingerprints match', () => {
  const current = { hostname: 'web', meta: 'uid=own' };
  const restoredUid = (hostname: string) =>
    identityOf(withRestoredIdentity(new MemoryStore(), current, { hostname })).uid;
  expect(restoredUid('web')).toBe('own');
  expect(restoredUid('mail')).toMatch(/^[a-z2-7]{20}$/);
});

test.each(['uid=own', 'ctime=1,uid=own', 'ctime=5,uid=own'])(
  'a guest with %j that keeps its uid does not adopt the backups of the guest that it is restored from',
  (meta) => {
    const earlier = { hostname: 'mail', meta: 'ctime=1' };
    const restored = identityOf(
      withRestoredIdentity(new MemoryStore(), { hostname: 'web', meta }, earlier, true),
    );
    expect(restored.uid).toBe('own');
    expect(isSameGuest(restored, identityOf(earlier))).toBe(false);
  },
);

test('a rollback to a snapshot without a uid keeps the uid', () => {
  const file = { ...newConfigFile(saved), snapshots: { old: { meta: 'creation-qemu=7.2.0,ctime=1' } } };
  expect(rolledBack(file, 'old', '').properties.meta).toBe(saved.meta);
});

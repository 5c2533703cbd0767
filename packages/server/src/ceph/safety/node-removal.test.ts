/** @module-tag safety */
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, it } from 'vitest';
import { membersPath } from '../../cluster/members-document.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { update } from '../../config-store/store.ts';
import { cephDocuments } from '../config/documents.ts';
import { fakePrograms } from '../testing/fake-programs.fixture.ts';
import { removalObjection } from './node-removal.ts';

it.each([
  ['mon_host = 192.0.2.1', 'mgr.b'],
  ['mon_host = 192.0.2.1', 'mds.b'],
  ['', 'mon.b'],
])('with "%s" in ceph.conf, keeps another node that has only %s', async (monitors, daemon) => {
  fakePrograms({ ceph: { 'mon metadata': [], 'osd tree': { nodes: [] } } });
  const store = new MemoryStore();
  await update(store, cephDocuments.conf, () => `[global]\nfsid = one\n${monitors}\n[${daemon}]\nhost = b\n`);
  await update(store, cephDocuments.adminKeyring, () => 'key');
  const nodes = { a: { id: 1 }, b: { id: 2 }, c: { id: 3 } };
  await update(store, membersPath, () => JSON.stringify({ name: 'lab', nodes }));
  const services = partial<Parameters<typeof removalObjection>[0]>({ store, settings: { node: 'a' } });
  expect(String(await removalObjection(services, 'b'))).toContain(`Ceph daemons: ${daemon}.`);
  expect(await removalObjection(services, 'c')).toBeUndefined();
});

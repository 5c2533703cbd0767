import { expect, test } from 'vitest';
import { forgetMembers } from '../../cluster/member-changes.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { removeWithGuests } from './departed-guests.ts';

test.each([
  ['left', false],
  ['removed', true],
])('node that has %s: keeps the settings of its guests: %s', async (leaving, isKept) => {
  const store = new MemoryStore();
  const documents = {
    'cluster.json': JSON.stringify({ version: 1, nodes: { pve1: {}, pve2: { leaving } } }),
    'vmlist/100': 'qemu pve2\n',
    'vmlist/200': 'lxc pve1\n',
    'ha/resources.cfg': 'vm: 100\n\nct: 200\n',
    'ha/rules.cfg': 'node-affinity: web\n\tresources vm:100,ct:200\n\tnodes pve1\n',
    'user.cfg': 'user:ann@pve:1:0:::::\npool:web::100,200::\nacl:1:/vms/100:ann@pve:PVEVMAdmin:\n',
  };
  await store.commit(
    [],
    Object.entries(documents).map(([path, text]) => ({ path, text })),
  );
  await removeWithGuests(store, 'pve2', () => forgetMembers(store, ['pve2']));
  for (const path of ['ha/resources.cfg', 'ha/rules.cfg', 'user.cfg']) {
    expect(store.get(path)?.text.includes('100'), path).toBe(isKept);
    expect(store.get(path)?.text).toContain('200');
  }
});

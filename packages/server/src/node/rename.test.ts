import { expect, test } from 'vitest';
import { MemoryStore } from '../config-store/memory-store.ts';
import { dataPaths } from '../host/paths.ts';
import { backendId } from '../storage/core/config/storage-config.ts';
import { renameWrites } from './rename.ts';

const documentsOf = (node: string) => {
  const backend = backendId({ storage: 'pve', type: 'dir', properties: { path: '/srv/pve' } }, node);
  return {
    [`nodes/${node}/lxc/100.conf`]: 'hostname: pve\n',
    [`nodes/${node}/set-aside/a.json`]: JSON.stringify({ storage: 'pve', backend }),
    [`failed-verifications/${backend}`]: '{}',
    [`jobs-state/vzdump-pve/${node}`]: '1',
    'nodes/pve-2/config': 'description: pve\n',
    'vmlist/100': `lxc ${node}\n`,
    'port-forwards/100.json': JSON.stringify({
      forwards: [{ node, proto: 'tcp', port: 2222, guestPort: 22 }],
    }),
    'storage.cfg': `dir: pve\n\tpath /srv/pve\n\tnodes pve2,${node},my-pve\n`,
    'jobs.cfg': `vzdump: pve\n\tnode ${node}\n\tstorage pve\n`,
    'user.cfg': `acl:1:/nodes/${node}:a@pve:PVEAuditor:\n`,
    'ha/rules.cfg': `node-affinity: pve\n\tnodes ${node}:2,pve2\n`,
    'ha/manager_status': JSON.stringify({
      node_status: { [node]: 'online' },
      service_status: { 'ct:100': { node } },
    }),
    'mapping/usb.cfg': `pve\n\tmap id=1234:5678,node=${node}\n`,
  };
};

test('renames every reference to the node and nothing else, also when repeated', async () => {
  const store = new MemoryStore();
  await store.commit(
    [],
    Object.entries(documentsOf('pve')).map(([path, text]) => ({ path, text })),
  );
  const writes = () => renameWrites(store, dataPaths('/nonexistent'), 'pve', 'pve-new');
  await store.commit([], writes());
  expect(Object.fromEntries(store.list('').map(({ path, text }) => [path, text]))).toEqual(
    documentsOf('pve-new'),
  );
  expect(writes()).toEqual([]);
});

/**
 * Tests a failed link, new addresses, moving votes, a rename and the cluster shutdown. The tests share one lab of four
 * nodes, and each continues from the state that the previous one has left.
 *
 * @module-tag safety
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { LabCluster, type LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import { Machine } from '@ryokan/admin/lab/lab-machine.ts';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import {
  membersText,
  readMembers,
  requireMembers,
} from '../../packages/server/src/cluster/members-document.ts';
import { withVotesMoved } from '../../packages/server/src/cluster/votes/order.ts';
import { encode } from '../../packages/server/src/config-store/etcd/wire.ts';
import { openSqliteStore } from '../../packages/server/src/config-store/sqlite/store.ts';
import { installedPath } from '../../packages/server/src/host/install-layout.ts';
import { clusterFiles, dataPaths } from '../../packages/server/src/host/paths.ts';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { newLabFolder } from '../support/cluster/lab-folder.ts';
import { projectRoot } from '../support/node/node.ts';

const folder = newLabFolder();
const lab = (...words: string[]) =>
  run(join(projectRoot, 'ryokan'), ['lab', ...words, '--data', folder], { timeout: 300_000 });
const eventually = <T>(check: () => T | Promise<T>) => vi.waitFor(check, { timeout: 90_000, interval: 1500 });
const machineOf = ({ name }: { readonly name: string }) => new Machine(name, folder);
const cli = (node: LabNode, line: string) => node.cli(line.split(' '));
const get = async (node: LabNode, path: string) =>
  JSON.parse(await cli(node, `pvesh get ${path} --output-format json`));
const manage = (node: LabNode, ...words: string[]) =>
  node.ownNetwork.run(installedPath('ryokan'), [...words, '--data', node.data], 120_000);
const change = (node: LabNode) =>
  eventually(() => cli(node, `pvesh set /cluster/options --description ${performance.now()}`));
const waitForVoters = (names: string) =>
  eventually(async () => {
    const rows: { name: string; started: number }[] = await get(third, '/cluster/config/voters');
    expect(
      rows
        .map(({ name, started }) => (started ? name : '?'))
        .sort()
        .join(' '),
    ).toBe(names);
  });

let nodes: readonly LabNode[];
let first: LabNode;
let third: LabNode;
let fourth: LabNode;

beforeAll(async () => {
  await lab('up', '--nodes', '4');
  nodes = new LabCluster(folder).nodes;
  [first, , third, fourth] = nodes as [LabNode, LabNode, LabNode, LabNode];
  await waitForVoters('pve1 pve2 pve3');
});
afterAll(() => lab('down'));

test('a node hands its vote to a spare node before it reboots', async () => {
  await cli(first, 'pvenode leave-ha reboot');
  await waitForVoters('pve2 pve3 pve4');
  await cli(first, 'pvenode leave-ha none');
  await change(first);
});

test('etcd replaces a dead voter, which returns as a member without a vote', async () => {
  await fourth.cutPower();
  await change(third);
  // Record the decision that the nodes would make after five minutes.
  const paths = dataPaths(third.data);
  const store = openSqliteStore(paths.configDb);
  const members = requireMembers(readMembers(store));
  await store.close();
  const text = membersText({ ...withVotesMoved(members, ['pve4'], ['pve1']), version: members.version + 1 });
  const { ca, cert, key } = clusterFiles(paths);
  const body = JSON.stringify({ key: encode('/ryokan/doc/cluster.json'), value: encode(text) });
  const tls = ['--cacert', ca, '--cert', cert, '--key', key];
  await machineOf(third).run('curl', [
    '-fsS',
    '--noproxy',
    '*',
    ...tls,
    '-d',
    body,
    'https://10.99.0.3:2379/v3/kv/put',
  ]);
  await waitForVoters('pve1 pve2 pve3');
  await fourth.start();
  await change(fourth);
  await eventually(() => expect(existsSync(join(fourth.data, 'etcd'))).toBe(false));
});

test('regains the quorum after all addresses have changed at once', async () => {
  const pairs = nodes.map((_node, index) => `10.99.0.${index + 1}=10.99.7.${index + 1}`).join();
  for (const [index, node] of nodes.entries())
    await machineOf(node).ipBatch([
      `address del 10.99.0.${index + 1}/24 dev vmbr0`,
      `address add 10.99.7.${index + 1}/24 dev vmbr0`,
    ]);
  for (const node of nodes) await cli(node, `pvecm renumber ${pairs}`);
  for (const node of nodes) await change(node);
  await eventually(() =>
    expect(nodes.some(({ data }) => existsSync(join(data, 'renumbering.json')))).toBe(false),
  );
  await eventually(() => get(fourth, '/nodes/pve1/version'));
});

test('replicates and migrates over the second link, and reports the first', async () => {
  for (const [node, address] of [
    [first, '10.99.1.1'],
    [fourth, '10.99.1.4'],
  ] as const) {
    await machineOf(node).ipBatch([`address add ${address}/24 dev eno1`, 'link set eno1 up']);
    await eventually(() => cli(node, `pvecm links --link1 ${address}`));
  }
  await change(first);
  await cli(first, 'qm create 100 --memory 32 --virtio0 local:0.01 --freeze 1');
  await cli(first, 'qm start 100');
  // The other nodes have only the first link, so it fails only between these two.
  await machineOf(first).ip(
    'neighbor',
    'replace',
    '10.99.7.4',
    'lladdr',
    '02:00:00:00:99:99',
    'dev',
    'vmbr0',
  );
  try {
    await eventually(async () =>
      expect(JSON.stringify(await get(first, '/nodes/pve1/health'))).toContain('cluster-link0-down'),
    );
    await cli(first, 'pvesr create-local-job 100-0 pve4');
    await eventually(async () =>
      expect((await get(first, '/nodes/pve1/replication/100-0/status')).last_sync).toBeGreaterThan(0),
    );
    await cli(first, 'qm migrate 100 pve4 --online 1 --with-local-disks 1');
  } finally {
    await machineOf(first).ip('neighbor', 'del', '10.99.7.4', 'dev', 'vmbr0');
  }
});

test('recovers no guests from a node whose firewall drops all requests', async () => {
  const nft = (script: string) => machineOf(fourth).run('nft', [script]);
  await nft(
    'add table ip quiet; add chain ip quiet input { type filter hook input priority 0; policy drop; }',
  );
  try {
    await expect(cli(third, 'pvecm recover-guests pve4 --powered-off 1')).rejects.toThrow(
      'a machine is running',
    );
  } finally {
    await nft('delete table ip quiet');
  }
});

test('a renamed node rejoins with its guests, but does not replace a running member', async () => {
  const rename = async (name: string) => {
    await manage(fourth, 'down');
    await manage(fourth, 'rename-node', name);
    await manage(fourth, 'up', '--detach');
  };
  await change(fourth);
  await cli(fourth, 'qm stop 100');
  await cli(fourth, 'pvecm leave');
  await rename('pve2');
  const link = ['--link0', '10.99.7.4'];
  await expect(fourth.join(third, ...link, '--force', '1')).rejects.toThrow('is still running');
  await rename('attic');
  await fourth.join(third, ...link);
  await cli(fourth, 'qm start 100');
  expect(await get(third, '/nodes/attic/qemu')).toMatchObject([{ vmid: 100, status: 'running' }]);
});

test('a cluster shutdown overrides the longer timeout of a guest', async () => {
  await cli(third, 'qm create 101 --memory 32 --startup order=1,down=600');
  await cli(third, 'qm start 101');
  await manage(third, 'cluster', 'shutdown', '--timeout', '4');
  expect(await cli(third, 'qm status 101')).toContain('stopped');
});

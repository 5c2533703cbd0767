/**
 * Tests membership events: certificate renewal, address change, failure of one of two networks, booting
 * without quorum, removal while powered off, and rejoining. The cluster must keep working, and each node must
 * end up as a full member.
 *
 * @module-tag safety
 */
import { cpSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { LabCluster, type LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import { Machine } from '@ryokan/admin/lab/lab-machine.ts';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { newLabFolder } from '../support/cluster/lab-folder.ts';
import { logIn } from '../support/node/api-session.ts';
import { projectRoot } from '../support/node/node.ts';
import { sleep } from '../support/node/wait.ts';

const folder = newLabFolder();
const lab = (...words: string[]) =>
  run(join(projectRoot, 'ryokan'), ['lab', ...words, '--data', folder], { timeout: 300_000 });
const waitOptions = { timeout: 60_000, interval: 250 };
const all = ['pve1', 'pve2', 'pve3', 'pve4'];
/** A four-node cluster has three voters. */
const voting = all.slice(0, 3);

let nodes: readonly LabNode[];
let first: LabNode;
let second: LabNode;
let third: LabNode;
let fourth: LabNode;
const machineOf = ({ name }: { readonly name: string }) => new Machine(name, folder);
const network = machineOf({ name: 'switch' });

beforeAll(async () => {
  await lab('up', '--nodes', '4');
  nodes = new LabCluster(folder).nodes;
  [first, second, third, fourth] = nodes as [LabNode, LabNode, LabNode, LabNode];
  await waitForVoters();
});
afterAll(() => lab('down'));

const get = async <T>(node: LabNode, path: string) =>
  JSON.parse(await node.cli(['pvesh', 'get', path, '--output-format', 'json'])) as T;

/** Waits until exactly these nodes are voters. */
const waitForVoters = (names = voting) =>
  vi.waitFor(async () => {
    const rows = await get<{ name: string; started: number }[]>(first, '/cluster/config/voters');
    expect(rows.flatMap(({ name, started }) => (started === 1 ? name : [])).sort()).toEqual(names);
  }, waitOptions);

let count = 0;
/**
 * Checks that a change made on each node reaches all others, and that each node can forward calls to the
 * others.
 */
async function expectClusterHealthy(members: readonly LabNode[] = nodes): Promise<void> {
  for (const node of members) {
    const value = `change ${++count} on ${node.name}`;
    await vi.waitFor(
      () => node.cli(['pvesh', 'set', '/cluster/options', '--description', value]),
      waitOptions,
    );
    for (const other of members) {
      const shown = async () => (await get<{ description: string }>(other, '/cluster/options')).description;
      await vi.waitFor(async () => expect((await shown()).trim()).toBe(value), waitOptions);
      await vi.waitFor(() => get(node, `/nodes/${other.name}/status`), waitOptions);
    }
  }
}

test('keeps working after a node renews its certificates', async () => {
  const file = join(second.data, 'pki/cluster/node.pem');
  const before = readFileSync(file, 'utf8');
  await second.cli(['pvecm', 'updatecerts', '--force']);
  expect(readFileSync(file, 'utf8')).not.toBe(before);
  await expectClusterHealthy();
});

test("propagates a node's new address to the other nodes", async () => {
  const machine = machineOf(third);
  await machine.ip('address', 'del', '10.99.0.3/24', 'dev', 'vmbr0');
  await machine.ip('address', 'add', '10.99.0.33/24', 'dev', 'vmbr0');
  const address = async () =>
    (await get<{ name: string; ip: string; online: number }[]>(first, '/cluster/status')).find(
      ({ name }) => name === 'pve3',
    );
  await vi.waitFor(async () => expect(await address()).toMatchObject({ ip: '10.99.0.33', online: 1 }), {
    ...waitOptions,
    timeout: 120_000,
  });
  await waitForVoters();
  await expectClusterHealthy();
});

test('tolerates the failure of either network when there are two', async () => {
  await network.ip('link', 'add', 'switch1', 'type', 'bridge');
  await network.ip('link', 'set', 'switch1', 'up');
  for (const [index, node] of nodes.entries()) {
    const machine = machineOf(node);
    const peer = ['peer', 'name', 'eth1', 'netns', String(machine.process?.pid)];
    await network.ip('link', 'add', `${node.name}b`, 'type', 'veth', ...peer);
    await network.ip('link', 'set', `${node.name}b`, 'master', 'switch1', 'up');
    await machine.ip('address', 'add', `10.99.1.${index + 1}/24`, 'dev', 'eth1');
    await machine.ip('link', 'set', 'eth1', 'up');
  }
  for (const [index, node] of nodes.entries())
    await node.cli(['pvecm', 'links', '--link1', `10.99.1.${index + 1}`]);
  await waitForVoters();
  await expectClusterHealthy();
  for (const cable of ['pve2', 'pve2b']) {
    await network.ip('link', 'set', cable, 'down');
    await expectClusterHealthy();
    await network.ip('link', 'set', cable, 'up');
  }
  for (const node of nodes) await node.cli(['pvecm', 'links', '--delete', 'link1']);
  await waitForVoters();
});

test('a removed node is rejected even by a member that was powered off during the removal', async () => {
  const copy = join(folder, 'stolen');
  cpSync(join(fourth.data, 'pki'), copy, { recursive: true });
  expect(await probeEtcd(copy, second)).toContain('let in');
  await second.cutPower();
  await expectUnreachable(second);
  await first.cli(['pvecm', 'delnode', 'pve4']);
  const attempts = probeEtcd(copy, second, 25);
  await second.start();
  await waitForVoters();
  expect(await attempts).not.toContain('let in');
  // The node becomes a voter again right away, using the current set of trusted certificates.
  await vi.waitFor(async () => expect(await probeEtcd(copy, second)).toContain('refused'), {
    ...waitOptions,
    timeout: 15_000,
  });
  await fourth.cutPower();
  rmSync(fourth.data, { recursive: true });
});

/**
 * Checks that calls to a powered-off node fail quickly with status 595, as clients expect, both before and
 * after the other nodes notice the outage.
 */
async function expectUnreachable({ name }: LabNode): Promise<void> {
  const admin = await logIn(first.url ?? '', 'admin@pve', new LabCluster(folder).password ?? '');
  for (const limit of [7000, 7000, 3000]) {
    const begin = performance.now();
    expect(await admin.request('GET', `/nodes/${name}/status`)).toMatchObject({ status: 595 });
    expect(performance.now() - begin).toBeLessThan(limit);
  }
  admin.close();
}

/**
 * Probes etcd on `node` with the certificates in `pki`, repeating for `seconds`. Returns the outcome of each
 * attempt.
 */
async function probeEtcd(pki: string, node: LabNode, seconds = 0): Promise<string[]> {
  const file = (name: string) => join(pki, 'cluster', name);
  const args = ['s_client', '-connect', `10.99.0.${node.name.slice(3)}:2379`, '-ign_eof'];
  const identity = ['-cert', file('node.pem'), '-key', file('node.key')];
  const outcomes: string[] = [];
  const end = Date.now() + seconds * 1000;
  do {
    const text = await machineOf(first)
      .run('timeout', [
        '2',
        'sh',
        '-c',
        'printf "GET /health HTTP/1.0\\r\\n\\r\\n" | "$@" 2>&1; true',
        'sh',
        'openssl',
        ...args,
        ...identity,
      ])
      .catch(String);
    outcomes.push(text.includes('"health"') ? 'let in' : text.includes('alert') ? 'refused' : 'no answer');
    await sleep(100);
  } while (Date.now() < end);
  return outcomes;
}

test('a node removed while powered off reports its removal and can rejoin with its guests', async () => {
  await third.cli(['qm', 'create', '300', '--memory', '32']);
  await third.cutPower();
  await first.cli(['pvecm', 'delnode', 'pve3']);
  await third.start();
  const standing = () => get<{ state: string }>(third, '/cluster/config/standing');
  await vi.waitFor(async () => expect((await standing()).state).toBe('removed'), waitOptions);
  await expect(third.cli(['qm', 'set', '300', '--memory', '64'])).rejects.toThrow('was removed');
  await third.join(first);
  await waitForVoters();
  expect(await get(first, '/nodes/pve3/qemu')).toMatchObject([{ vmid: 300 }]);
  await expectClusterHealthy([first, second, third]);
});

test('a reinstalled node can reuse its old name with --force', async () => {
  await third.cutPower();
  rmSync(third.data, { recursive: true });
  await third.start();
  await expect(third.join(first)).rejects.toThrow("already has a node named 'pve3'");
  await third.join(first, '--force', '1');
  await waitForVoters();
  await expectClusterHealthy([first, second, third]);
});

test('a node booting without quorum starts local guests and defers those on shared storage', async () => {
  const shared = join(folder, 'shared');
  await first.cli([
    'pvesm',
    'add',
    'dir',
    'common',
    '--path',
    shared,
    '--shared',
    '1',
    '--content',
    'images',
  ]);
  await first.cli(['qm', 'create', '100', '--memory', '32', '--onboot', '1', '--scsi0', 'local:0.01']);
  await first.cli(['qm', 'create', '101', '--memory', '32', '--onboot', '1', '--scsi0', 'common:0.01']);
  const state = async (vmid: number) =>
    (await get<{ status: string }>(first, `/nodes/pve1/qemu/${vmid}/status/current`)).status;
  for (const node of [first, second, third]) await node.cutPower();
  await first.start();
  const begin = performance.now();
  await vi.waitFor(async () => expect(await state(100)).toBe('running'), {
    ...waitOptions,
    timeout: 120_000,
  });
  expect(performance.now() - begin).toBeGreaterThan(40_000);
  await sleep(3000);
  expect(await state(101)).toBe('stopped');
  await expect(first.cli(['qm', 'start', '101'])).rejects.toThrow("storage 'common' is shared");
  await second.start();
  await vi.waitFor(async () => expect(await state(101)).toBe('running'), waitOptions);
});

test('recovers the guests of a powered-off node on another node, except those with local disks', async () => {
  await third.start();
  const recover = ['pvecm', 'recover-guests', 'pve1', '--start', '1', '--powered-off'];
  await expect(second.cli([...recover, '1'])).rejects.toThrow('responds, so it is not powered off');
  await first.cutPower();
  await expectClusterHealthy([second, third]);
  await expect(second.cli([...recover, '0'])).rejects.toThrow('make sure that node');
  await second.cli([...recover, '1']);
  const guests = async () =>
    (await get<{ vmid?: number; node: string; status: string }[]>(third, '/cluster/resources')).flatMap(
      ({ vmid, node, status }) => (vmid === 100 || vmid === 101 ? `${vmid} ${node} ${status}` : []),
    );
  await vi.waitFor(
    async () => expect((await guests()).sort()).toEqual(['100 pve1 unknown', '101 pve2 running']),
    waitOptions,
  );
});

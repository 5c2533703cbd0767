/** Fills a new node with guests, users, backups and tasks. Most are written directly, because the API would take an hour. */
import { copyFileSync, mkdirSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { formatUpid } from '@ryokan/api/schema/upid.ts';
import { catalog } from '@ryokan/server/config-store/catalog/catalog.ts';
import { openSqliteStore } from '@ryokan/server/config-store/sqlite/store.ts';
import { type ConfigStore, update, type Write } from '@ryokan/server/config-store/store.ts';
import type { UpdateState } from '@ryokan/server/guest-updates/state.ts';
import { dataPaths } from '@ryokan/server/host/paths.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { NodeDb } from '@ryokan/server/tasks/node-db.ts';
import type { Values } from '../../test/support/access/secret-markers.ts';
import { type ApiSession, tokenSession } from '../../test/support/node/api-session.ts';
import { startNode, type TestNode } from '../../test/support/node/node.ts';
import { waitFor } from '../../test/support/node/wait.ts';
import { containerConfigOf, writeArchives, writeDeduplicated } from '../lib/backup-collection.ts';
import { Helper } from '../lib/children.ts';
import type { BenchContext } from '../lib/figure.ts';
import { configOf, firstVmid } from '../lib/guests.ts';
import { addDatastore } from '../lib/storages.ts';
import { stallProbeEnv } from './daemon-meter.ts';
import { fillTrash, writeChanges, writeMetrics } from './history.ts';
import type { PeersRequest } from './peers.ts';

export interface Installation {
  readonly node: TestNode;
  readonly root: ApiSession;
  /** An administrator with a ticket, for the methods that refuse tokens. */
  readonly admin: ApiSession;
  /** A user who sees only the 12 guests of one pool. */
  readonly limited: ApiSession;
  /** Values for the required parameters of reads. */
  readonly values: Values;
  /** The node's /etc/pve, in the mount namespace of its daemon. */
  readonly configFolder: string;
  /** For `readStalls`. */
  readonly stallFile: string;
}

export interface Size {
  readonly guests: number;
  /** All but the first are simulated. */
  readonly nodes: number;
}

export const clusterSize: Size = { guests: 3000, nodes: 15 };

export const isSelected = (name: string): boolean =>
  new RegExp(process.env.RYOKAN_BENCH_ROWS ?? '').test(name);

export const firstContainer = 5000;
/** A VM with a disk, which the limited user can see. */
export const ownVm = 100;
const guestsPerPool = 12;
const usersPerGroup = 10;
const taskTypes =
  'qmstart qmstop qmshutdown qmsnapshot qmconfig vzstart vzstop vzdump vzsnapshot vncproxy'.split(' ');

const range = (first: number, count: number) => Array.from({ length: count }, (_, index) => first + index);
const userOf = (index: number) => `user${index}@pve`;

/** For each guest, the installation has half a user, 3 backups, 20 tasks, 10 config changes and half a trash entry. */
export async function withInstallation<T>(
  size: Size,
  note: BenchContext['note'],
  work: (installation: Installation) => Promise<T>,
): Promise<T> {
  const folder = await mkdtemp('/var/tmp/ryokan-bench-');
  const configFolder = join(folder, 'pve');
  const stallFile = join(folder, 'stalls');
  // In its own network namespace, a new read cannot reach other machines.
  const node = await startNode({
    name: 'bench',
    natBridge: true,
    args: ['--config-folder', configFolder],
    env: stallProbeEnv(stallFile),
  });
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => rm(folder, { recursive: true }));
  cleanup.defer(() => node.stop());
  note(`building an installation with ${size.guests} guests`);
  const peers = range(1, size.nodes - 1).map((index) => `peer${index}`);
  await fill(node, folder, size.guests, peers);
  note('creating the samples');
  const [root, limited] = [await sessionOf(node, 'root@pam'), await sessionOf(node, userOf(0))];
  for (const session of [root, limited]) cleanup.defer(() => session.close());
  const values = await createSamples(node, root);
  if (peers.length > 0) {
    note('creating the cluster');
    await node.cli('pvecm', 'create', 'bench');
    const helper = cleanup.adopt(new Helper('peers', node.prefix), (started) => started.stop());
    const { dataDir, name } = node;
    await helper.ask({ dataDir, node: name, peers, headers: root.headers } satisfies PeersRequest);
    const isOnline = async () =>
      (await root.get<{ status: string }[]>('/nodes')).filter(({ status }) => status === 'online').length ===
      size.nodes;
    await waitFor(isOnline, { timeout: 60, what: 'the simulated nodes' });
  }
  return await work({ node, root, admin: await node.admin(), limited, values, configFolder, stallFile });
}

async function fill(node: TestNode, folder: string, guests: number, peers: readonly string[]): Promise<void> {
  const [vms, containers] = [range(firstVmid, guests / 2), range(firstContainer, guests / 2)];
  const vmids = vms.flatMap((vmid, index) => [vmid, firstContainer + index]);
  const nodes = [node.name, ...peers];
  const nodeOf = (vmid: number) => nodes[Math.floor(vmids.indexOf(vmid) / 2) % nodes.length] ?? '';
  const own = vmids.filter((vmid) => nodeOf(vmid) === node.name);
  await node.addStorage({ storage: 'tar', type: 'dir', path: join(folder, 'tar'), content: 'backup' });
  const datastore = await addDatastore(node, folder, 'dedup');
  await node.cli('pvesh', 'set', '/storage/dedup', '--shared', '1');
  await node.down();
  const disk = await writeDisks(
    node,
    folder,
    vms.filter((vmid) => own.includes(vmid)),
  );
  writeArchives(
    join(folder, 'tar/dump'),
    containers.filter((vmid) => own.includes(vmid)),
  );
  await writeDeduplicated(join(datastore, 'dump'), containers);
  recordTasks(node, own.length * 20, guests / 2, own);
  writeMetrics(node, own);
  const store = openSqliteStore(dataPaths(node.dataDir).configDb);
  try {
    await store.commit(
      [],
      vmids.flatMap((vmid) => guestWrites(vmid, nodeOf(vmid))),
      { author: 'bench' },
    );
    await defineUsers(store, guests / 2, vmids);
    await fillTrash(store, node, range(0, own.length / 2).map(userOf), disk);
  } finally {
    await store.close();
  }
  writeChanges(node, guests / 2);
  await node.up();
}

/** Each guest has pending updates. Each container has a service check, and every tenth is a stack. */
function guestWrites(vmid: number, node: string): Write[] {
  const extras = `check: http:80/\n${vmid % 10 === 0 ? 'stack: 1\n' : ''}`;
  const [type, folder, text] =
    vmid < firstContainer
      ? ['qemu', 'qemu-server', configOf(vmid)]
      : ['lxc', 'lxc', containerConfigOf(vmid) + extras];
  const names = range(0, 20).map((index) => `package${index}`);
  const updates: UpdateState = {
    ...(type === 'lxc' && { uid: `guest${vmid}` }),
    packages: {
      time: Math.floor(Date.now() / 1000),
      found: { count: 20, held: 0, needsReboot: false, names },
    },
  };
  return [
    { path: catalog.guestUpdates.path(vmid), text: JSON.stringify(updates) },
    { path: `nodes/${node}/${folder}/${vmid}.conf`, text },
    { path: `vmlist/${vmid}`, text: `${type} ${node}\n` },
  ];
}

/** Gives each VM the disk that its config names. Returns the path of their model. */
async function writeDisks({ dataDir }: TestNode, folder: string, vmids: readonly number[]): Promise<string> {
  const empty = join(folder, 'empty.qcow2');
  await run('qemu-img', ['create', '-f', 'qcow2', '-o', 'cluster_size=4096', empty, '1G']);
  for (const vmid of vmids) {
    const images = join(dataPaths(dataDir).storage, 'images', String(vmid));
    mkdirSync(images, { recursive: true });
    copyFileSync(empty, join(images, `vm-${vmid}-disk-0.qcow2`));
  }
  return empty;
}

async function defineUsers(store: ConfigStore, count: number, vmids: readonly number[]): Promise<void> {
  const groups = range(0, Math.ceil(count / usersPerGroup));
  const pools = range(0, Math.ceil(vmids.length / guestsPerPool));
  const lines = [
    ...range(0, count).map((user) => `user:${userOf(user)}:1:0:::user${user}@example.test:::`),
    ...groups.map(
      (group) => `group:group${group}:${range(group * usersPerGroup, usersPerGroup).map(userOf)}::`,
    ),
    ...pools.map(
      (pool) => `pool:pool${pool}::${vmids.slice(pool * guestsPerPool, (pool + 1) * guestsPerPool)}::`,
    ),
    ...range(0, count).map(
      (user) => `acl:1:/pool/pool${user % pools.length}:${userOf(user)}:PVEVMAdmin,PVEPoolUser:`,
    ),
    ...groups.map((group) => `acl:1:/storage:@group${group}:PVEDatastoreUser:`),
  ];
  await update(store, 'user.cfg', (text = '') => `${text}${lines.join('\n')}\n`);
}

function recordTasks(
  { dataDir, name }: TestNode,
  count: number,
  users: number,
  vmids: readonly number[],
): void {
  const db = new NodeDb(dataPaths(dataDir).nodeDb);
  const first = Math.floor(Date.now() / 1000) - (count + 1) * 60;
  for (const index of range(0, count)) {
    const task = {
      ...{ node: name, pid: index + 1, pstart: index, starttime: first + index * 60 },
      type: taskTypes[index % taskTypes.length] ?? '',
      id: String(vmids[index % vmids.length]),
      user: userOf(index % users),
    };
    const upid = formatUpid(task);
    db.insertTask({ ...task, upid }, 'bench');
    db.endTask(upid, index % 47 === 0 ? 'interrupted by signal' : 'OK', task.starttime + 5);
  }
  db.close();
}

async function sessionOf(node: TestNode, user: string): Promise<ApiSession> {
  const path = `/access/users/${user}/token/sweep`;
  const { stdout } = await node.cli('pvesh', 'create', path, '--privsep', '0', '--output-format', 'json');
  return tokenSession(node.url, `${user}!sweep=${(JSON.parse(stdout) as { value: string }).value}`);
}

/** Creates one object of each kind that reads can name. */
async function createSamples(node: TestNode, root: ApiSession): Promise<Values> {
  const vm = `${node.path}/qemu/${ownVm}`;
  await root.run('POST', `${node.path}/qemu`, {
    vmid: ownVm,
    memory: 64,
    scsi0: 'local:0.01,format=qcow2',
    pool: 'pool0',
  });
  const { upid } = await root.run('POST', `${vm}/snapshot`, { snapname: 'first' });
  // The jobs are enabled, but do not run during the benchmark.
  const schedule = `${(new Date().getHours() + 12) % 24}:00`;
  await root.call('POST', '/cluster/backup', { id: 'nightly', all: 1, storage: 'dedup', schedule });
  await root.call('POST', '/cluster/backup', {
    id: 'parked',
    all: 1,
    storage: 'tar',
    schedule: '2099-01-01',
  });
  await root.call('POST', '/cluster/jobs/snapshot', {
    id: 'daily',
    all: 1,
    schedule,
    retention: 'keep-last=2',
  });
  await root.call('POST', '/cluster/jobs/power', {
    id: 'morning',
    action: 'start',
    all: 1,
    schedule: '2099-01-01',
  });
  await root.call('POST', '/cluster/jobs/update', { id: 'weekly', all: 1, schedule: '2099-01-01' });
  await root.call('POST', '/cluster/firewall/groups', { group: 'web' });
  for (const firewall of ['/cluster', vm, `${node.path}/lxc/${firstContainer}`].map(
    (path) => `${path}/firewall`,
  )) {
    await root.call('POST', `${firewall}/rules`, { type: 'in', action: 'ACCEPT' });
    await root.call('POST', `${firewall}/aliases`, { name: 'office', cidr: '192.0.2.1' });
    await root.call('POST', `${firewall}/ipset`, { name: 'office' });
  }
  await root.call('POST', '/cluster/sdn/zones', { zone: 'inner', type: 'simple' });
  await root.call('POST', '/cluster/sdn/vnets', { vnet: 'inner0', zone: 'inner' });
  const content = `${node.path}/storage/dedup/content`;
  const [backup] = await root.get<{ volid: string }[]>(content, { vmid: firstContainer });
  const values = {
    ...{ node: node.name, 'qemu/': ownVm, 'lxc/': firstContainer, vmid: firstContainer, vmids: firstVmid },
    ...{ snapname: 'first', upid, volume: backup?.volid, feature: 'snapshot', timeframe: 'year', ds: 'cpu' },
    ...{ userid: userOf(0), tokenid: 'sweep', groupid: 'group0', roleid: 'PVEVMAdmin', realm: 'pve' },
    ...{ poolid: 'pool0', path: `/vms/${ownVm}`, privilege: 'VM.Audit', group: 'web', iface: 'vmbr0' },
    ...{ 'backup/': 'nightly', schedule: '2099-01-01', filepath: '/', pos: 0, zone: 'inner', vnet: 'inner0' },
    ...{ 'aliases/': 'office', 'ipset/': 'office', 'content/': `${ownVm}/vm-${ownVm}-disk-0.qcow2` },
  };
  return {
    ...Object.fromEntries(Object.entries(values).map(([name, value]) => [name, [String(value)]])),
    storage: ['local', 'tar', 'dedup'],
    'snapshot/': ['first', 'daily'],
    'update/': ['weekly'],
    'power/': ['morning'],
  };
}

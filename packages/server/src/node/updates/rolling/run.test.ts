import { RyokanError } from '@ryokan/api/errors.ts';
import { expect, it, vi } from 'vitest';
import { membersPath } from '../../../cluster/members-document.ts';
import type { NodeCall } from '../../../cluster/rpc/node-calls.ts';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { update } from '../../../config-store/store.ts';
import { claimPath, guestOwner } from '../../../guests/core/guest-store.ts';
import { dataPaths } from '../../../host/paths.ts';
import { readQueue } from '../../../notifications/queue.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { folderWith } from '../folder-testbed.ts';
import { bootPartitionsOutdated } from '../install.ts';
import { storeLocalEnd } from './local-end.ts';
import { cancelRun, type RunOptions, readRun, statusOf } from './record.ts';
import { resumeUpdate, startUpdate } from './run.ts';

const names = ['a', 'b', 'c'];
const healthy = {
  updates: 1,
  hasKernel: 1,
  asksForReboot: 1,
  needsReboot: 0,
  boot: 1,
  online: 1,
  storage: 1,
  bootProblem: '',
  oldLists: 0,
};

/** Three nodes with one update each, which requires a reboot. VM 100 runs on node b, and node a coordinates. */
class FakeCluster {
  readonly store = new MemoryStore();
  readonly changes: string[] = [];
  readonly nodes = Object.fromEntries(
    names.map((name) => [name, { ...healthy, held: [] as string[], connected: ['lan'] }]),
  );
  readonly abort = new AbortController();
  /** Runs before each change, and may return the error of its task. */
  onChange: (change: string) => unknown = () => undefined;
  /** Runs before each query, and may throw or replace the response. */
  onQuery: (path: string) => unknown = () => undefined;
  private readonly results = new Map<string, string>();
  readonly services = {
    store: this.store,
    paths: dataPaths(folderWith({})),
    settings: { node: 'a' },
    membership: { catchUp: async () => {} },
  };
  private readonly surroundings = {
    transport: (node: string, call: NodeCall) => this.answer(node, call),
    pause: async () => this.abort.signal.throwIfAborted(),
  };
  private taskCount = 0;

  node(name: string) {
    const node = this.nodes[name];
    if (!node) throw new Error(`no node ${name}`);
    return node;
  }

  async start(options: RunOptions & { digest?: string } = {}): Promise<void> {
    const nodes = Object.fromEntries(names.map((name, index) => [name, { id: index + 1 }]));
    await update(this.store, membersPath, () => JSON.stringify({ name: 'lab', version: 1, nodes }));
    await update(this.store, claimPath(100), (text) => text ?? 'qemu b');
    await startUpdate(this.services, options, this.task(), this.surroundings);
  }

  resume = () => resumeUpdate(this.services, {}, this.task(), this.surroundings);

  private task(): TaskContext {
    const ignore = () => {};
    const { signal } = this.abort;
    const upid = `task${++this.taskCount}`;
    return {
      upid,
      user: 'ann@pve',
      signal,
      log: ignore,
      warn: ignore,
      progress: ignore,
      undo: ignore,
      keep: ignore,
      rollBack: async () => {},
    };
  }

  private async answer(name: string, call: NodeCall): Promise<unknown> {
    const node = this.node(name);
    if (!node.online) throw new Error('no response');
    const path = call.path.replace(/^\/nodes\/\w+|\?.*/g, '');
    if (call.method !== 'GET') return this.change(name, path, call);
    const upid = decodeURIComponent(path.split('/')[2] ?? '');
    if (path.endsWith('/log')) return this.onQuery('/log') ?? [];
    if (this.results.has(upid)) return { status: 'stopped', exitstatus: this.results.get(upid) };
    const responses: Record<string, unknown> = {
      '/apt/status': {
        updates: node.updates,
        removals: [],
        broken: [],
        held: node.held,
        digest: 'd',
        'lists-outdated': node.oldLists,
        'reboot-required': node.needsReboot,
        'reboot-expected': node.updates && node.hasKernel,
      },
      '/apt/readiness': {
        'boot-id': String(node.boot),
        interfaces: [],
        connected: node.connected,
        'boot-problem': node.bootProblem || undefined,
      },
      '/storage': [{ storage: 'nfs', enabled: 1, active: node.storage }],
      '/qemu': guestOwner(this.store, 100)?.node === name ? [{ vmid: 100, status: 'running', mem: 1 }] : [],
      '/qemu/100/migrate': {
        local_resources: [],
        local_disks: [],
        allowed_nodes: ['b', 'c'].filter((other) => other !== name),
      },
      '/cluster/resources': names.map((other) => ({
        type: 'node',
        node: other,
        status: 'online',
        maxmem: 100,
      })),
      '/cluster/config/health': {
        quorate: 1,
        members: names.map((other) => ({ name: other, vote: 1, online: this.node(other).online })),
      },
    };
    return this.onQuery(path) ?? responses[path] ?? [];
  }

  private async change(name: string, path: string, { params = {}, user }: NodeCall): Promise<string> {
    expect(user).toBe('ann@pve');
    const node = this.node(name);
    const kinds: Record<string, string> = {
      '/apt/update': 'refresh',
      '/apt/upgrade': 'install',
      '/status': 'reboot',
    };
    const kind = params['download-only'] ? 'download' : (kinds[path] ?? `migrate to ${params.target}`);
    const upid = `UPID:${name}:00000001:00000001:00000001:test:${this.changes.push(`${name} ${kind}`)}:ann@pve:`;
    const failure = await this.onChange(`${name} ${kind}`);
    this.results.set(upid, typeof failure === 'string' ? failure : 'OK');
    if (typeof failure === 'string' && !failure.startsWith('WARNINGS')) return upid;
    if (kind === 'install') Object.assign(node, { updates: 0, needsReboot: node.asksForReboot });
    if (kind === 'reboot') Object.assign(node, { boot: node.boot + 1, needsReboot: 0 });
    if (params.target) await update(this.store, claimPath(100), () => `qemu ${params.target}`);
    return upid;
  }
}

const downloads = ['b download', 'c download', 'a download'];
const nodeB = ['b migrate to c', 'b install', 'b reboot', 'c migrate to b'];

it('updates the coordinator last, and finishes in a new task after its reboot', async () => {
  const cluster = new FakeCluster();
  await cluster.start();
  expect(readRun(cluster.store)?.state).toBe('running');
  await cluster.resume();
  expect(cluster.changes).toEqual([...downloads, ...nodeB, 'c install', 'c reboot', 'a install', 'a reboot']);
  expect(readRun(cluster.store)?.state).toBe('done');
});

it('skips a node that is up to date, and reboots none if told so', async () => {
  const cluster = new FakeCluster();
  cluster.node('b').updates = 0;
  await cluster.start({ reboot: 'never' });
  expect(cluster.changes).toEqual(['c download', 'a download', 'c install', 'a install']);
});

it.each([
  ['no package needs a reboot', { hasKernel: 0, asksForReboot: 0 }, {}],
  ['it may not reboot', {}, { reboot: 'never' }],
] as const)(
  'leaves the guests on a node if %s, even those that cannot migrate',
  async (_title, packages, options) => {
    const cluster = new FakeCluster();
    Object.assign(cluster.node('b'), packages);
    cluster.onQuery = (path) =>
      path === '/qemu/100/migrate'
        ? { local_resources: ['usb0'], local_disks: [], allowed_nodes: [] }
        : undefined;
    await cluster.start({ nodes: 'b', ...options });
    expect(cluster.changes).toEqual(['b download', 'b install']);
    expect(readRun(cluster.store)?.state).toBe('done');
  },
);

it('moves the guests after the installation if a package then asks for a reboot', async () => {
  const cluster = new FakeCluster();
  cluster.node('b').hasKernel = 0;
  await cluster.start({ nodes: 'b' });
  expect(cluster.changes).toEqual([
    'b download',
    'b install',
    'b migrate to c',
    'b reboot',
    'c migrate to b',
  ]);
});

it('stops at a failed installation, and repeats it with refreshed lists when resumed', async () => {
  const cluster = new FakeCluster();
  cluster.onChange = (change) => change === 'b install' && 'postinst failed';
  await expect(cluster.start({ nodes: 'b' })).rejects.toThrow("node 'b': postinst failed");
  expect(readRun(cluster.store)).toMatchObject({ state: 'failed', nodes: [{ step: 'install' }] });
  await expect(cluster.start()).rejects.toThrow('another cluster update is unfinished');
  cluster.onChange = () => undefined;
  cluster.changes.length = 0;
  await cluster.resume();
  expect(cluster.changes).toEqual(['b refresh', 'b download', ...nodeB.slice(1)]);
});

it.each([
  ['c download', downloads],
  ['b migrate to c', [...downloads, 'b migrate to c']],
])('changes nothing more after "%s" has failed', async (failing, changes) => {
  const cluster = new FakeCluster();
  cluster.onChange = (change) => change === failing && 'broken';
  await expect(cluster.start()).rejects.toThrow('broken');
  expect(cluster.changes).toEqual(changes);
});

it.each([
  ['the new kernel is incomplete', 'b install', 'b', { bootProblem: 'no initramfs' }, 'no initramfs'],
  ['another node has failed', 'b install', 'c', { online: 0 }, 'would lose its quorum'],
  ['the node does not come back', 'b reboot', 'b', { online: 0 }, 'has not finished its reboot'],
  ['a storage does not come back', 'b reboot', 'b', { storage: 0 }, "storage 'nfs' is not active"],
  ['a bridge comes back without its port', 'b reboot', 'b', { connected: [] }, 'lan has no port with a link'],
])('stops if %s', async (_title, last, node, fault, error) => {
  const cluster = new FakeCluster();
  cluster.onChange = (change) => change === last && Object.assign(cluster.node(node), fault);
  await expect(cluster.start()).rejects.toThrow(error);
  expect(cluster.changes.at(-1)).toBe(last);
});

it('does not reboot a node if another one has failed while the update waited for a task', async () => {
  const cluster = new FakeCluster();
  cluster.onQuery = (path) => {
    if (path !== '/tasks' || cluster.changes.at(-1) !== 'b install' || !cluster.node('c').online) return;
    cluster.node('c').online = 0;
    return [{ type: 'vzdump', id: '' }];
  };
  await expect(cluster.start()).rejects.toThrow('would lose its quorum');
  expect(cluster.changes.at(-1)).toBe('b install');
});

it('does not start with another plan than the confirmed one, or if a reboot would cost the quorum', async () => {
  const cluster = new FakeCluster();
  await expect(cluster.start({ digest: 'other' })).rejects.toThrow('have changed');
  cluster.node('c').online = 0;
  await expect(cluster.start({ nodes: 'b' })).rejects.toThrow(/^node 'b': .*would lose its quorum/);
  expect(readRun(cluster.store)).toBeUndefined();
});

it.each([
  ['canceled', (cluster: FakeCluster) => cancelRun(cluster.store, 'root@pam')],
  ['stopped', (cluster: FakeCluster) => cluster.abort.abort()],
])('does not reboot the node once the update is %s', async (state, end) => {
  const cluster = new FakeCluster();
  cluster.onChange = (change) => change === 'b install' && end(cluster);
  await expect(cluster.start()).rejects.toThrow();
  expect(cluster.changes.at(-1)).toBe('b install');
  expect(readRun(cluster.store)?.state).toBe(state);
});

const failQuery = () => {
  throw new Error('timeout');
};

/** Lets `fault` answer the first `count` migration checks after the plan. */
function clusterWithFault(count: number, fault: () => unknown): FakeCluster {
  const cluster = new FakeCluster();
  let left = count;
  cluster.onQuery = (path) =>
    path === '/qemu/100/migrate' && cluster.changes.length > 0 && left-- > 0 ? fault() : undefined;
  return cluster;
}

it.each([
  ['its migration check fails', failQuery],
  ['no node can take it', () => ({ local_resources: [], local_disks: [], allowed_nodes: [] })],
])('migrates a guest instead of shutting it down if %s for a moment', async (_title, fault) => {
  const cluster = clusterWithFault(3, fault);
  await cluster.start({ nodes: 'b', 'shutdown-guests': true });
  expect(cluster.changes).toEqual(['b download', ...nodeB]);
});

it('stops instead of shutting down a guest whose migration check keeps failing', async () => {
  const cluster = clusterWithFault(Infinity, failQuery);
  await expect(cluster.start({ nodes: 'b', 'shutdown-guests': true })).rejects.toThrow('timeout');
  expect(cluster.changes).toEqual(['b download']);
});

it('records a stop without quorum once the quorum has returned', async () => {
  const cluster = new FakeCluster();
  const { store, paths } = cluster.services;
  const commit = vi.spyOn(store, 'commit');
  cluster.onChange = (change) => {
    if (change !== 'b install') return;
    commit.mockRejectedValue(new RyokanError('unavailable', 'no quorum'));
    cluster.abort.abort();
  };
  await expect(cluster.start()).rejects.toThrow();
  expect(readRun(store)?.state).toBe('running');
  commit.mockRestore();
  await storeLocalEnd(store, paths, 'a');
  expect(readRun(store)?.state).toBe('stopped');
});

it('includes the warnings of an earlier task in the status and the final notification', async () => {
  const cluster = new FakeCluster();
  cluster.onChange = (change) => (change === 'c install' ? 'dpkg failed' : undefined);
  await expect(cluster.start({ reboot: 'never' })).rejects.toThrow();
  cluster.onChange = () => undefined;
  await cluster.resume();
  const { entries } = await readQueue(cluster.services.paths.root);
  const events = entries.map(({ notification }) => notification.event);
  const event = events.find(({ subject }) => subject === 'Cluster update complete');
  expect(event?.severity).toBe('warning');
  expect(event?.text.match(/^Warning: .*A reboot is required/gm)).toHaveLength(3);
  const { warnings, texts } = statusOf(readRun(cluster.store));
  expect(warnings).toHaveLength(3);
  expect(JSON.stringify(texts?.warnings)).toContain('updates.rebootRequired');
});

it('warns of a node that is skipped although its package lists are outdated', async () => {
  const cluster = new FakeCluster();
  Object.assign(cluster.node('b'), { updates: 0, oldLists: 1 });
  await cluster.start({ nodes: 'b,c' });
  expect(statusOf(readRun(cluster.store)).warnings?.join()).toMatch(/^Node 'b': .*missing or outdated/);
});

it('names the packages that are kept back, also on a node with nothing to install', async () => {
  const cluster = new FakeCluster();
  Object.assign(cluster.node('b'), { updates: 0, held: ['qemu'] });
  cluster.onChange = (change) => change === 'c install' && cluster.node('c').held.push('zfs', 'lxc');
  await cluster.start();
  await cluster.resume();
  expect(statusOf(readRun(cluster.store)).nodes.map(({ held }) => held)).toEqual([
    ['qemu'],
    ['zfs', 'lxc'],
    undefined,
  ]);
  const { entries } = await readQueue(cluster.services.paths.root);
  const event = entries[0]?.notification.event;
  expect(event?.severity).toBe('warning');
  expect(event?.text).toMatch(/Node 'b': .*: qemu\n.*Node 'c': .*: zfs, lxc\n/);
});

it('waits for a backup job on the temporary node before a guest returns', async () => {
  const cluster = new FakeCluster();
  let polls = 0;
  // The first poll after the reboot is that of the updated node.
  cluster.onQuery = (path) =>
    path === '/tasks' && cluster.changes.at(-1) === 'b reboot' && ++polls > 1 && polls < 5
      ? [{ type: 'vzdump', id: '' }]
      : undefined;
  cluster.onChange = (change) => change === 'c migrate to b' && polls < 5 && 'VM is locked (backup)';
  await cluster.start({ nodes: 'b' });
  expect(cluster.changes).toEqual(['b download', ...nodeB]);
});

/** The update has failed on node b, whose guest is still away. Then the coordinator is lost. */
async function failedWithLostNode(): Promise<FakeCluster> {
  const cluster = new FakeCluster();
  cluster.onChange = (change) => change === 'c migrate to b' && 'broken';
  Object.assign(cluster.node('c'), { hasKernel: 0, asksForReboot: 0 });
  await expect(cluster.start()).rejects.toThrow('broken');
  cluster.onChange = () => undefined;
  cluster.node('a').online = 0;
  cluster.services.settings.node = 'c';
  return cluster;
}

it('brings the guests back when resumed, although a later node is offline', async () => {
  const cluster = await failedWithLostNode();
  await expect(cluster.resume()).rejects.toThrow("node 'a'");
  expect(guestOwner(cluster.store, 100)?.node).toBe('b');
  expect(cluster.changes).not.toContain('c install');
});

it('finishes with a warning after a lost node was removed from the cluster', async () => {
  const cluster = await failedWithLostNode();
  const nodes = { b: { id: 2 }, c: { id: 3 } };
  await update(cluster.store, membersPath, () => JSON.stringify({ name: 'lab', version: 2, nodes }));
  await cluster.resume();
  const status = statusOf(readRun(cluster.store));
  expect(status).toMatchObject({ state: 'done', nodes: [{ node: 'b' }, { node: 'c' }] });
  expect(status.warnings?.join()).toContain("Node 'a' is no longer in the cluster");
});

it('waits for its own reboot if the node has also rebooted while the update waited for a task', async () => {
  const cluster = new FakeCluster();
  const node = cluster.node('b');
  let shutdownPolls = 0;
  cluster.onQuery = (path) => {
    if (path === '/tasks' && cluster.changes.at(-1) === 'b install') node.boot = 2;
    // The node still responds while it shuts down.
    if (path === '/apt/readiness' && cluster.changes.at(-1) === 'b reboot' && ++shutdownPolls < 5)
      return { 'boot-id': '2', interfaces: [], connected: node.connected };
    return undefined;
  };
  cluster.onChange = (change) => change === 'c migrate to b' && shutdownPolls < 5 && 'b is shutting down';
  await cluster.start({ nodes: 'b' });
  expect(cluster.changes).toEqual(['b download', ...nodeB]);
});

it('refuses a list of nodes that names none', async () => {
  const cluster = new FakeCluster();
  await expect(cluster.start({ nodes: ',' })).rejects.toMatchObject({ code: 'parameter' });
  expect(readRun(cluster.store)).toBeUndefined();
});

it('warns of an incomplete kernel instead of asking for a reboot', async () => {
  const cluster = new FakeCluster();
  cluster.node('b').bootProblem = 'no initramfs';
  await cluster.start({ nodes: 'b', reboot: 'never' });
  expect(readRun(cluster.store)?.warnings).toEqual(["Node 'b': no initramfs"]);
});

it('warns of a node that is skipped although it needs a reboot', async () => {
  const cluster = new FakeCluster();
  Object.assign(cluster.node('b'), { updates: 0, needsReboot: 1 });
  await cluster.start({ nodes: 'b', reboot: 'never' });
  expect(readRun(cluster.store)?.warnings?.join()).toMatch(/^Node 'b': A reboot is required/);
});

it('reports the warnings of a migration', async () => {
  const cluster = new FakeCluster();
  cluster.onChange = (change) => change === 'b migrate to c' && 'WARNINGS: 1';
  cluster.onQuery = (path) => (path === '/log' ? [{ t: 'copying' }, { t: 'WARN: killed' }] : undefined);
  await cluster.start({ nodes: 'b' });
  expect(readRun(cluster.store)).toMatchObject({ state: 'done', warnings: ['Guest 100: killed'] });
});

it('reports a boot loader that the installation could not update', async () => {
  const cluster = new FakeCluster();
  cluster.onChange = (change) => change === 'b install' && 'WARNINGS: 1';
  cluster.onQuery = (path) => (path === '/log' ? [{ t: `WARN: ${bootPartitionsOutdated}` }] : undefined);
  await cluster.start({ nodes: 'b' });
  expect(readRun(cluster.store)?.warnings).toEqual([`Node 'b': ${bootPartitionsOutdated}`]);
});

it('does not finish a rebooted node until Ceph has recovered', async () => {
  const cluster = new FakeCluster();
  const node = cluster.node('b');
  let polls = 0;
  cluster.onQuery = (path) => {
    if (path !== '/apt/readiness' || node.boot === 1 || ++polls > 20) return undefined;
    return { 'boot-id': '2', interfaces: [], connected: node.connected, 'ceph-recovery': 'recovering' };
  };
  await cluster.start({ nodes: 'b' });
  expect([polls, readRun(cluster.store)?.state]).toEqual([21, 'done']);
});

it('warns of a finished node that lacks the updates which a resumed update has installed on the others', async () => {
  const cluster = new FakeCluster();
  cluster.onChange = (change) => change === 'c install' && 'postinst failed';
  await expect(cluster.start({ nodes: 'b,c' })).rejects.toThrow('postinst failed');
  // The repository now has a corrected package, which each node sees after a refresh.
  cluster.onChange = (change) => change === 'b refresh' && Object.assign(cluster.node('b'), { updates: 1 });
  await cluster.resume();
  expect(readRun(cluster.store)).toMatchObject({
    state: 'done',
    warnings: [expect.stringMatching(/^Node 'b': Updates that are still pending: 1/)],
  });
});

it('warns of a node that has come back from its reboot without the updates', async () => {
  const cluster = new FakeCluster();
  cluster.onChange = (change) => change === 'b reboot' && Object.assign(cluster.node('b'), { updates: 1 });
  await cluster.start({ nodes: 'b' });
  const { entries } = await readQueue(cluster.services.paths.root);
  expect(entries[0]?.notification.event).toMatchObject({
    severity: 'warning',
    text: expect.stringContaining("Node 'b': Updates that are still pending: 1"),
  });
});

it('finishes with a warning if the final check of a node fails', async () => {
  const cluster = new FakeCluster();
  cluster.onChange = (change) => change === 'c install' && 'postinst failed';
  await expect(cluster.start({ nodes: 'b,c' })).rejects.toThrow('postinst failed');
  cluster.onChange = (change) => change === 'b refresh' && 'no route';
  await cluster.resume();
  expect(readRun(cluster.store)).toMatchObject({
    state: 'done',
    warnings: [expect.stringMatching(/^Node 'b': Failed to check .*no route/)],
  });
});

it('installs nothing on a node that Ceph cannot spare', async () => {
  const cluster = new FakeCluster();
  cluster.onQuery = (path) =>
    path === '/apt/readiness'
      ? { 'boot-id': '1', interfaces: [], 'ceph-problem': 'osd.0 is needed' }
      : undefined;
  await expect(cluster.start({ nodes: 'b' })).rejects.toThrow('osd.0 is needed');
  expect(cluster.changes).not.toContain('b install');
});

it('fails if a Ceph daemon does not return from the reboot, unless it was down before', async () => {
  const run = (before: string[], after: string[]) => {
    const cluster = new FakeCluster();
    const node = cluster.node('b');
    cluster.onQuery = (path) =>
      path === '/apt/readiness'
        ? { 'boot-id': String(node.boot), interfaces: [], 'ceph-down': node.boot === 1 ? before : after }
        : undefined;
    return cluster.start({ nodes: 'b' });
  };
  await run(['osd.1'], ['osd.1']);
  await expect(run(['osd.1'], ['osd.1', 'osd.2'])).rejects.toThrow(/reboot: osd\.2\./);
});

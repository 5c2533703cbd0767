/** The steps of the setup. Each one skips or completes what an earlier run has left, so all can be repeated. */
import { messageOf, RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { Method, ParamsOf } from '@ryokan/api/method.ts';
import { cephInit } from '@ryokan/api/methods/ceph/config.ts';
import { cephMgrCreate, cephMgrList, cephMonCreate, cephMonList } from '@ryokan/api/methods/ceph/daemons.ts';
import { cephOsdCreate } from '@ryokan/api/methods/ceph/osd.ts';
import { type CephSetupChoices, cephInstall, defaultCephPool } from '@ryokan/api/methods/ceph/setup.ts';
import { msg } from '@ryokan/api/text.ts';
import { isLabNode } from '../../host/node-settings.ts';
import { waitUntil } from '../../util/wait-until.ts';
import type { CephServices, CephTask } from '../ceph-services.ts';
import { type CephOptions, cephChange, cephQuery, changeTimeout } from '../command.ts';
import { syncLocalFiles } from '../config/local-files.ts';
import { isClusterComplete } from '../daemons/monitors.ts';
import { createPool } from '../pools/create.ts';
import { copies, failureDomainOf, placementGroupsFor } from './capacity.ts';
import { allCompleted, type NodeClient } from './node-client.ts';
import { diskSizesOf, errorOnNode, onNode, type PlannedNode } from './plan.ts';
import type { SetupStep } from './record.ts';

export interface SetupClients {
  readonly asUser: NodeClient;
  /** Creating an OSD is reserved for root@pam. The setup does it for its caller, but only on empty disks. */
  readonly asRoot: NodeClient;
}

export interface StepContext extends SetupClients {
  readonly services: CephServices;
  readonly task: CephTask;
  readonly choices: CephSetupChoices;
  readonly nodes: readonly PlannedNode[];
  /** An earlier run has started to create the pool. Any other pool of that name must not be changed. */
  readonly ownsPool: boolean;
}

/** Places the copies on different OSDs instead of different hosts. */
const singleNodeRule = 'replicated_osd';
/** Ceph's initial rule, which places the copies on different hosts. */
const hostRule = 'replicated_rule';
/** The pool that the manager creates for itself. It was renamed in Ceph 17. */
export const managerPools = ['.mgr', 'device_health_metrics'];
const labPlacementGroups = 16;
const cleanTimeoutMs = 600_000;

export const steps: Readonly<Record<SetupStep, (context: StepContext) => Promise<void>>> = {
  install: (context) =>
    allCompleted(
      context.nodes
        .filter(({ inventory }) => !inventory.installed)
        .map(({ node }) => {
          context.task.log(onNode(node, msg`[ceph.setupInstalls] installing the packages`));
          return runOn(context, cephInstall, { node });
        }),
    ),

  async init({ asUser, choices, nodes, task }) {
    const node = nodes.find(({ isMonitor }) => isMonitor)?.node ?? '';
    const { network = '', 'cluster-network': clusterNetwork = network } = choices;
    task.log(msg`[ceph.setupInitializes] Writing the configuration for the network ${network}`);
    await asUser.send(node, cephInit, { node, network, 'cluster-network': clusterNetwork });
  },

  async monitors(context) {
    for (const { node } of context.nodes.filter(({ isMonitor }) => isMonitor)) {
      const monitors = await context.asRoot.getOnce(node, cephMonList, { node });
      await context.services.membership.catchUp();
      if (hasOwnDaemon(node, monitors) && isClusterComplete(context.services)) continue;
      context.task.log(onNode(node, msg`[ceph.setupCreatesMonitor] creating a monitor`));
      await runOn(context, cephMonCreate, { node, monid: node });
    }
    await context.services.membership.catchUp();
    await syncLocalFiles(context.services);
  },

  async managers(context) {
    for (const { node } of context.nodes.filter(({ isManager }) => isManager)) {
      if (hasOwnDaemon(node, await context.asRoot.getOnce(node, cephMgrList, { node }))) continue;
      context.task.log(onNode(node, msg`[ceph.setupCreatesManager] creating a manager`));
      await runOn(context, cephMgrCreate, { node, id: node });
    }
  },

  async osds(context) {
    const { nodes, task, choices, asRoot } = context;
    if (isSingleNode(nodes)) await replicateAcrossOsds(task);
    else await replicateAcrossHosts(task);
    await allCompleted(
      nodes.map(async ({ node, disks }) => {
        for (const { devpath: dev } of disks.filter(({ osd }) => !osd)) {
          task.log(onNode(node, msg`[ceph.setupCreatesOsd] creating an OSD on ${dev}`));
          await runOn(context, cephOsdCreate, { node, dev, encrypted: choices.encrypted === true }, asRoot);
        }
      }),
    );
  },

  async pool({ services, task, nodes, choices, ownsPool }) {
    const name = choices.name ?? defaultCephPool;
    task.log(msg`[ceph.setupCreatesPool] Creating the pool and the storage '${name}'`);
    // Without a target ratio, the autoscaler would shrink the empty pool and move data again as it fills.
    const scaling = isLabNode(services.settings)
      ? ({ pg_num: labPlacementGroups, pg_autoscale_mode: 'off' } as const)
      : ({
          pg_num: placementGroupsFor(osdCount(nodes)),
          pg_autoscale_mode: 'on',
          target_size_ratio: 1,
        } as const);
    await createPool(services, task, {
      name,
      resume: ownsPool,
      size: copies,
      min_size: copies - 1,
      add_storages: true,
      // Containers need krbd, with which backups and copies of VM disks would no longer skip holes.
      content: 'images',
      ...scaling,
      crush_rule: isSingleNode(nodes) ? singleNodeRule : hostRule,
    });
  },

  async verify({ task, nodes }) {
    task.log(msg`[ceph.setupWaits] Waiting until all three copies are in place`);
    const { signal } = task;
    const isReady = async () => {
      const status = await cephQuery<Status>(['status'], { signal }).catch(() => undefined);
      return status && isClean(status, osdCount(nodes));
    };
    if (await waitUntil(isReady, { intervalMs: 1000, timeoutMs: cleanTimeoutMs, signal })) return;
    throw new RyokanError(
      'failed',
      msg`[ceph.setupNotClean] Ceph has not become ready within ${cleanTimeoutMs / 60_000} minutes. See 'pveceph status', and check that the nodes reach each other on the TCP ports 6800 to 7568`,
    );
  },
};

export async function isPoolNameFree({ choices, task }: StepContext): Promise<boolean> {
  const options = { signal: task.signal, timeoutMs: changeTimeout.ms() };
  return !(await cephQuery<string[]>(['osd', 'pool', 'ls'], options)).includes(
    choices.name ?? defaultCephPool,
  );
}

const isSingleNode = (nodes: readonly PlannedNode[]): boolean =>
  failureDomainOf(diskSizesOf(nodes)) === 'osd';
const osdCount = (nodes: readonly PlannedNode[]): number => diskSizesOf(nodes).flat().length;

/** A creation enables the daemon last, so one that does not start at boot must still be completed. */
const hasOwnDaemon = (node: string, daemons: readonly { name: string; service?: 0 | 1 }[]): boolean =>
  daemons.some(({ name, service }) => name === node && service === 1);

async function runOn<M extends Method>(
  { task, asUser }: StepContext,
  method: M,
  params: ParamsOf<M> & { readonly node: string },
  client = asUser,
): Promise<void> {
  const { node } = params;
  try {
    const upid = String(await repeatWhileCephIsSlow(() => client.send(node, method, params)));
    await client.waitForTask(upid, (text) => task.warn(onNode(node, text)));
  } catch (cause) {
    task.signal.throwIfAborted();
    throw new RyokanError('failed', errorOnNode(node, textOf(cause)), { cause });
  }
}

/** A node refuses a task if Ceph does not respond in time, as during repeated elections of the monitors. */
export async function repeatWhileCephIsSlow<T>(start: () => Promise<T>): Promise<T> {
  const deadline = performance.now() + changeTimeout.ms();
  for (;;) {
    try {
      return await start();
    } catch (error) {
      if (performance.now() > deadline || !messageOf(error).includes('Ceph did not respond')) throw error;
    }
  }
}

/** Makes the rule the default, so that later pools work too. */
async function replicateAcrossOsds({ signal }: CephTask): Promise<void> {
  const options = { signal, timeoutMs: changeTimeout.ms() };
  await cephChange(['osd', 'crush', 'rule', 'create-replicated', singleNodeRule, 'default', 'osd'], options);
  const rule = await cephQuery<{ rule_id: number }>(
    ['osd', 'crush', 'rule', 'dump', singleNodeRule],
    options,
  );
  await cephChange(['config', 'set', 'global', 'osd_pool_default_crush_rule', String(rule.rule_id)], options);
  // By default, a hung OSD stays up and blocks guests until OSDs on two different hosts have reported it.
  await cephChange(['config', 'set', 'mon', 'mon_osd_reporter_subtree_level', 'osd'], options);
  await setManagerPoolRule(singleNodeRule, options);
}

/** Reverts `replicateAcrossOsds` if an earlier run had disks on only one node. */
async function replicateAcrossHosts({ signal }: CephTask): Promise<void> {
  const options = { signal, timeoutMs: changeTimeout.ms() };
  if (!(await cephQuery<string[]>(['osd', 'crush', 'rule', 'ls'], options)).includes(singleNodeRule)) return;
  await cephChange(['config', 'rm', 'global', 'osd_pool_default_crush_rule'], options);
  await cephChange(['config', 'rm', 'mon', 'mon_osd_reporter_subtree_level'], options);
  await setManagerPoolRule(hostRule, options);
}

async function setManagerPoolRule(rule: string, options: CephOptions): Promise<void> {
  const pools = await cephQuery<string[]>(['osd', 'pool', 'ls'], options);
  for (const pool of pools.filter((name) => managerPools.includes(name)))
    await cephChange(['osd', 'pool', 'set', pool, 'crush_rule', rule], options);
}

interface Status {
  readonly osdmap: { readonly num_up_osds: number };
  readonly pgmap: {
    readonly num_pgs: number;
    readonly pgs_by_state?: readonly { readonly state_name: string }[];
  };
}

/** The manager's own pool has one placement group, so more than one shows that the new pool is counted. */
const isClean = ({ osdmap, pgmap }: Status, osds: number): boolean =>
  osdmap.num_up_osds >= osds &&
  pgmap.num_pgs > 1 &&
  (pgmap.pgs_by_state ?? []).every(({ state_name: state }) => state.startsWith('active+clean'));

/**
 * Implements `./ryokan cluster shutdown`, which shuts down all guests and powers off all nodes, for example
 * when a UPS runs low. No node powers off before the last guest has stopped, so the cluster keeps its quorum and
 * its storages until then.
 */
import { messageOf } from '@ryokan/api/errors.ts';
import { backupRun } from '@ryokan/api/methods/backup/backup.ts';
import { clusterStatus } from '@ryokan/api/methods/cluster/cluster.ts';
import { lxcConfigGet, lxcList } from '@ryokan/api/methods/lxc/lxc.ts';
import { nodeLeaveHa, nodePower } from '@ryokan/api/methods/node/node-power.ts';
import { nodeStartall, nodeStopall } from '@ryokan/api/methods/node/nodes.ts';
import { nodeUps } from '@ryokan/api/methods/node/sensors.ts';
import { qemuConfigGet, qemuList } from '@ryokan/api/methods/qemu/qemu.ts';
import { parseUpid } from '@ryokan/api/schema/upid.ts';
import { type ClusterClient, daemonClient } from '@ryokan/server/cluster/rpc/cluster-client.ts';
import { parseStartup } from '@ryokan/server/guests/startup-order.ts';
import { waitUntil } from '@ryokan/server/util/wait-until.ts';
import { pathsOf, runningDaemon } from '../node-settings.ts';
import { note, Problem, parseOptions, printLine } from '../terminal.ts';

const defaultTimeoutSeconds = 120;
/** The longest timeout that `stopall` accepts. */
const maxGuestSeconds = 7200;
/** The time that a guest gets even if it is asked late, for example because it was migrating. */
const minGuestSeconds = 3;
/** The time that HA gets to release a node even if the guests have used up the timeout. */
const minHaSeconds = 3;
/** The share of the timeout that is reserved for the lowest startup order, on which the other guests depend. */
const lastOrderShare = 1 / 3;
/** The share of the timeout for which a slow node may delay the guests of the others. */
const listingShare = 1 / 4;
/** How long forced stops may take after the timeout. A task that hangs on its storage must not use up the battery. */
const maxOverrunSeconds = 30;
const upsQuerySeconds = 10;

interface ClusterNode {
  readonly name: string;
  readonly online?: number | undefined;
  readonly local?: number | undefined;
}

interface RunningGuest {
  readonly node: string;
  readonly vmid: number;
  readonly order: number;
}

export async function cluster(args: string[]): Promise<number> {
  const options = {
    data: { type: 'string' },
    timeout: { type: 'string', default: String(defaultTimeoutSeconds) },
    'resume-on-mains': { type: 'boolean', default: false },
  } as const;
  const { values, positionals } = parseOptions(args, options, true);
  if (positionals.join(' ') !== 'shutdown')
    throw new Problem("use 'ryokan cluster shutdown' or 'ryokan cluster update'", 2);
  if (!/^\d+$/.test(values.timeout)) throw new Problem(`--timeout takes seconds, not '${values.timeout}'`, 2);
  const paths = pathsOf(values.data);
  if (!runningDaemon(paths))
    throw new Problem(`no node runs at ${paths.root}; run this command on another node`);
  // A log on a full disk must not end the shutdown.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});
  const client = daemonClient(paths, { pollMs: 500, retrySeconds: 10 });
  const members = (await client.getOnce('localhost', clusterStatus, {})).filter(
    ({ type }) => type === 'node',
  );
  const steps = new NodeSteps(client, values['resume-on-mains'] === true);
  await shutDownNodes(members, steps, Math.min(Number(values.timeout), maxGuestSeconds));
  return 0;
}

/** A failed step never stops the shutdown, because the power may fail in any case. Rejects at the end instead. */
export async function shutDownNodes(
  members: readonly ClusterNode[],
  steps: Pick<NodeSteps, keyof NodeSteps>,
  timeoutSeconds: number,
  report: (line: string) => void = note,
): Promise<void> {
  const deadline = performance.now() + timeoutSeconds * 1000;
  const secondsLeft = () => (deadline - performance.now()) / 1000;
  const failed = new Set<string>();
  const fail = (node: string, reason: string) => {
    failed.add(node);
    report(`node '${node}': ${reason}`);
  };
  // Guests keep running when only the daemon of their node is down.
  for (const { name, online } of members) if (!online) fail(name, 'it does not respond and is skipped');
  const nodes = members.filter(({ online }) => online);
  const onAll = (step: (node: string) => Promise<unknown>, some = nodes) =>
    Promise.all(some.map(({ name }) => step(name).catch((error: unknown) => fail(name, messageOf(error)))));
  const prepared = new Map(nodes.map((node) => [node.name, onAll((name) => steps.prepare(name), [node])]));
  const stop = async (node: string, guests: readonly RunningGuest[] | undefined) => {
    await prepared.get(node);
    const seconds = Math.max(Math.round(secondsLeft()), Math.min(minGuestSeconds, timeoutSeconds));
    if (guests?.length !== 0)
      await steps.stopGuests(
        node,
        guests?.map(({ vmid }) => vmid),
        seconds,
      );
  };

  const list = (node: string) => steps.runningGuests(node).catch(() => undefined);
  const lists = await Promise.all(nodes.map(({ name }) => within(timeoutSeconds * listingShare, list(name))));
  const guests = lists.flatMap((listed) => listed ?? []);
  const stops = [
    onAll(
      (node) => stop(node, undefined),
      nodes.filter((_node, index) => !lists[index]),
    ),
  ];
  const orders = [...new Set(guests.map(({ order }) => order))].sort((a, b) => b - a);
  for (const [index, order] of orders.entries()) {
    // A guest that overruns its share no longer delays the next order, but still has until the deadline.
    const share = (secondsLeft() - timeoutSeconds * lastOrderShare) / (orders.length - index);
    if (index > 0) await within(share, Promise.all(stops));
    stops.push(
      onAll((node) =>
        stop(
          node,
          guests.filter((guest) => guest.node === node && guest.order === order),
        ),
      ),
    );
  }
  await within(secondsLeft() + maxOverrunSeconds, Promise.all(stops));
  // A guest that was migrating may have arrived in the meantime.
  const stopRemaining = async (node: string) => {
    await stop(node, await steps.runningGuests(node));
    return steps.runningGuests(node);
  };
  await onAll(async (node) => {
    const left = await within(
      Math.max(secondsLeft() + maxOverrunSeconds, minGuestSeconds),
      stopRemaining(node),
    );
    if (!left) throw new Problem('its guests have not stopped in time');
    if (left.length > 0) throw new Problem(`still running: ${left.map(({ vmid }) => vmid).join(' ')}`);
    // Replication gets only the time that the guests have left over. A guest with an outdated replica loses no data.
    const seconds = Math.max(secondsLeft(), minHaSeconds);
    if (!(await within(seconds, steps.finish(node, seconds))))
      report(
        `node '${node}': no time is left for the final replication; its replicated guests may have to wait for this node`,
      );
  });
  // A machine that powers off on mains power stays off, because its firmware never sees the power return.
  const self = nodes.find(({ local }) => local === 1)?.name ?? 'localhost';
  if (await within(upsQuerySeconds, steps.shouldResume(self))) {
    report('mains power has returned, so the nodes stay on and the guests start again');
    failed.clear();
    await onAll((node) => steps.resume(node));
    await onAll((node) => steps.startGuests(node, lists[nodes.findIndex(({ name }) => name === node)]));
    if (failed.size === 0) return;
    throw new Problem(
      `these nodes have not resumed: ${[...failed].join(', ')}. Run 'pvenode leave-ha none' and 'pvenode startall' there`,
    );
  }
  // This node goes last, because it relays the calls to the others.
  for (const isLocal of [false, true])
    await onAll(
      (node) => steps.powerOff(node),
      nodes.filter(({ local }) => (local === 1) === isLocal),
    );
  if (failed.size > 0)
    throw new Problem(
      `the shutdown is incomplete on these nodes, whose guests may still run: ${[...failed].join(', ')}. If such a node is still on, power it off with 'poweroff' there`,
    );
}

/** Resolves to undefined if `work` takes longer. The work continues. */
function within<T>(seconds: number, work: Promise<T>): Promise<T | undefined> {
  const timeout = new Promise<undefined>((resolve) => {
    setTimeout(() => resolve(undefined), Math.max(0, seconds * 1000)).unref();
  });
  return Promise.race([work, timeout]);
}

class NodeSteps {
  constructor(
    private readonly client: ClusterClient,
    private readonly resumesOnMains: boolean,
  ) {}

  async prepare(node: string): Promise<void> {
    // A guest cannot shut down during a backup.
    const stopBackups = async () => {
      const upid = String(await this.client.send(node, backupRun, { node, stop: true }));
      if (parseUpid(upid)) await this.client.waitForTask(upid);
    };
    await Promise.all([this.leaveHa(node), stopBackups().catch((error: unknown) => note(messageOf(error)))]);
  }

  /** Tells HA to neither restart nor move the node's guests. Returns whether HA has released the node. */
  private async leaveHa(node: string): Promise<boolean> {
    return (await this.client.send(node, nodeLeaveHa, { node, ending: 'cluster' })).done === 1;
  }

  /** Without `vmids`, shuts down all guests of the node. */
  async stopGuests(node: string, vmids: readonly number[] | undefined, timeout: number): Promise<void> {
    printLine(`shutting down the guests of node '${node}' within ${timeout} s: ${vmids?.join(' ') ?? 'all'}`);
    const params = { node, timeout, ...(vmids ? { vms: vmids.join(',') } : {}) };
    const upid = await this.client.send(node, nodeStopall, { ...params, 'at-once': true });
    await this.client.waitForTask(upid, (warning) => note(String(warning)));
  }

  /** Returns whether HA has released the node and the final replication has ended. */
  async finish(node: string, timeoutSeconds: number): Promise<boolean> {
    const options = { intervalMs: 1000, timeoutMs: timeoutSeconds * 1000 };
    return (await waitUntil(() => this.leaveHa(node), options)) === true;
  }

  async shouldResume(node: string): Promise<boolean> {
    if (!this.resumesOnMains) return false;
    const units = await this.client.getOnce(node, nodeUps, { node }).catch(() => undefined);
    return (units ?? []).some(
      ({ state, status = '' }) => state === 'online' && !/\b(?:OFF|OB)\b/.test(status),
    );
  }

  /** HA starts its own guests again. */
  async resume(node: string): Promise<void> {
    await this.client.send(node, nodeLeaveHa, { node, ending: 'none' });
  }

  /**
   * Without `guests`, starts those with `onboot`. Does not wait for the task, because the next outage can start
   * a shutdown only after this command has exited.
   */
  async startGuests(node: string, guests: readonly RunningGuest[] | undefined): Promise<void> {
    if (guests?.length === 0) return;
    const selection = guests ? { vms: guests.map(({ vmid }) => vmid).join(','), force: true } : {};
    await this.client.send(node, nodeStartall, { node, ...selection });
  }

  async powerOff(node: string): Promise<void> {
    try {
      await this.client.send(node, nodePower, { node, command: 'shutdown' });
      printLine(`node '${node}' is powering off`);
    } catch (error) {
      // A node that shares its machine or runs without systemd is ready for the loss of power all the same.
      if (!/shares its machine|systemd does not run/.test(messageOf(error))) throw error;
      printLine(`node '${node}' cannot power off its machine; power it off yourself`);
    }
  }

  async runningGuests(node: string): Promise<RunningGuest[]> {
    const { client } = this;
    const [vms, containers] = await Promise.all([
      client.getOnce(node, qemuList, { node }),
      client.getOnce(node, lxcList, { node }),
    ]);
    const running = [...vms, ...containers].filter(({ status }) => status !== 'stopped');
    return Promise.all(
      running.map(async ({ vmid }) => {
        const method = vms.some((vm) => vm.vmid === vmid) ? qemuConfigGet : lxcConfigGet;
        // A guest with an unreadable config must be shut down too.
        const config: object = await client.getOnce(node, method, { node, vmid }).catch(() => ({}));
        return { node, vmid, order: parseStartup('startup' in config ? String(config.startup) : '').order };
      }),
    );
  }
}

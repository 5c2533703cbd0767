/**
 * Implements `./ryokan cluster shutdown`, which shuts down all guests and powers off all nodes, for example
 * when a UPS runs low. All nodes finish a step before the next step begins. The cluster therefore keeps its
 * quorum and its storages until the last guest has stopped.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '@ryokan/api/errors.ts';
import type { DataPaths } from '@ryokan/server/host/paths.ts';
import { pathsOf } from '../node-settings.ts';
import { note, Problem, parseOptions, printLine } from '../terminal.ts';
import { client } from './shutdown-guests.ts';

const defaultGuestTimeoutSeconds = 120;
/** How long HA and the final replication may take after the guests of a node have stopped. */
const haTimeoutMs = 120_000;

interface ClusterNode {
  readonly type: string;
  readonly name: string;
  readonly online?: number;
  readonly local?: number;
}

export async function cluster(args: string[]): Promise<number> {
  const options = {
    data: { type: 'string' },
    timeout: { type: 'string', default: String(defaultGuestTimeoutSeconds) },
  } as const;
  const { values, positionals } = parseOptions(args, options, true);
  if (positionals.join(' ') !== 'shutdown')
    throw new Problem("use 'ryokan cluster shutdown' or 'ryokan cluster update'", 2);
  if (!/^\d+$/.test(values.timeout)) throw new Problem(`--timeout takes seconds, not '${values.timeout}'`, 2);
  const paths = pathsOf(values.data);
  const members = (await get<ClusterNode[]>(paths, '/cluster/status')).filter(({ type }) => type === 'node');
  await shutDownNodes(members, new NodeSteps(paths, values.timeout));
  return 0;
}

/** A failed step never stops the shutdown, because the power may fail in any case. Rejects at the end instead. */
export async function shutDownNodes(
  members: readonly ClusterNode[],
  steps: Pick<NodeSteps, 'leaveHa' | 'stopGuests' | 'finish' | 'powerOff'>,
  report: (line: string) => void = note,
): Promise<void> {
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
  await onAll((node) => steps.leaveHa(node));
  await onAll((node) => steps.stopGuests(node));
  await onAll((node) => steps.finish(node));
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

class NodeSteps {
  constructor(
    private readonly paths: DataPaths,
    private readonly timeoutSeconds: string,
  ) {}

  /** Tells HA to neither restart nor move the node's guests. Returns whether HA has released the node. */
  async leaveHa(node: string): Promise<boolean> {
    const leave = (ending: string) =>
      this.post(node, 'leave-ha', '--ending', ending, '--output-format', 'json');
    // Nodes of an earlier release do not know 'cluster'. By default, their guests also wait during a reboot.
    const { stdout } = await leave('cluster').catch(() => leave('reboot'));
    return (JSON.parse(stdout) as { done: number }).done === 1;
  }

  async stopGuests(node: string): Promise<void> {
    printLine(`shutting down the guests of node '${node}'`);
    await this.post(node, 'vzdump', '--stop', '1').catch((error: unknown) => note(messageOf(error)));
    await this.post(node, 'stopall', '--timeout', this.timeoutSeconds);
  }

  async finish(node: string): Promise<void> {
    // A guest that was migrating may have arrived in the meantime.
    if ((await this.runningGuests(node)).length > 0) await this.stopGuests(node);
    const left = await this.runningGuests(node);
    if (left.length > 0) throw new Problem(`still running: ${left.join(' ')}`);
    for (const end = Date.now() + haTimeoutMs; !(await this.leaveHa(node)); await sleep(1000))
      if (Date.now() > end)
        throw new Problem('high availability or the final replication has not finished in time');
  }

  async powerOff(node: string): Promise<void> {
    try {
      await this.post(node, 'status', '--command', 'shutdown');
      printLine(`node '${node}' is powering off`);
    } catch (error) {
      // A node that shares its machine or runs without systemd is ready for the loss of power all the same.
      if (!/shares its machine|systemd does not run/.test(messageOf(error))) throw error;
      printLine(`node '${node}' cannot power off its machine; power it off yourself`);
    }
  }

  private async runningGuests(node: string): Promise<number[]> {
    const list = (type: string) =>
      get<{ vmid: number; status: string }[]>(this.paths, `/nodes/${node}/${type}`);
    const guests = [...(await list('qemu')), ...(await list('lxc'))];
    return guests.filter(({ status }) => status !== 'stopped').map(({ vmid }) => vmid);
  }

  private post(node: string, path: string, ...options: string[]) {
    return client(this.paths, ['pvesh', 'create', `/nodes/${node}/${path}`, ...options]);
  }
}

async function get<T>(paths: DataPaths, path: string): Promise<T> {
  return JSON.parse((await client(paths, ['pvesh', 'get', path, '--output-format', 'json'])).stdout) as T;
}

/** Forwards ports of the node to the ports that a stack in a private network publishes. */

import { formatPortSpan } from '@ryokan/api/display/port-span.ts';
import { ParameterError, textOf } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { Caller } from '../../access/caller.ts';
import {
  addPortForward,
  forwardRights,
  isInForwardableNetwork,
  removePortForward,
  storedPortForwards,
} from '../../guests/network/port-forwards.ts';
import { portRangeOfGuest } from '../../guests/network/port-ranges.ts';
import { waitForPortRules } from '../../guests/network/port-routing.ts';
import type { Stack } from '../../guests/stack/commands.ts';
import { rememberDroppedForward } from '../../guests/stack/dropped-forwards.ts';
import type { NodePort } from '../../network/port-rules.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { listed } from './findings.ts';
import { isReachable, type Project, type PublishedPort, publishedPorts } from './model.ts';
import { takenPortFindings } from './taken-ports.ts';

type Port = Pick<NodePort, 'port' | 'proto'>;
type StackPort = Pick<PublishedPort, 'port' | 'proto'>;
interface PortRun extends StackPort {
  count: number;
}

const maxRuns = 64;

const labelOf = ({ port, proto }: Port): string => `${port}/${proto}`;
const portsOf = ({ port, proto, count }: Port & { count: number }): Port[] =>
  Array.from({ length: count }, (_, index) => ({ port: port + index, proto }));

export const reachablePorts = (project: Project): string[] => [
  ...new Set(publishedPorts(project).filter(isReachable).map(labelOf)),
];

/** Joins consecutive ports. */
export function runsOf(ports: readonly StackPort[]): PortRun[] {
  const runs: PortRun[] = [];
  for (const { port, proto } of [...ports].sort(
    (a, b) => a.proto.localeCompare(b.proto) || a.port - b.port,
  )) {
    const last = runs.at(-1);
    if (last?.proto === proto && port <= last.port + last.count) last.count = port - last.port + 1;
    else runs.push({ port, proto, count: 1 });
  }
  return runs;
}

/** Returns the node's port that leads to a port of the guest. */
export function nodePortOf({ services, vmid }: Stack, { port, proto }: Port): number | undefined {
  const forward = storedPortForwards(services.store, vmid).find(
    ({ guestPort, count = 1, ...other }) =>
      other.proto === proto && port >= guestPort && port < guestPort + count,
  );
  return forward && forward.port + port - forward.guestPort;
}

export class StackPorts {
  private readonly wanted: PortRun[];
  private readonly rights;

  /**
   * By default, only the ports that are not among the `offered` ones of the last start are forwarded, so that a forward
   * which the user has removed does not return.
   */
  constructor(
    private readonly stack: Stack,
    private readonly caller: Caller,
    private readonly project: Project,
    private readonly offered: readonly string[],
    private readonly forward: boolean | undefined,
  ) {
    const { services, vmid } = stack;
    const known = new Set(forward ? [] : offered);
    const isWanted = (port: PublishedPort) =>
      isReachable(port) && !known.has(labelOf(port)) && nodePortOf(stack, port) === undefined;
    const isPrivate = forward !== false && isInForwardableNetwork(services, vmid);
    this.wanted = isPrivate ? runsOf(publishedPorts(project).filter(isWanted)).slice(0, maxRuns) : [];
    // The guest's owner writes the file, so the range also applies when an administrator applies it.
    const range = portRangeOfGuest(services.store, vmid);
    const rights = forwardRights(caller, services.settings.node, range);
    this.rights =
      rights && caller.can(`/vms/${vmid}`, ['VM.Config.Network']) ? { ...rights, range } : undefined;
  }

  async findings(): Promise<Text[]> {
    const { services } = this.stack;
    const ports = this.wanted.flatMap(portsOf);
    if (ports.length === 0) return [];
    if (!this.rights)
      return [
        msg`[stack.mayNotForward] Only the node and its guests will reach these ports, because you may not forward them: ${listed(ports.map(labelOf))}. Ask an administrator.`,
      ];
    return this.rights.range ? [] : takenPortFindings(services, this.caller, ports);
  }

  /** A forward that fails is only a warning, because the services are running. */
  async apply(task: TaskContext): Promise<void> {
    const { services, vmid } = this.stack;
    if (!this.rights || this.forward === false) return;
    await this.removeUnpublished(task);
    for (const { port: guestPort, proto, count } of this.wanted) {
      const add = (port?: number) =>
        addPortForward(services, { ...this.rights, vmid, guestPort, proto, count, port }, task.user);
      const label = `${formatPortSpan({ port: guestPort, count })}/${proto}`;
      await add(guestPort)
        .catch((error: unknown) => (error instanceof ParameterError ? add() : Promise.reject(error)))
        .then(
          (port) =>
            task.log(
              msg`[stack.forwarded] port ${formatPortSpan({ port, count })} of the node leads to ${label}`,
            ),
          (error: unknown) =>
            task.warn(msg`[stack.notForwarded] Port ${label} is not forwarded: ${textOf(error)}`),
        );
    }
    if (!(await waitForPortRules(services, vmid, task.signal)))
      task.warn(
        msg`[stack.forwardsPending] The ports are not forwarded yet, because the node has not loaded their rules. 'ryokan port-forward list' shows their state, and the node's log has the cause`,
      );
  }

  private async removeUnpublished(task: TaskContext): Promise<void> {
    const { services, vmid } = this.stack;
    const published = new Set(reachablePorts(this.project));
    const dropped = new Set(this.offered.filter((label) => !published.has(label)));
    for (const forward of storedPortForwards(services.store, vmid)) {
      const { guestPort: port, proto, count = 1 } = forward;
      if (this.rights?.delegated && !forward.delegated) continue;
      if (!portsOf({ port, proto, count }).every((one) => dropped.has(labelOf(one)))) continue;
      await rememberDroppedForward(services, forward, task.user);
      await removePortForward(services, forward, task.user);
      task.log(msg`[stack.unforwarded] port ${String(forward.port)} of the node is no longer forwarded`);
    }
  }
}

/** Forwards the ports that a launch publishes. */
import { formatNodePort, formatPortSpan, parsePortSpan } from '@ryokan/api/display/port-span.ts';
import { ParameterError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Caller } from '../access/caller.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { choosePort } from '../guests/network/port-choice.ts';
import {
  addPortForward,
  assertNodeAddress,
  canForwardTo,
  type ForwardRights,
  forwardsOnNode,
  isInForwardableNetwork,
  nodePortMatcher,
  requireForwardRights,
  storedPortForwards,
} from '../guests/network/port-forwards.ts';
import { portRangeOfPool } from '../guests/network/port-ranges.ts';
import { type NodePort, sharesPort } from '../network/port-rules.ts';
import type { LaunchTask } from './steps.ts';
import type { LaunchRequest } from './types.ts';

interface PublishedPort {
  readonly proto: 'tcp' | 'udp';
  readonly guestPort: number;
  readonly count: number;
  /** Undefined for any free port. */
  readonly port: number | undefined;
  readonly nodeAddress: string | undefined;
}

export interface PublishedPorts {
  readonly list: readonly PublishedPort[];
  /** Undefined if the network needs no forwards. */
  readonly rights: ForwardRights | undefined;
}

/** Takes the forms of `docker run --publish`, except for IPv6 addresses. */
export function parsePublishedPort(text: string): PublishedPort {
  const [, address, outer, inner = '', proto] =
    /^(?:(?:(\d+(?:\.\d+){3}):)?([\d-]*):)?([\d-]+)(?:\/(tcp|udp))?$/.exec(text) ?? [];
  const [node, guest] = [parsePortSpan(outer ?? ''), parsePortSpan(inner)];
  if (!guest || (outer && node?.count !== guest.count))
    throw new ParameterError({
      publish: msg`[launch.badPort] '${text}' is not a port such as 80, 8080:80, 5000-5010/udp or 192.0.2.5:8080:80`,
    });
  return {
    proto: proto === 'udp' ? 'udp' : 'tcp',
    guestPort: guest.port,
    count: guest.count,
    port: node?.port,
    nodeAddress: address === '0.0.0.0' ? undefined : address,
  };
}

interface Place {
  readonly pool: string | undefined;
  /** Undefined for a template, which has its own network devices. */
  readonly network: { readonly bridge: string; readonly isNew: boolean } | undefined;
}

/** Throws if the caller may not forward the ports, or if one is taken. */
export async function planPorts(
  services: GuestServices,
  caller: Caller,
  { publish = [], node, count = 1 }: LaunchRequest,
  { pool, network }: Place,
): Promise<PublishedPorts | undefined> {
  if (publish.length === 0) return undefined;
  const list = publish.map(parsePublishedPort);
  if (network && !network.isNew && !canForwardTo(services, network.bridge))
    return { list, rights: undefined };
  const rights = requireForwardRights(caller, node, portRangeOfPool(services.store, pool));
  if (count > 1 && list.some(({ port }) => port !== undefined))
    throw new ParameterError({
      publish: msg`[launch.portOfSeveral] a port of the node leads to only one guest. Omit it to give each guest a free one`,
    });
  await assertAvailable(services, list, rights).catch((error: unknown) => {
    // The parameters of a forward have other names.
    const [text] = error instanceof ParameterError ? Object.values(error.texts) : [];
    throw text === undefined ? error : new ParameterError({ publish: text });
  });
  return { list, rights };
}

/** A free port must not be one that a later entry names. */
const namedFirst = (list: readonly PublishedPort[]): PublishedPort[] =>
  list.toSorted((a, b) => Number(a.port === undefined) - Number(b.port === undefined));

async function assertAvailable(
  services: GuestServices,
  list: readonly PublishedPort[],
  rights: ForwardRights,
) {
  const { store, settings } = services;
  const neededByNode = await nodePortMatcher(services);
  const stored = storedPortForwards(store);
  const others = rights.delegated ? stored : forwardsOnNode(store, stored, settings.node);
  const own: (NodePort & { readonly vmid: number })[] = [];
  for (const wanted of namedFirst(list)) {
    const { port, nodeAddress } = wanted;
    if (nodeAddress !== undefined) await assertNodeAddress(services, settings.node, nodeAddress);
    if (port !== undefined && own.some((other) => sharesPort(other, { ...wanted, port })))
      throw new ParameterError({
        publish: msg`[launch.portTwice] port ${String(port)} of the node is listed twice`,
      });
    const wish = { ...wanted, ...rights, vmid: 0 };
    own.push({ ...wish, port: choosePort(wish, { rivals: [...others, ...own], own, neededByNode }) });
  }
}

/** A port that has been taken since the plan gives a warning, because the guest exists and can get another one. */
export async function publishPorts(
  services: GuestServices,
  ports: PublishedPorts | undefined,
  vmid: number,
  task: LaunchTask,
): Promise<void> {
  if (!ports) return;
  const inGuest = ({ guestPort, count }: PublishedPort) => formatPortSpan({ port: guestPort, count });
  if (!ports.rights || !isInForwardableNetwork(services, vmid))
    return task.log(
      msg`[launch.portsNotNeeded] no port is forwarded, because guest ${vmid} is not in a private network. Connect to its own address, on port ${ports.list.map(inGuest).join(', ')}`,
    );
  for (const wanted of namedFirst(ports.list)) {
    try {
      const port = await addPortForward(services, { ...wanted, ...ports.rights, vmid }, task.user);
      task.log(
        msg`[launch.portForwarded] port ${formatNodePort({ ...wanted, port })} of the node leads to port ${inGuest(wanted)} of guest ${vmid}`,
      );
    } catch (error) {
      task.warn(
        msg`[launch.portNotForwarded] Port ${inGuest(wanted)} of guest ${vmid} is not forwarded: ${textOf(error)}`,
      );
    }
  }
}

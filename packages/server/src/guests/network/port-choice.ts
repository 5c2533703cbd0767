/** Chooses the ports of the node for a new forward, or says why the requested ones cannot be used. */
import { lastPort, type PortSpan } from '@ryokan/api/display/port-span.ts';
import { ParameterError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { maxSingleRules, type NodePort, sharesPort } from '../../network/port-rules.ts';
import { defaultForwardLimit, isInRange, type PortRange } from './port-ranges.ts';

const automaticPorts: PortRange = { first: 2200, last: 65_535 };

export interface PortWish extends Omit<NodePort, 'port'> {
  readonly vmid: number;
  readonly guestPort: number;
  readonly port?: number | undefined;
  readonly range?: PortRange | undefined;
  readonly delegated?: boolean | undefined;
}

export interface PortUse {
  /** The forwards whose ports are not available. */
  readonly rivals: readonly (NodePort & { readonly vmid: number })[];
  /** The other forwards of the guest, which count toward its limit. */
  readonly own: readonly PortSpan[];
  /** Returns the first of the ports that the node needs. */
  neededByNode(ports: NodePort): number | undefined;
}

export const isSpanInRange = (range: PortRange | undefined, span: PortSpan): boolean =>
  isInRange(range, span.port) && isInRange(range, lastPort(span));

/** Returns the reason why the forward cannot begin at `port`, and the next port that is worth trying. */
function conflictAt(wish: PortWish, use: PortUse, port: number): { text: Text; next: number } | undefined {
  const wanted = { ...wish, port };
  const needed = use.neededByNode(wanted);
  if (needed !== undefined)
    return {
      text: msg`[network.forwardPortOfNode] the node itself needs port ${String(needed)}; choose another port`,
      next: needed + 1,
    };
  const other = use.rivals.find((rival) => sharesPort(rival, wanted));
  if (!other) return undefined;
  const taken = String(Math.max(port, other.port));
  const text = wish.delegated
    ? msg`[network.forwardPortUsed] port ${taken} is already forwarded; choose another port`
    : msg`[network.forwardPortTaken] port ${taken} is already forwarded to guest ${other.vmid}; choose another port`;
  return { text, next: lastPort(other) + 1 };
}

function freePort(wish: PortWish, use: PortUse): number {
  const { guestPort, count = 1, range } = wish;
  // Protocols that use a range, such as RTP and FTP, tell their clients the port numbers.
  const mayKeepPorts = count > 1 && (!range || isSpanInRange(range, { port: guestPort, count }));
  if (count > maxSingleRules || (mayKeepPorts && !conflictAt(wish, use, guestPort))) return guestPort;
  const { first, last } = range ?? automaticPorts;
  let port = first;
  while (lastPort({ port, count }) <= last) {
    const conflict = conflictAt(wish, use, port);
    if (!conflict) return port;
    port = conflict.next;
  }
  throw new ParameterError({
    port: msg`[network.forwardRangeFull] all ports of the range ${`${first}-${last}`} are in use; remove a forward, or ask for a larger range`,
  });
}

/** Returns the first port of the forward. Throws ParameterError. */
export function choosePort(wish: PortWish, use: PortUse): number {
  const { vmid, guestPort, count = 1, range, delegated } = wish;
  const port = wish.port ?? freePort(wish, use);
  const refusal = (text: Text) => new ParameterError({ port: text });
  const allowed = range ?? { first: 1, last: 65_535 };
  if (!isSpanInRange(allowed, { port, count }))
    throw refusal(
      msg`[network.forwardOutsideRange] choose a port in the range ${`${allowed.first}-${allowed.last}`}`,
    );
  if (count > maxSingleRules && port !== guestPort)
    throw refusal(
      msg`[network.forwardRangeShifted] a range of more than ${maxSingleRules} ports needs the same port numbers on the node and in the guest`,
    );
  const conflict = conflictAt(wish, use, port);
  if (conflict) throw refusal(conflict.text);
  const limit = range?.limit ?? defaultForwardLimit;
  const used = use.own
    .filter((other) => isInRange(range, other.port))
    .reduce((sum, other) => sum + (other.count ?? 1), 0);
  if (delegated && used + count > limit)
    throw refusal(
      count === 1
        ? msg`[network.forwardLimit] guest ${vmid} has reached its limit of ${limit} forwarded ports; remove one first`
        : msg`[network.forwardRangeOverLimit] guest ${vmid} may have ${limit} forwarded ports, and each port of a range counts; choose a smaller range`,
    );
  return port;
}

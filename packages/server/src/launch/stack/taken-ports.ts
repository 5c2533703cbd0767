/** Names the guest or program that has a port of the node which a stack publishes. */
import { msg, type Text } from '@ryokan/api/text.ts';
import type { Caller } from '../../access/caller.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestName } from '../../guests/guest-name.ts';
import { forwardsOnNode, nodePortMatcher, storedPortForwards } from '../../guests/network/port-forwards.ts';
import { listeningPorts, type NodePort, sharesPort } from '../../network/port-rules.ts';
import { printable } from '../../util/text/printable.ts';
import { listed } from './findings.ts';

/** Returns one warning for each holder. The caller must be allowed to forward any port of the node. */
export async function takenPortFindings(
  services: GuestServices,
  caller: Pick<Caller, 'can'>,
  ports: readonly NodePort[],
): Promise<Text[]> {
  const { store, settings } = services;
  const neededByNode = await nodePortMatcher(services);
  const isOfNode = (port: NodePort) => neededByNode(port) !== undefined;
  const listeners = ports.some(isOfNode) ? await listeningPorts({ withPrograms: true }) : [];
  const forwards = forwardsOnNode(store, storedPortForwards(store), settings.node);
  /** Returns a VMID, the name of a program, '' for the node itself, or undefined if the port is free. */
  const holderOf = (port: NodePort): number | string | undefined => {
    if (!isOfNode(port)) return forwards.find((forward) => sharesPort(forward, port))?.vmid;
    if (port.proto === 'tcp' && port.port === settings.port) return '';
    return listeners.find((listener) => sharesPort(listener, port))?.program ?? '';
  };
  return [...Map.groupBy(ports, holderOf)].flatMap(([holder, held]) => {
    if (holder === undefined) return [];
    const labels = listed(held.map(({ port, proto }) => `${port}/${proto}`));
    if (holder === '')
      return msg`[stack.portsOfNode] The node needs these ports for its own services, such as the Web UI, so others are forwarded instead: ${labels}`;
    if (typeof holder === 'string')
      return msg`[stack.portsOfProgram] The program '${printable(holder)}' on the node uses these ports, so others are forwarded instead: ${labels}`;
    const guest = caller.can(`/vms/${holder}`, ['VM.Audit'])
      ? guestName(store, holder)
      : msg`[guest.byVmid] guest ${holder}`;
    return msg`[stack.portsOfGuest] These ports of the node already lead to ${guest}, so others are forwarded instead: ${labels}`;
  });
}

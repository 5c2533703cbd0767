/** Returns warnings to show before a guest is added to HA. None of them prevents adding it. */

import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { type Members, readMembers, votersOf } from '../cluster/members-document.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { guestOwner } from '../guests/core/guest-store.ts';
import { isLabNode, type NodeSettings } from '../host/node-settings.ts';
import { usesReservations } from '../storage/hardware/san/reservations.ts';
import type { HaServices } from './cluster-state.ts';
import { vmidOf } from './configuration.ts';
import { fenceMethod, readKernelClients, resetDeadlineSeconds } from './runtime/fence-method.ts';
import { singleLinkAdvice } from './single-link.ts';

export async function adviceFor(
  services: GuestServices & HaServices & { readonly settings: NodeSettings },
  sid: string,
): Promise<AnyText[]> {
  const vmid = vmidOf(sid);
  const members = readMembers(services.store);
  if (!members)
    return [msg`[ha.adviceNoCluster] This node is not in a cluster, so no other node can start the guest`];
  const seconds = resetDeadlineSeconds(services.store);
  // The node covers these volumes once the guest runs under HA.
  const coveredVolumes = {
    has: (volid: string) => usesReservations(services.storage.config(parseVolumeId(volid).storage)),
  };
  const reset =
    guestOwner(services.store, vmid) &&
    fenceMethod(services, vmid, { ...(await readKernelClients(services.paths)), coveredVolumes }) ===
      'reset' &&
    msg`[ha.adviceReset] The writes of guest ${vmid} to its shared storage cannot be held back. After ${seconds} s without contact with the cluster, its node is reset with all of its guests, and a failover waits for that. The datacenter option 'ha' sets this time (reset-deadline)`;
  const others = Object.keys(members.nodes).filter((node) => node !== guestOwner(services.store, vmid)?.node);
  const blockingReasons = others.map((node) => services.ha.env.recoveryBlockingReason(sid, node));
  const hasNoTarget = others.length > 0 && blockingReasons.every((reason) => reason !== undefined);
  const noWitness = missingWitnessAdvice(members);
  return [
    ...(noWitness ? [noWitness] : []),
    ...(others.length === 0
      ? [msg`[ha.adviceOnlyNode] The cluster has no other node that could run the guest`]
      : []),
    ...(hasNoTarget
      ? [msg`[ha.adviceNoTarget] No other node can run the guest: ${blockingReasons[0] ?? ''}`]
      : []),
    ...(reset ? [reset] : []),
    ...singleLinkAdvice(services.store, { isLab: isLabNode(services.settings) }),
  ];
}

/** Warns of HA in a cluster of two nodes, of which only one has a vote. */
export function missingWitnessAdvice(members: Members | undefined): AnyText | undefined {
  if (!members || Object.keys(members.nodes).length < 2) return undefined;
  const [voter, ...others] = votersOf(members);
  if (voter === undefined || others.length > 0) return undefined;
  return msg`[ha.adviceNoWitness] The cluster has no witness, so only node '${voter}' has a vote. If that node fails, no guest fails over, and the HA guests of the other node stop working too. Add a witness with 'pvecm qdevice setup', or a third node`;
}

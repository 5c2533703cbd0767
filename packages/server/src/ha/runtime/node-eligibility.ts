/** Determines from the config whether a node can run a guest that belongs to another node. */

import { messageOf } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { loadGuest } from '../../guests/guest.ts';
import { hasDevice, nodeDevices } from '../../migration/qemu/node-devices.ts';
import { replicaBlockingReason, replicationJobs } from '../../replication/jobs.ts';
import { isForNode, isOn, isShared } from '../../storage/storage-config.ts';

/**
 * Returns why the node cannot run the guest, or undefined if no reason is known. `isPlanned` means that the
 * guest's node is online and will update the replica before the move, so the replica's age does not matter.
 */
export function nodeBlockingReason(
  services: GuestServices,
  vmid: number,
  node: string,
  isPlanned = false,
): string | undefined {
  const { store, storage } = services;
  const owner = guestOwner(store, vmid);
  if (!owner || owner.node === node) return undefined;
  try {
    const guest = loadGuest(services, vmid);
    const bound = nodeDevices(guest.config.properties).find((device) => !hasDevice(store, device, node));
    if (bound?.mapping)
      return `mapping '${bound.mapping.id}' of its device ${bound.key} has no entry for node '${node}'`;
    if (bound) return `it uses the device ${bound.key} of node '${guest.node}'`;
    const disks = guest.disks();
    const local = disks.filter(({ volid }) => !isShared(storage.config(parseVolumeId(volid).storage)));
    const isReplicated = replicationJobs(store).some((job) => job.vmid === vmid && job.target === node);
    if (isReplicated && local.length > 0) {
      const volids = local.map(({ volid }) => volid);
      const problem = replicaBlockingReason(store, { vmid, node, volids, atAnyAge: isPlanned });
      if (problem) return String(problem);
    }
    for (const { key, volid } of disks) {
      const name = parseVolumeId(volid).storage;
      const config = storage.config(name);
      if (!isShared(config) && !isReplicated)
        return `its disk ${key} is on the storage '${name}', which is not shared`;
      if (!isForNode(config, node) || isOn(config.properties.disable))
        return `node '${node}' does not have the storage '${name}' of its disk ${key}`;
    }
    return undefined;
  } catch (error) {
    return messageOf(error);
  }
}

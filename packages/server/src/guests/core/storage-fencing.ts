/**
 * Implements storage fencing. Before a guest starts on another node, processes on the failed node lose access
 * to its disks.
 */

import { messageOf } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import type { ConfigRules } from './driver.ts';
import type { GuestServices } from './guest-services.ts';
import { readGuest } from './guest-store.ts';
import { attachedVolumesIn } from './owned-volumes.ts';

/**
 * Fences a guest's disks. Call this only after a transaction has decided the guest's start or new owner, so
 * that no other node is entitled to have the disks open. For storages without fencing, safety relies on the
 * watchdog timeout alone.
 */
export async function fenceDisks(services: GuestServices, rules: ConfigRules, vmid: number): Promise<void> {
  const { store, settings, storage, log } = services;
  const { properties } = readGuest(store, rules.type, settings.node, vmid).file;
  const fence = async (volid: string) => {
    const { storage: storageId, name } = parseVolumeId(volid);
    await (await storage.driver(storageId)).seize?.(name);
  };
  const disks = attachedVolumesIn(properties, rules);
  await Promise.all(
    disks.map(({ volid }) =>
      fence(volid).catch((error: unknown) =>
        log.warn({ vmid, volid, reason: messageOf(error) }, 'other nodes may still have a disk open'),
      ),
    ),
  );
}

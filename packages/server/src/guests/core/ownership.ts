/**
 * Tracks which node owns a guest. The owner is recorded in the path of the guest's config and in the
 * cluster-wide `vmlist/<vmid>`. Both change in one transaction, so a guest always has exactly one owner.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { type ConfigStore, ConflictError, type Write } from '../../config-store/store.ts';
import { type GuestConfigFile, serializeConfigFile } from './config/config-file.ts';
import { claimPath, type GuestType, guestPath, readGuest } from './guest-store.ts';

export interface Handover {
  readonly type: GuestType;
  readonly vmid: number;
  readonly from: string;
  readonly to: string;
  /** Committed in the same transaction. */
  readonly relatedWrites?: readonly Write[];
}

/**
 * Transfers a guest to another node and applies `edit` to its config. Rejects with 'conflict' on a concurrent
 * modification.
 */
export async function handOver(
  store: ConfigStore,
  { type, vmid, from, to, relatedWrites = [] }: Handover,
  author: string,
  edit: (file: GuestConfigFile) => GuestConfigFile = (file) => file,
): Promise<void> {
  const guest = readGuest(store, type, from, vmid);
  const claim = store.get(claimPath(vmid));
  const target = guestPath(type, to, vmid);
  try {
    await store.commit(
      [
        { path: guest.path, revision: guest.revision },
        { path: claimPath(vmid), revision: claim?.revision ?? 0 },
        { path: target, revision: 0 },
      ],
      [
        { path: guest.path, text: null },
        { path: claimPath(vmid), text: `${type} ${to}\n` },
        { path: target, text: serializeConfigFile(edit(guest.file), type) },
        ...relatedWrites,
      ],
      { author },
    );
  } catch (error) {
    if (!(error instanceof ConflictError)) throw error;
    throw new RyokanError(
      'conflict',
      msg`[guest.movedMeanwhile] guest ${vmid} was changed at the same time. Try again`,
      { context: { vmid } },
    );
  }
}

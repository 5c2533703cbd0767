/** Removes the volumes that a request about their guest covers, such as a destroy, a move or a forced restore. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { StorageManager } from '../core/manager.ts';
import { assertNoForeignUser, mayHaveOtherHosts } from './disk-activity.ts';
import { originOf } from './origin.ts';

interface Services {
  readonly storage: StorageManager;
  readonly store: ConfigStore;
  readonly paths: { readonly root: string; readonly run: string };
}

type Context = Pick<TaskContext, 'warn'>;

export interface CheckedRemoval {
  readonly volid: string;
  /** Returns false if the volume did not exist. */
  remove(): Promise<boolean>;
}

function falseIfMissing(error: unknown): false {
  if (error instanceof RyokanError && error.code === 'not-found') return false;
  throw error;
}

/** Returns true if the node from whose config this one was restored may still use the volume. */
export async function mayBelongToOriginal(services: Services, volid: string): Promise<boolean> {
  const { storage } = services;
  if (!originOf(services, volid).isInherited) return false;
  const exists = await storage.info(volid).then(() => true, falseIfMissing);
  return exists && mayHaveOtherHosts(storage.config(parseVolumeId(volid).storage));
}

/** For a volume that no config refers to. Returns true unless its storage is private or this node has allocated it. */
export async function mayBelongToOtherHost(services: Services, volid: string): Promise<boolean> {
  const config = services.storage.config(parseVolumeId(volid).storage);
  return (await mayHaveOtherHosts(config)) && !originOf(services, volid).isCreatedHere;
}

export const keptForOriginal = (volid: string): Text =>
  msg`[storage.keptForOriginal] '${volid}' was kept, because this node was restored with restore-node, and the original node may still use the volume. If it does not, run: pvesm free ${volid}`;

/**
 * Returns the removals that may go ahead, and throws 'state' if one of those volumes has a user. A volume that may
 * belong to the original node is left out with a warning. Without a config, it is then listed as of unknown origin.
 */
export async function checkRemovals(
  services: Services,
  volids: Iterable<string>,
  context: Context,
): Promise<CheckedRemoval[]> {
  const own: string[] = [];
  for (const volid of volids) {
    if (await mayBelongToOriginal(services, volid)) context.warn(keptForOriginal(volid));
    else own.push(volid);
  }
  await assertNoForeignUser(services, own);
  return own.map((volid) => ({
    volid,
    remove: () => services.storage.remove(volid, 'requested').then(() => true, falseIfMissing),
  }));
}

/** Checks and removes one volume. Returns false if it is kept or did not exist. */
export async function removeGuestVolume(
  services: Services,
  volid: string,
  context: Context,
): Promise<boolean> {
  const [removal] = await checkRemovals(services, [volid], context);
  return removal?.remove() ?? false;
}

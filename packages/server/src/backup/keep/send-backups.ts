/**
 * Copies backups to a storage that is only available on another cluster node. That node pulls the backups
 * from this one.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { backupFetch } from '@ryokan/api/methods/backup/backup-verification.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { workingAddress } from '../../cluster/links/working-address.ts';
import { readMembers } from '../../cluster/members-document.ts';
import { clusterClient } from '../../cluster/rpc/cluster-client.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { waitForCopy } from '../../storage/copy/streams/node-copy.ts';
import { isForNode } from '../../storage/core/config/storage-config.ts';
import { FolderDatastore } from '../../storage/datastore/folder-datastore.ts';
import { serveFolder } from '../../storage/datastore/node-folder.ts';
import type { TaskContext } from '../../tasks/task.ts';

/** Returns a node on which the storage is available, or undefined if it is available on this node. */
export function otherNodeOf(
  { storage, store, settings }: Pick<GuestServices, 'storage' | 'store' | 'settings'>,
  to: string,
): string | undefined {
  const config = storage.config(to);
  if (isForNode(config, settings.node)) return undefined;
  const members = readMembers(store)?.nodes ?? {};
  return splitList(config.properties.nodes ?? '').find((node) => Object.hasOwn(members, node));
}

export async function sendBackups(
  services: GuestServices,
  { from, to, vmids, decrypt }: BackupCopyRequest,
  node: string,
  task: TaskContext,
): Promise<void> {
  const { datastore } = await services.storage.driver(from);
  if (!(datastore instanceof FolderDatastore))
    throw new RyokanError(
      'unsupported',
      msg`[backup.copyThere] '${from}' is not a directory of this node. Copy its backups on node '${node}'`,
    );
  const host = await workingAddress(services.store, services.settings.node, node);
  const served = await serveFolder(datastore.place, host, datastore.context.suspects);
  try {
    const params = { from, ...served.address, ...(vmids ? { vmids: [...vmids].join(',') } : {}) };
    const client = clusterClient(services, { signal: task.signal, pollMs: 250 });
    const upid = await client.send(node, backupFetch, {
      ...params,
      ...(decrypt && { decrypt }),
      node,
      storage: to,
    });
    task.log(msg`[backup.nodeFetches] node '${node}' fetches the backups: ${upid}`);
    await waitForCopy(client, node, upid, task);
  } finally {
    served.close();
  }
}

export interface BackupCopyRequest {
  readonly from: string;
  readonly to: string;
  /** Guests whose backups are copied. Defaults to all guests. */
  readonly vmids?: ReadonlySet<number> | undefined;
  /** Stores encrypted backups without encryption if the target has no key. */
  readonly decrypt?: boolean | undefined;
  /** The new backups are deduplicated, whatever the storage writes by default. */
  readonly areDeduplicated?: boolean;
}

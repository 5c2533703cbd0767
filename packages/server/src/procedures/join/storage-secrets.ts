/** Transfers a joining node's storage passwords and encryption keys, because the cluster's config replaces its own. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Write } from '../../config-store/store.ts';
import { retainedKeyFolder, secretWrites, storedSecrets } from '../../storage/core/driver-host.ts';
import { importDiskKeys } from '../../storage/images/disk-keys.ts';
import { type Renames, storagesOf } from './join-plan.ts';
import type { PlanParts } from './plan-parts.ts';

/** Returns the writes for the secrets that the cluster lacks. Throws if an encrypted disk would lose its key. */
export function storageSecretWrites(
  { node, own, cluster }: Pick<PlanParts, 'node' | 'own' | 'cluster'>,
  renames: Pick<Renames, 'storages'>,
): Write[] {
  const diskKeys = importDiskKeys(own, cluster);
  for (const vmid of diskKeys.conflicts) {
    const encryptedDisk = new RegExp(`(?:vm|base)-${vmid}-[^\\s,]*\\.luks`);
    if (own.list(`nodes/${node}/`).some(({ text }) => encryptedDisk.test(text)))
      throw new RyokanError(
        'conflict',
        msg`[join.diskKeyTaken] the cluster has another disk encryption key for VMID ${vmid}. Clone the guest to a VMID that the cluster has never used, remove the original, and join again`,
      );
  }
  const known = new Set(storagesOf(cluster).map(({ storage }) => storage));
  const writes = [
    ...diskKeys.writes,
    ...own.list(retainedKeyFolder).filter(({ path }) => !cluster.get(path)),
    ...storagesOf(own).flatMap(({ storage }) => {
      const name = renames.storages.get(storage) ?? storage;
      return known.has(name) ? [] : secretWrites(cluster, name, storedSecrets(own, storage));
    }),
  ];
  return [...new Map(writes.map(({ path, text }) => [path, text]))]
    .filter(([path, text]) => text !== (cluster.get(path)?.text ?? null))
    .map(([path, text]) => ({ path, text }));
}

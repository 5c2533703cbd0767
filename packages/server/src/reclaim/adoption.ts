/** Puts the backups of earlier guests and other sites under the retention of the guest that has their VMID now. */
import { createHash } from 'node:crypto';
import { digestMismatch, RyokanError } from '@ryokan/api/errors.ts';
import { markBackups } from '@ryokan/api/retention.ts';
import { msg } from '@ryokan/api/text.ts';
import { adoptionOf, updateBackupState } from '../backup/core/guest-state.ts';
import { settleOwnership } from '../backup/core/ownership.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { readGuest, requireGuestOwner } from '../guests/core/guest-store.ts';
import { identityOf } from '../guests/core/identity.ts';
import { attributeBackups, readBackups } from './backups.ts';
import { upcomingPrunesOn } from './retentions.ts';

interface AdoptionRequest {
  readonly storage: string;
  readonly vmid: number;
  readonly digest?: string | undefined;
}

/** Throws if there is nothing to adopt, if no retention would apply, or if the plan does not have the given digest. */
export async function planAdoption(services: GuestServices, request: AdoptionRequest, signal: AbortSignal) {
  const { storage, vmid } = request;
  const { type, node } = requireGuestOwner(services.store, vmid);
  const guest = identityOf(readGuest(services.store, type, node, vmid).file.properties);
  const volumes = await services.storage.list(storage, { content: 'backup', vmid });
  const all = await attributeBackups(
    services,
    volumes,
    await readBackups(services, storage, volumes, signal),
  );
  if (!all.some(({ isAdoptable }) => isAdoptable))
    throw new RyokanError(
      'state',
      msg`[reclaim.nothingToAdopt] storage '${storage}' has no readable backup that guest ${vmid} can adopt. To list the candidates, run: pvesm reclaimable`,
    );
  const prunes = upcomingPrunesOn(services, storage)(vmid);
  if (prunes.length === 0)
    throw new RyokanError(
      'state',
      msg`[reclaim.adoptWithoutRetention] no retention applies to guest ${vmid} on storage '${storage}' of this node. Set one in its backup job first, or remove the backups`,
    );
  const counted = all.filter(
    ({ relation, isAdoptable }) => isAdoptable || relation === 'own' || relation === 'adopted',
  );
  // An adopted backup belongs to no job, so it stays while any of them would keep it.
  const kept = new Set(
    prunes.flatMap(({ retention, atMs }) => {
      // A prune follows a new backup, which takes one of the places.
      const next = { volid: '', type, vmid, ctime: Math.max(atMs / 1000, (counted[0]?.ctime ?? 0) + 1) };
      const marks = markBackups([...counted, next], retention);
      return counted.filter((_, index) => marks[index] !== 'remove');
    }),
  );
  const backups = counted
    .filter(({ relation }) => relation !== 'own')
    .map((backup) => ({
      volid: backup.volid,
      mark: kept.has(backup) ? ('keep' as const) : ('remove' as const),
    }));
  const digest = createHash('sha256')
    .update(JSON.stringify([guest, backups]))
    .digest('hex');
  if ((request.digest ?? digest) !== digest) throw digestMismatch();
  return { guest, preview: { backups, digest } };
}

export async function adopt(services: GuestServices, request: AdoptionRequest, signal: AbortSignal) {
  const { guest, preview } = await planAdoption(services, request, signal);
  await settleOwnership(services, request.vmid);
  const earlier = adoptionOf(services.store, request.vmid)?.volumes ?? [];
  const volumes = [...new Set([...earlier, ...preview.backups.map(({ volid }) => volid)])];
  await updateBackupState(services.store, request.vmid, { adopted: { guest, volumes } });
  return preview;
}

/** Describes the removal of a volume for a dry run. */

import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { deletedBackups } from '../../backup/keep/former-guests.ts';
import { isInDryRun, reportConsequences } from '../../config-store/dry-run.ts';
import { heldConsequences } from '../../guests/core/trash/held-consequences.ts';
import type { Services } from '../../node/services.ts';
import type { Volume } from '../../storage/core/manager.ts';
import { volumeDependents } from './dependents.ts';

/** The caller has been authorized to remove the volume, and may therefore see it. */
export async function reportVolumeDeletion(services: Services, volume: Volume, signal: AbortSignal) {
  if (!isInDryRun()) return;
  const { volid, content, size } = volume;
  const visibleWith = {
    path: `/storage/${parseVolumeId(volid).storage}`,
    privileges: [
      'Datastore.Audit',
      'Datastore.Allocate',
      'Datastore.AllocateSpace',
      'Datastore.AllocateTemplate',
    ],
  } as const;
  const deleted =
    content === 'backup'
      ? await deletedBackups(services, [volume], signal)
      : [{ action: 'delete', kind: 'volume', id: volid, name: volid, size } as const];
  reportConsequences(deleted.map((item) => ({ ...item, visibleWith })));
  reportConsequences(heldConsequences(services, [volid]));
  reportVolumeDependents(services, volid);
}

export function reportVolumeDependents(services: Services, volid: string): void {
  if (isInDryRun()) reportConsequences(volumeDependents(services, volid));
}

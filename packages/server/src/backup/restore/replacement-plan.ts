/** Reports in a dry run what a forced restore would do to the disks of the present guest. */
import { msg } from '@ryokan/api/text.ts';
import { isInDryRun, reportConsequences } from '../../config-store/dry-run.ts';
import { newConfigFile } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { type GuestType, guestOwner, lockOf, readGuest } from '../../guests/core/guest-store.ts';
import { identityOf } from '../../guests/core/identity.ts';
import { withoutForeignReferences } from '../../guests/core/owned-volumes.ts';
import { planDisposal, reportDisposal } from '../../guests/core/trash/move-in.ts';
import { mayBelongToOriginal } from '../../storage/deletion/guest-volumes.ts';
import { classifyOldVolumes, volumesIn } from '../core/replaced-volumes.ts';
import { withBackup } from '../core/source.ts';
import { backupStrategies } from '../strategies.ts';
import { configToRestore } from './preflight.ts';
import { keptOutsideTrash, planReplacement } from './replaced-guest.ts';
import { snapshotsOnRetained } from './replaced-snapshots.ts';

interface Params {
  readonly vmid: number;
  readonly 'keep-replaced'?: number | undefined;
  readonly 'remove-first'?: boolean | undefined;
  readonly 'allow-identity-mismatch'?: boolean | undefined;
}

/** Only the config of the backup is read. The restore keeps a disk whose data turns out to be missing from it. */
export async function reportReplacedDisks(
  services: GuestServices,
  { type, archive }: { readonly type: GuestType; readonly archive: string },
  params: Params,
  signal: AbortSignal,
): Promise<void> {
  const { store, settings, storage } = services;
  const { vmid, 'keep-replaced': days } = params;
  if (!isInDryRun() || !guestOwner(store, vmid) || lockOf(services, vmid) === 'create') return;
  const strategy = backupStrategies[type];
  const saved = await withBackup(storage, archive, (source) => configToRestore(source, type, signal));
  const backedUp = Object.fromEntries(
    volumesIn(strategy.driver, saved).flatMap(({ key }) => {
      const text = saved[key] ?? '';
      return !key.startsWith('unused') && strategy.restorer.replacesVolume(key, text, text)
        ? [[key, text] as const]
        : [];
    }),
  );
  const silent = { log() {}, warn() {} };
  const replacement = planReplacement(
    services,
    strategy,
    vmid,
    {
      before: readGuest(store, type, settings.node, vmid).file,
      restored: newConfigFile({}),
      backedUp,
    },
    { allowsIdentityMismatch: params['allow-identity-mismatch'], identity: identityOf(saved) },
    silent,
  );
  const { replaced, savedStates } = classifyOldVolumes(strategy, vmid, replacement);
  const spared = await keptOutsideTrash(services, replaced, days);
  const removable: string[] = [];
  for (const volid of withoutForeignReferences(
    services,
    vmid,
    [...replaced.filter((volid) => !spared.includes(volid)), ...savedStates],
    silent,
  ))
    if (!(await mayBelongToOriginal(services, volid))) removable.push(volid);
  reportDisposal(await planDisposal(services, removable, params['remove-first'], days), vmid);
  if (replacement.isOtherGuest) return;
  const { before } = replacement;
  const restored = newConfigFile(strategy.restorer.retainedVolumes?.(before.properties, saved) ?? {});
  reportConsequences(
    snapshotsOnRetained(strategy, vmid, { before, restored }).map(({ snapshot, key }) => ({
      action: 'delete',
      kind: 'snapshot',
      id: snapshot,
      vmid,
      name: msg`[consequence.snapshotPart] the data of ${key} in snapshot '${snapshot}'`,
    })),
  );
}

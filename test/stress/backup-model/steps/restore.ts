/** Steps that restore and boot-test backups. */
import { readdirSync } from 'node:fs';
import {
  type Backup,
  type Content,
  type Guest,
  type GuestData,
  isBackedUp,
  volumeStorages,
} from '../model.ts';
import type { Simulation } from '../simulation.ts';
import { stopped } from './guests.ts';
import { apiCall, faultsFor, pickAny, type Step, vmids } from './step.ts';
import { writeTo } from './write.ts';

/** A volume that is excluded from backups either stays attached with its data, or is new and empty. */
function restoredData(backup: Backup, before: Guest | undefined, found: Guest | undefined): GuestData {
  const excluded = Object.entries(found?.volids ?? {})
    .filter(([key]) => !isBackedUp(key))
    .map(([key, volid]) => [
      key,
      before?.volids[key] === volid ? (before.contents[key] as Content) : new Map(),
    ]);
  return { contents: { ...backup.contents, ...Object.fromEntries(excluded) }, snapshots: new Map() };
}

export const restore: Step = async (simulation) => {
  const { model, random } = simulation;
  const backup = pickAny(simulation, model.backups.values());
  if (!backup) return;
  const vmid = random.chance(0.6) ? backup.vmid : random.pick(vmids[backup.type]);
  // A guest that has returned from the trash may have a VMID that a guest of the other type had.
  if ((model.guests.get(vmid) ?? backup).type === backup.type) await restoreTo(simulation, backup, vmid);
};

/** A plain restore uses none of the options that change what happens to the present disks. */
export async function restoreTo(
  simulation: Simulation,
  backup: Backup,
  vmid: number,
  { isPlain = false } = {},
): Promise<void> {
  const { model, random } = simulation;
  const { type, volid } = backup;
  const present = model.guests.get(vmid);
  const before = present && (await stopped(simulation, present));
  const keepsReplaced = before !== undefined && !isPlain && random.chance(0.2);
  const isOtherGuest = before !== undefined && before.uid !== backup.uid;
  const allowsMismatch = isOtherGuest && random.chance(0.4);
  // A failed live restore leaves a VM that depends on its backup, which the model does not describe.
  const isLive = !before && type === 'qemu' && backup.storage !== 'archives' && random.chance(0.4);
  const replaced = Object.keys(backup.contents).flatMap((key) => before?.volids[key] ?? []);
  await simulation.perform({
    kind: before ? 'restore over guest' : 'restore',
    ...apiCall(simulation, 'POST', type, {
      vmid,
      ...(type === 'qemu' ? { archive: volid } : { ostemplate: volid, restore: 1 }),
      storage: isLive ? 'files' : random.pick(volumeStorages),
      ...(before ? { force: 1 } : {}),
      ...(keepsReplaced ? { 'keep-replaced': 365 } : {}),
      ...(allowsMismatch ? { 'allow-identity-mismatch': 1 } : {}),
      ...(isLive ? { 'live-restore': 1 } : {}),
    }),
    faults: isLive ? undefined : faultsFor(backup.storage),
    guest: {
      vmid,
      uid: before?.uid === backup.uid || allowsMismatch ? undefined : 'any',
      expected: (found) => restoredData(backup, before, found),
      deletes: isOtherGuest && !allowsMismatch ? [] : replaced,
      overwrites: before !== undefined,
    },
    trash: before ? { adds: 'restore', isOptional: !isPlain } : {},
  });
  // The loss of an empty volume would go unnoticed.
  const guest = model.guests.get(vmid);
  if (guest?.contents.mp1?.size === 0) await writeTo(simulation, guest, ['mp1']);
}

export const bootTest: Step = async (simulation) => {
  const backup = pickAny(simulation, simulation.model.backups.values());
  if (!backup) return;
  const parameters = { volume: backup.volid, script: 'local:snippets/booted.sh', 'target-storage': 'files' };
  await simulation.perform({
    kind: 'boot test',
    ...apiCall(simulation, 'POST', 'vzdump/boot-test', parameters),
    faults: faultsFor(backup.storage),
  });
  if (readdirSync(simulation.environment.paths.shared).length > 0)
    throw new Error('the boot test wrote to the bind mount of the original container');
};

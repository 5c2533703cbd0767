/** Makes each mistake that the trash covers and undoes it, so that even a short run has them all. */
import type { Backup, Guest, GuestType } from '../model.ts';
import type { Simulation } from '../simulation.ts';
import { plainBackup } from './back-up.ts';
import { configureGuest, createGuest, destroyGuest, startGuest, stopped } from './guests.ts';
import { restoreTo } from './restore.ts';
import { rollBackGuest, snapshotGuest } from './snapshots.ts';
import { deleteEntry, removeDiskOf, undoEntry } from './trash.ts';
import { writeTo } from './write.ts';

export async function undoEachMistake(simulation: Simulation, type: GuestType): Promise<void> {
  const { model } = simulation;
  const vmid = type === 'qemu' ? 220 : 320;
  const guest = () => model.guests.get(vmid) as Guest;
  const change = async () => {
    await writeTo(simulation, guest(), Object.keys(guest().volids));
    await configureGuest(simulation, guest());
  };
  const undoNewest = async () => {
    const entry = [...model.trash.values()].at(-1);
    if (!entry || !(await undoEntry(simulation, entry))) throw new Error('the mistake cannot be undone');
  };

  await createGuest(simulation, type, vmid, { isFull: true });
  if (type === 'lxc') await startGuest(simulation, guest());
  await snapshotGuest(simulation, guest());
  await simulation.perform(plainBackup(simulation, guest()));
  const backup = [...model.backups.values()].at(-1) as Backup;
  await change();
  await restoreTo(simulation, backup, vmid, { isPlain: true });
  await undoNewest();
  // Only a rollback shows that a snapshot has returned with its data.
  await rollBackGuest(simulation, guest());
  await undoNewest();

  const { uid } = await stopped(simulation, guest());
  await destroyGuest(simulation, guest());
  const [entry] = [...model.trash.values()].slice(-1);
  await createGuest(simulation, type, vmid, { isFull: true });
  await removeDiskOf(simulation, guest());
  await undoNewest();
  if (entry) await undoEntry(simulation, entry);
  const returned = [...model.guests.values()].find((other) => other.uid === uid);
  if (!returned) throw new Error('the removed guest has not returned');
  await rollBackGuest(simulation, returned);
  await deleteEntry(simulation);
  for (const id of [vmid, returned.vmid])
    await destroyGuest(simulation, model.guests.get(id) as Guest, { isPermanent: true });
}

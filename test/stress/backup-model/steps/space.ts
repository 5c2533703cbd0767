/**
 * Fills the backup file system and checks two invariants. Once the faults have ended and the user has deleted enough,
 * the next backup succeeds. And the used space returns to what the retained backups need.
 */
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Guest } from '../model.ts';
import { diskContent, emptyDisk } from '../oracle/disk-content.ts';
import { assertOnlyNeededSpace } from '../oracle/used-space.ts';
import type { Simulation } from '../simulation.ts';
import { plainBackup } from './back-up.ts';
import { removeNow } from './maintenance.ts';
import { apiCall, type Step } from './step.ts';

/** The other guests hold data that compresses to almost nothing, so this step brings its own VM. */
const vmid = 210;
const mib = 1024 ** 2;
const diskMib = 32;

export const runOutOfSpace: Step = async (simulation) => {
  const { model, environment, backupChecker } = simulation;
  const { backupDisk, paths } = environment;
  const guest = () => model.guests.get(vmid) as Guest;
  await simulation.perform({
    kind: 'create',
    ...apiCall(simulation, 'POST', 'qemu', { vmid, memory: 32, scsi0: `files:${diskMib / 1024},format=raw` }),
    guest: {
      vmid,
      uid: 'new',
      expected: () => ({ contents: { scsi0: emptyDisk(diskMib * mib) }, snapshots: new Map() }),
    },
  });
  await writeNoise(simulation, guest(), diskMib);
  await simulation.perform(plainBackup(simulation, guest()));
  await writeNoise(simulation, guest(), 6);
  backupDisk.fill();
  await simulation.perform({ ...plainBackup(simulation, guest()), lacksSpace: true });
  await removeOwnBackups(simulation);
  await simulation.perform({ ...plainBackup(simulation, guest()), kind: 'back up after full' });
  backupDisk.release();
  await removeOwnBackups(simulation);
  assertOnlyNeededSpace(join(paths.store, 'dump'), backupChecker.readers.store);
  await simulation.perform({
    kind: 'destroy',
    ...apiCall(simulation, 'DELETE', `qemu/${vmid}`, { permanent: 1 }),
    guest: { vmid, expected: () => undefined, deletes: Object.values(guest().volids) },
  });
};

function writeNoise(simulation: Simulation, guest: Guest, noiseMib: number): Promise<boolean> {
  const image = Buffer.concat([randomBytes(noiseMib * mib)], diskMib * mib);
  const contents = { scsi0: diskContent(image) };
  return simulation.perform({
    kind: 'write',
    description: `${noiseMib} MiB of noise to guest ${vmid}`,
    async run() {
      writeFileSync(simulation.volumes.pathOf(guest.volids.scsi0 ?? ''), image);
      return { status: 'OK' };
    },
    guest: { vmid, expected: () => ({ ...guest, contents }) },
  });
}

async function removeOwnBackups(simulation: Simulation): Promise<void> {
  for (const backup of simulation.model.backupsOn('store').filter((candidate) => candidate.vmid === vmid))
    await removeNow(simulation, backup);
}

/**
 * Deletes objects of finished backups behind the node's back, as an expiry rule does. The next backup must be complete,
 * and afterwards each backup must either be restorable or be listed as damaged.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { type Backup, datastores, type Guest, newestFirst } from '../model.ts';
import { nameOf } from '../oracle/check-backups.ts';
import type { Simulation } from '../simulation.ts';
import { plainBackup } from './back-up.ts';
import { contentPath, removeNow } from './maintenance.ts';
import { apiCall, pickGuest, type Step } from './step.ts';

type Datastore = (typeof datastores)[number];

export const loseObjects: Step = async (simulation) => {
  const guest = pickGuest(simulation);
  if (guest) await loseAndBackUp(simulation, guest, simulation.random.pick(datastores));
};

/** A running VM builds on its dirty bitmap, and a container on its change journal. */
export async function loseObjectsOfEachType(simulation: Simulation): Promise<void> {
  const vm = pickGuest(simulation, ({ type, pid }) => type === 'qemu' && pid !== undefined);
  if (!vm) throw new Error('no VM is running');
  for (const storage of datastores) await loseAndBackUp(simulation, vm, storage);
  const container = pickGuest(simulation, ({ type }) => type === 'lxc');
  if (container) await loseAndBackUp(simulation, container, 'bucket');
}

async function loseAndBackUp(simulation: Simulation, guest: Guest, storage: Datastore): Promise<void> {
  const { model, random, environment, backupChecker } = simulation;
  await simulation.perform(plainBackup(simulation, guest, storage));
  const backups = newestFirst(model.backupsOn(storage));
  const objectsOf = (backup: Backup) => [
    ...backupChecker.readers[storage].read(nameOf(backup)).sources.keys(),
  ];
  const isChunk = (path: string) => path.startsWith('.chunks/');
  const base = backups.find(({ vmid }) => vmid === guest.vmid) as Backup;
  // One chunk that the next backup would build on, and one object of any backup. The model knows a backup by its manifest.
  const lost = [
    random.pick(objectsOf(base).filter(isChunk)),
    random.pick(objectsOf(random.pick(backups)).filter((path) => !path.endsWith('/index.json.blob'))),
  ];
  const exposed = backups.filter((backup) => objectsOf(backup).some((path) => lost.includes(path)));
  for (const { volid } of exposed) model.exposedToLoss.add(volid);
  const next = plainBackup(simulation, guest, storage);
  await simulation.perform({
    ...next,
    kind: 'back up after loss',
    description: `lose ${lost.join(' and ')}, ${next.description}`,
    async run() {
      for (const path of lost) {
        if (storage === 'bucket') await environment.bucketClient.remove(path);
        else rmSync(join(environment.paths.store, 'dump', path), { force: true });
      }
      return next.run();
    },
  });
  // The other steps expect that every backup can be restored.
  for (const backup of exposed.filter((candidate) => !backupChecker.isRestorable(candidate))) {
    if (backup.exemption === 'protected') {
      model.backups.set(backup.volid, { ...backup, exemption: undefined });
      await simulation.perform({
        kind: 'protect',
        ...apiCall(simulation, 'PUT', contentPath(backup), { protected: 0 }),
      });
    }
    await removeNow(simulation, backup);
  }
  model.exposedToLoss.clear();
}

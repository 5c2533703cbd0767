/** Steps that verify, protect, rename, prune and remove backups, collect garbage and change encryption keys. */
import { createHash } from 'node:crypto';
import { renameSync } from 'node:fs';
import { join } from 'node:path';
import { type Backup, type BackupStorage, datastores } from '../model.ts';
import { backupVolid, nameOf } from '../oracle/check-backups.ts';
import type { Simulation } from '../simulation.ts';
import { backUpGuest } from './back-up.ts';
import { apiCall, faultsFor, pickAny, pickGuest, type Step } from './step.ts';

const maxProtected = 3;

const pickBackup = (simulation: Simulation, isSuitable = (_: Backup) => true): Backup | undefined =>
  pickAny(simulation, [...simulation.model.backups.values()].filter(isSuitable));

export const contentPath = ({ storage, volid }: Backup) =>
  `storage/${storage}/content/${encodeURIComponent(volid)}`;

/** Removes a backup without a fault. */
export async function removeNow(simulation: Simulation, backup: Backup): Promise<void> {
  await simulation.perform({
    kind: 'remove backup',
    ...apiCall(simulation, 'DELETE', contentPath(backup)),
    backups: { removes: backup.volid },
  });
}

export const verify: Step = async (simulation) => {
  const backup = pickBackup(simulation, ({ storage }) => storage !== 'archives');
  if (backup) await verifyBackup(simulation, backup);
};

async function verifyBackup(simulation: Simulation, backup: Backup): Promise<void> {
  const call = apiCall(simulation, 'POST', 'vzdump/verify', { volume: backup.volid });
  await simulation.perform({
    kind: 'verify',
    ...call,
    async run() {
      const outcome = await call.run();
      if (outcome.status.includes('is damaged'))
        throw new Error(`the backup is intact, but: ${outcome.status}`);
      return outcome;
    },
    // A read error must not be taken for damage, so read errors get more weight here.
    faults: [
      ...faultsFor(backup.storage, backup.storage),
      ...Array(20).fill(backup.storage === 'bucket' ? '403' : 'EIO'),
    ],
  });
}

export const protect: Step = async (simulation) => {
  const { backups } = simulation.model;
  const isProtected = ({ exemption }: Backup) => exemption === 'protected';
  const protects = [...backups.values()].filter(isProtected).length < maxProtected;
  const backup = pickBackup(simulation, protects ? ({ exemption }) => !exemption : isProtected);
  if (!backup) return;
  backups.set(backup.volid, { ...backup, exemption: protects ? 'protected' : undefined });
  await simulation.perform({
    kind: 'protect',
    ...apiCall(simulation, 'PUT', contentPath(backup), { protected: Number(protects) }),
    backups: {},
  });
};

export const renameArchive: Step = async (simulation) => {
  const { model, random, environment } = simulation;
  const backup = pickBackup(simulation, ({ storage, exemption }) => storage === 'archives' && !exemption);
  if (!backup) return;
  const name = nameOf(backup).replace('.', `${random.pick(['.keep', '-keep'])}${simulation.history.length}.`);
  const volid = backupVolid('archives', name);
  model.backups.delete(backup.volid);
  model.backups.set(volid, { ...backup, volid, exemption: 'renamed' });
  await simulation.perform({
    kind: 'rename archive',
    description: `${backup.volid} to ${name}`,
    async run() {
      const folder = join(environment.paths.archives, 'dump');
      renameSync(join(folder, nameOf(backup)), join(folder, name));
      return { status: 'OK' };
    },
    backups: {},
  });
  // A newer backup would make the archive expire if it had not been renamed.
  const guest = model.guests.get(backup.vmid);
  if (guest) await backUpGuest(simulation, guest, 'archives', 1);
};

export const prune: Step = async (simulation) => {
  const { model, random } = simulation;
  const sample = pickBackup(simulation);
  if (!sample) return;
  const { storage } = sample;
  const keepLast = 1 + random.below(2);
  const selection = random.chance(0.6) ? { vmid: sample.vmid } : {};
  // A VMID means the guest that has it now. A free VMID means each of its former guests.
  const owner = model.guests.get(sample.vmid);
  const covers = ({ vmid, uid }: Backup) =>
    selection.vmid === undefined || (vmid === selection.vmid && (!owner || uid === owner.uid));
  const parameters = { 'prune-backups': `keep-last=${keepLast}`, ...selection };
  await simulation.perform({
    kind: 'prune',
    ...apiCall(simulation, 'DELETE', `storage/${storage}/prunebackups`, parameters),
    faults: faultsFor(storage, storage),
    backups: { retention: () => [{ storage, keepLast, covers }] },
  });
};

export const removeBackup: Step = async (simulation) => {
  const backup = pickBackup(simulation, ({ exemption }) => exemption !== 'protected');
  if (!backup) return;
  await simulation.perform({
    kind: 'remove backup',
    ...apiCall(simulation, 'DELETE', contentPath(backup)),
    faults: faultsFor(backup.storage),
    backups: { removes: backup.volid },
  });
};

/** Garbage collection has no method of its own. It runs after every prune. */
export const collect: Step = async (simulation) => {
  const storage = simulation.random.pick(datastores);
  await simulation.perform({
    kind: 'collect',
    ...apiCall(simulation, 'DELETE', `storage/${storage}/prunebackups`, { 'prune-backups': 'keep-all=1' }),
    faults: faultsFor(storage, storage),
  });
};

/** Afterward, older backups must still be readable, and new ones must use the key that was accepted last. */
export const changeKey: Step = async (simulation) => {
  const storage = simulation.random.pick(datastores);
  await offerKey(simulation, storage);
  const older = pickAny(simulation, simulation.model.backupsOn(storage));
  if (older) await verifyBackup(simulation, older);
  const guest = pickGuest(simulation);
  if (guest) await backUpGuest(simulation, guest, storage);
};

async function offerKey(simulation: Simulation, storage: BackupStorage): Promise<void> {
  const { model, random, environment } = simulation;
  const path = `/storage/${storage}`;
  const change = random.pick(['set', 'set', 'refuse', 'delete'] as const);
  if (change === 'delete') {
    if (model.currentKeys.delete(storage))
      await simulation.perform({
        kind: 'change key',
        ...apiCall(simulation, 'PUT', path, { delete: 'encryption-key' }),
      });
    return;
  }
  const key = createHash('sha256').update(String(random.next())).digest();
  model.keys.push(key);
  if (change === 'set') model.currentKeys.set(storage, key);
  const parameters = { 'encryption-key': JSON.stringify({ kdf: null, data: key.toString('base64') }) };
  await simulation.perform({
    kind: change === 'set' ? 'change key' : 'refuse key',
    description: `of ${storage}`,
    async run() {
      if (change === 'set') return environment.client.run('PUT', path, parameters);
      const { status } = await environment.client.run('PUT', path, { ...parameters, digest: '0'.repeat(40) });
      return { status: status === 'OK' ? 'accepted despite an outdated digest' : 'OK' };
    },
  });
}

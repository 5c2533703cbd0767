/** Steps that create backups: backing up, copying, and backing up on top of a damaged chunk. */
import { truncateSync } from 'node:fs';
import { join } from 'node:path';
import type { Action, BackupChange } from '../action.ts';
import {
  type Backup,
  type BackupStorage,
  backupStorages,
  datastoreKeepLast,
  datastores,
  type Guest,
  isBackedUp,
  type Model,
  newestFirst,
  timeOf,
} from '../model.ts';
import { backupVolid, nameOf } from '../oracle/check-backups.ts';
import type { Simulation } from '../simulation.ts';
import { apiCall, faultsFor, pickAny, pickGuest, type Step } from './step.ts';

const otherDatastore = (storage: BackupStorage): BackupStorage => (storage === 'store' ? 'bucket' : 'store');

export function backupChange(
  guest: Guest,
  storage: BackupStorage,
  keepLast?: number,
): Required<Omit<BackupChange, 'removes'>> {
  const { vmid, type, uid } = guest;
  const contents = Object.fromEntries(Object.entries(guest.contents).filter(([key]) => isBackedUp(key)));
  const countOn = (created: readonly Backup[]) =>
    created.filter((backup) => backup.storage === storage).length;
  const covers = (backup: Backup) => backup.vmid === vmid && backup.uid === uid;
  return {
    creates: (target) => (target === storage ? { vmid, type, uid, contents } : undefined),
    missing: (created) => (countOn(created) === 1 ? [] : [`${countOn(created)} new backups on ${storage}`]),
    retention: (created) => (keepLast && countOn(created) > 0 ? [{ storage, keepLast, covers }] : []),
  };
}

/** A copy transfers the backups that are newer than the last copy of their VMID, and prunes only their guests. */
function copyChange(
  model: Model,
  from: BackupStorage,
  onlyVmid?: number,
): Required<Omit<BackupChange, 'removes'>> {
  const to = otherDatastore(from);
  const isSelected = ({ vmid }: Backup) => onlyVmid === undefined || vmid === onlyVmid;
  const newestPerVmid = (backups: readonly Backup[]) => [
    ...new Map(
      newestFirst(backups)
        .toReversed()
        .map((backup) => [backup.vmid, backup]),
    ).values(),
  ];
  return {
    creates(storage, name) {
      // The replacement of a damaged copy is one second later.
      const earlier = name.replace(/[^/]+Z$/, (time) =>
        new Date(Date.parse(time) - 1000).toISOString().replace('.000', ''),
      );
      const replaces = model.failedVerifications.has(backupVolid(to, earlier));
      const source =
        model.backups.get(backupVolid(from, name)) ??
        (replaces ? model.backups.get(backupVolid(from, earlier)) : undefined);
      return storage === to && source && isSelected(source) ? source : undefined;
    },
    missing: () =>
      newestPerVmid(model.backupsOn(from).filter(isSelected))
        .filter(
          (source) =>
            !model.backupsOn(to).some((copy) => copy.vmid === source.vmid && timeOf(copy) >= timeOf(source)),
        )
        .map(({ volid }) => `${volid} was not copied`),
    retention: (created) =>
      newestPerVmid(created.filter(({ storage }) => storage === to)).map(({ vmid, uid }) => ({
        storage: to,
        keepLast: datastoreKeepLast,
        covers: (backup) => backup.vmid === vmid && backup.uid === uid,
      })),
  };
}

export const backUp: Step = async (simulation) => {
  const { random } = simulation;
  const guest = pickGuest(simulation);
  if (guest)
    await backUpGuest(
      simulation,
      guest,
      random.pick(backupStorages),
      random.pick([undefined, undefined, 1, 2]),
    );
};

/** Without `keepLast`, all backups are kept. */
export async function backUpGuest(
  simulation: Simulation,
  guest: Guest,
  storage: BackupStorage,
  keepLast?: number,
  copies = storage !== 'archives' && simulation.random.chance(0.15),
): Promise<void> {
  const { random, model } = simulation;
  const { vmid } = guest;
  // A VM without an operating system ignores the shutdown of the stop mode.
  const modes = ['snapshot', 'snapshot', 'suspend', ...(guest.type === 'lxc' ? ['stop'] : [])];
  const own = backupChange(guest, storage, keepLast);
  const changes = copies ? [own, copyChange(model, storage, vmid)] : [own];
  await simulation.perform({
    kind: `back up (${storage})`,
    ...apiCall(simulation, 'POST', 'vzdump', {
      vmid,
      storage,
      mode: random.pick(modes),
      'prune-backups': keepLast ? `keep-last=${keepLast}` : 'keep-all=1',
      ...(storage === 'archives' ? { compress: random.pick(['zstd', 'gzip', 'lzo', '0']) } : {}),
      ...(copies ? { 'copy-to': otherDatastore(storage) } : {}),
    }),
    faults: faultsFor(copies ? otherDatastore(storage) : undefined, storage),
    backups: {
      creates: (target, name) => changes.map((change) => change.creates(target, name)).find(Boolean),
      missing: (created) => changes.flatMap((change) => change.missing(created)),
      retention: (created) => changes.flatMap((change) => change.retention(created)),
    },
  });
}

export const copy: Step = async (simulation) => {
  const { random, model } = simulation;
  const from = random.pick(datastores);
  const source = pickAny(simulation, model.backupsOn(from));
  if (source) await copyFrom(simulation, from, random.chance(0.6) ? { vmid: source.vmid } : {});
};

async function copyFrom(
  simulation: Simulation,
  from: BackupStorage,
  selection: { vmid?: number },
): Promise<void> {
  const target = otherDatastore(from);
  await simulation.perform({
    kind: 'copy',
    ...apiCall(simulation, 'POST', 'vzdump/copy', { storage: from, target, ...selection }),
    faults: faultsFor(from, target),
    backups: copyChange(simulation.model, from, selection.vmid),
  });
}

/** Copies until the retention of the target removes a backup, first on request and then as part of a backup. */
export const pruneCopies: Step = async (simulation) => {
  const guest = pickGuest(simulation);
  if (!guest) return;
  for (const count of [1, datastoreKeepLast]) {
    for (let made = 0; made < count; made++) await simulation.perform(plainBackup(simulation, guest));
    await copyFrom(simulation, 'store', { vmid: guest.vmid });
  }
  await backUpGuest(simulation, guest, 'store', 1, true);
};

export function plainBackup(simulation: Simulation, guest: Guest, storage: BackupStorage = 'store'): Action {
  const parameters = { vmid: guest.vmid, storage, 'prune-backups': 'keep-all=1' };
  return {
    kind: `back up (${storage})`,
    ...apiCall(simulation, 'POST', 'vzdump', parameters),
    backups: backupChange(guest, storage),
  };
}

/**
 * Empties a chunk, as a power failure can. A verification must notice, and the next backup of the same data must
 * store the chunk again, which also repairs the earlier backups.
 */
export const repairChunk: Step = async (simulation) => {
  const { random, model, environment, backupChecker } = simulation;
  const guest = pickGuest(simulation, ({ type }) => type === 'qemu');
  if (!guest) return;
  await simulation.perform(plainBackup(simulation, guest));
  const [backup] = newestFirst(model.backupsOn('store').filter(({ vmid }) => vmid === guest.vmid)) as [
    Backup,
  ];
  const { sources } = backupChecker.readers.store.read(nameOf(backup));
  const chunk = random.pick([...sources.keys()].filter((path) => path.startsWith('.chunks/')));
  const verifies = random.chance(0.5);
  const next = plainBackup(simulation, guest);
  await simulation.perform({
    ...next,
    kind: 'repair chunk',
    description: `empty ${chunk}, ${verifies ? 'verify, ' : ''}${next.description}`,
    async run() {
      truncateSync(join(environment.paths.store, 'dump', chunk));
      if (verifies) {
        const { status } = await environment.client.run('POST', 'vzdump/verify', { volume: backup.volid });
        if (!status.includes('is damaged')) throw new Error(`the verification ended with: ${status}`);
        model.failedVerifications.add(backup.volid);
      }
      return next.run();
    },
  });
};

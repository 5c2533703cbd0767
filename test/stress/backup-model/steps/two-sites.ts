/**
 * Lets a second node, which is not in a cluster with the first, write to the same folder and bucket. Both have a VM with
 * the same VMID, and in a drill the same uid. Neither garbage collection nor retention may harm
 * a backup of the other node.
 */
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { waitFor } from '../../../support/node/wait.ts';
import { type Backup, type BackupData, type BackupStorage, datastores, type Guest } from '../model.ts';
import type { NodeClient, Outcome } from '../node-client.ts';
import { diskContent, emptyDisk } from '../oracle/disk-content.ts';
import type { Simulation } from '../simulation.ts';
import { plainBackup } from './back-up.ts';
import { contentPath } from './maintenance.ts';
import { apiCall, type Step } from './step.ts';

const vmid = 220;
const diskBytes = 8 * 1024 ** 2;
const diskOn = (storage: string) => ({
  vmid,
  memory: 32,
  scsi0: `${storage}:${diskBytes / 1024 ** 3},format=raw`,
});

/** The requests at which a collection stalls while the other node backs up, and how many it sends at a time. */
const stalls = [
  { pattern: /^GET .*prefix=\.chunks%2F[0-9a-f]$/, count: 16 },
  { pattern: /^DELETE .*\.chunks\//, count: 64 },
];

export const shareDatastores: Step = async (simulation) => {
  const { model, environment } = simulation;
  const { client: other } = environment.otherSite;
  await simulation.perform({
    kind: 'create',
    ...apiCall(simulation, 'POST', 'qemu', diskOn('files')),
    guest: {
      vmid,
      uid: 'new',
      expected: () => ({ contents: { scsi0: emptyDisk(diskBytes) }, snapshots: new Map() }),
    },
  });
  await assertOk(other.run('POST', 'qemu', diskOn('local')));
  for (const storage of datastores) {
    // Chunks are shared only under the same key.
    const key = model.currentKeys.get(storage)?.toString('base64');
    const change = key
      ? { 'encryption-key': JSON.stringify({ kdf: null, data: key }) }
      : { delete: 'encryption-key' };
    await assertOk(other.run('PUT', `/storage/${storage}`, change));
    for (const stall of storage === 'bucket' ? stalls : [undefined])
      await collectDuringBackup(simulation, storage, stall);
    await backUpAtBothSites(simulation, storage);
  }
  for (const storage of datastores) await drill(simulation, storage);
  for (const backup of [...model.backups.values()].filter((candidate) => candidate.vmid === vmid)) {
    const run = () => other.run('DELETE', contentPath(backup));
    const description = `${backup.volid} at the second site`;
    await simulation.perform({ kind: 'remove backup', description, run, backups: { removes: backup.volid } });
  }
  await assertOk(other.run('DELETE', `qemu/${vmid}`));
  await simulation.perform({
    kind: 'destroy',
    ...apiCall(simulation, 'DELETE', `qemu/${vmid}`, { permanent: 1 }),
    guest: { vmid, expected: () => undefined, deletes: Object.values(ownVm(simulation).volids) },
  });
};

const ownVm = ({ model }: Simulation) => model.guests.get(vmid) as Guest;

async function assertOk(outcome: Promise<Outcome>): Promise<void> {
  const { status } = await outcome;
  if (status !== 'OK') throw new Error(`the second node failed: ${status}`);
}

const noise = () => Buffer.concat([randomBytes(64 * 1024)], diskBytes);

async function writeOwnDisk(simulation: Simulation, image: Buffer): Promise<void> {
  const guest = ownVm(simulation);
  await simulation.perform({
    kind: 'write',
    description: `noise to guest ${vmid}`,
    async run() {
      writeFileSync(simulation.volumes.pathOf(guest.volids.scsi0 ?? ''), image);
      return { status: 'OK' };
    },
    guest: { vmid, expected: () => ({ ...guest, contents: { scsi0: diskContent(image) } }) },
  });
}

/** Returns what a backup of the second node's VM must contain from now on. */
function writeOtherDisk({ environment }: Simulation, image: Buffer): BackupData {
  writeFileSync(
    join(environment.otherSite.node.dataDir, `storage/images/${vmid}/vm-${vmid}-disk-0.raw`),
    image,
  );
  return { vmid, type: 'qemu', uid: 'second site', contents: { scsi0: diskContent(image) } };
}

const backUpOn = (client: NodeClient, storage: BackupStorage, retention: string) =>
  client.run('POST', 'vzdump', { vmid, storage, 'prune-backups': retention });

const firstFailure = (outcomes: readonly Outcome[]): Outcome =>
  outcomes.find(({ status }) => status !== 'OK') ?? { status: 'OK' };

const expectCount = (count: number) => (created: readonly Backup[]) =>
  created.length === count ? [] : [`${created.length} new backups instead of ${count}`];

/** The first node frees the space of a backup, while the second one backs up the same data. */
async function collectDuringBackup(
  simulation: Simulation,
  storage: BackupStorage,
  stall: (typeof stalls)[number] | undefined,
): Promise<void> {
  const { model, environment } = simulation;
  const { client: other } = environment.otherSite;
  const image = noise();
  await writeOwnDisk(simulation, image);
  const data = writeOtherDisk(simulation, image);
  await simulation.perform(plainBackup(simulation, ownVm(simulation), storage));
  const removed = model.backupsOn(storage).at(-1) as Backup;
  let hasEnded = false;
  const isOtherWaiting = async () => {
    const [task] = await other.get<{ upid: string }[]>('tasks', { source: 'active' });
    return task !== undefined && (await other.taskLog(task.upid)).some((line) => line.includes('has locked'));
  };
  await simulation.perform({
    kind: 'collect at one site',
    description: `remove ${removed.volid}, stalled at ${stall?.pattern}, while the second site backs up`,
    async run() {
      const held = stall && environment.proxy.hold(stall.pattern, stall.count);
      try {
        const removal = environment.client.run('DELETE', contentPath(removed));
        if (held)
          await waitFor(async () => held.isReached(), { timeout: 60, every: 20, what: 'the collection' });
        const backup = backUpAfter(other, storage, removed).finally(() => {
          hasEnded = true;
        });
        await waitFor(async () => hasEnded || isOtherWaiting(), {
          timeout: 60,
          every: 100,
          what: 'the second site',
        });
        held?.release();
        return firstFailure(await Promise.all([removal, backup]));
      } finally {
        held?.release();
      }
    },
    backups: { removes: removed.volid, creates: () => data, missing: expectCount(1) },
  });
}

/** Waits until the time in the name of `earlier` has passed. The model could not tell two backups with one name apart. */
async function backUpAfter(client: NodeClient, storage: BackupStorage, earlier: Backup): Promise<Outcome> {
  const timeMs = Date.parse(earlier.volid.split('/').at(-1) ?? '');
  await waitFor(async () => Date.now() > timeMs + 1000, { timeout: 60, every: 50, what: 'the next second' });
  return backUpOn(client, storage, 'keep-all=1');
}

/** Both nodes start a backup of their VM at the same moment, and keep only that one. */
async function backUpAtBothSites(
  simulation: Simulation,
  storage: BackupStorage,
  otherUid = 'second site',
): Promise<void> {
  const { client, otherSite } = simulation.environment;
  const sites = [
    { client, data: ownVm(simulation) as BackupData },
    { client: otherSite.client, data: { ...writeOtherDisk(simulation, noise()), uid: otherUid } },
  ];
  const byName = new Map<string | undefined, BackupData>();
  await simulation.perform({
    kind: 'back up at two sites',
    description: `VM ${vmid} to ${storage}`,
    async run() {
      const backUp = async (site: (typeof sites)[number]) => {
        const outcome = await backUpOn(site.client, storage, 'keep-last=1');
        const log = outcome.upid ? await site.client.taskLog(outcome.upid) : [];
        byName.set(/creating deduplicated backup '([^']+)'/.exec(log.join('\n'))?.[1], site.data);
        return outcome;
      };
      return firstFailure(await Promise.all(sites.map(backUp)));
    },
    backups: {
      creates: (_storage, name) => byName.get(name),
      missing: expectCount(2),
      retention: () => [{ storage, keepLast: 1, covers: (backup) => backup.vmid === vmid }],
    },
  });
}

/** The second node restores the first node's VM, while that VM lives on. For the model, the two are different guests. */
async function drill(simulation: Simulation, storage: BackupStorage): Promise<void> {
  const { client: other } = simulation.environment.otherSite;
  const { uid } = ownVm(simulation);
  const { volid } = simulation.model.backupsOn(storage).findLast((backup) => backup.uid === uid) as Backup;
  await assertOk(other.run('DELETE', `qemu/${vmid}`));
  await assertOk(other.run('POST', 'qemu', { vmid, archive: volid, storage: 'local' }));
  // In the second round, each site has a backup of its own to prune.
  for (let round = 0; round < 2; round++) await backUpAtBothSites(simulation, storage, 'drill');
}

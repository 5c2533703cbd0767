/**
 * The first copy of a guest, which is made while the source runs and stays in a claim until the cutover. Anything may
 * write to it in between, because each run reads it again before it relies on it. See docs/decisions/0031-first-copy.md.
 */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import { reserveConfig } from '../../guests/core/quota/reserve.ts';
import { LockedFileError } from '../../storage/sources/vmware/files.ts';
import { waitUntil } from '../../util/wait-until.ts';
import { ensureClaim, withClaimLock } from './claim.ts';
import { copyContainer } from './copy/container-copy.ts';
import { sourceDigests } from './copy/disk-update.ts';
import { copyDisks, type Pass } from './copy/resumable-copy.ts';
import { withDisk } from './copy/volumes.ts';
import type { Job } from './job.ts';
import { assertNoBlocker, authorizeImport } from './plan.ts';
import type { ViewRequest } from './source.ts';
import type { Translation } from './translate.ts';

/** Brings the volumes of the claim to a state of the source, and returns their config values. Needs the claim's lock. */
export async function copyPass(
  job: Job,
  guest: Translation,
  step: 'precopy' | 'copy',
  request: Omit<ViewRequest, 'name'>,
  verified: Pass['verified'] = new Map(),
): Promise<ConfigProperties> {
  const { services, task, entry } = job;
  const { vmid } = entry;
  authorizeImport(job, guest, vmid);
  await reserveConfig(services.store, vmid, guest.config);
  await job.enter(step);
  const view = await job.openView(request);
  const isLast = entry.action === 'cutover' && step === 'copy';
  const pass = { job, destination: { services, task, vmid, guest }, view, isLast, verified };
  const values = await (guest.type === 'qemu' ? copyDisks(pass) : copyContainer(pass));
  const disks = { ...job.entry.disks };
  for (const { key, size, used = size } of guest.volumes)
    if (disks[key]) disks[key] = { ...disks[key], used };
  await job.save({ disks });
  return values;
}

/** Runs `work` on a consistent copy, which it may change. The volumes belong to the claim. */
export async function withFirstCopy<T>(
  job: Job,
  guest: Translation,
  work: (volumes: ConfigProperties) => Promise<T>,
): Promise<T> {
  await ensureClaim(job);
  return withClaimLock(job, async () => {
    const volumes = await copyPass(job, guest, 'copy', { live: (await job.sourcePower()) !== 'off' });
    await job.releaseView();
    logKept(job);
    return work(volumes);
  });
}

/** The action `precopy`. */
export async function makeFirstCopy(job: Job): Promise<void> {
  await job.enterCheck();
  const guest = await job.check();
  job.logNotes(guest);
  await ensureClaim(job);
  const live = (await job.sourcePower()) !== 'off';
  await withClaimLock(job, () => copyPass(job, guest, 'precopy', { live, isFirstCopy: true }));
  logKept(job);
}

const logKept = ({ task, entry }: Job): void =>
  task.log(
    msg`[assistant.copyKept] The copy is kept as the locked guest ${entry.vmid}, so that the cutover transfers only the changes. To delete it, remove the import '${entry.id}' from the queue.`,
  );

const maxPassesBeforeShutdown = 3;
const lockWait = { intervalMs: 1000, maxIntervalMs: 30_000, timeoutMs: 4 * 3600_000 };

const layoutOf = ({ volumes }: Translation): string =>
  JSON.stringify(volumes.map(({ key, storage, size }) => [key, storage, size]));

/** A long copy often ends during a backup of the source, which locks the guest. */
async function describeWhenUnlocked(job: Job): Promise<Translation> {
  const isLocked = ({ notes }: Translation) =>
    notes.some(({ level, key }) => level === 'blocker' && key === 'lock');
  let guest = await job.describe();
  if (!isLocked(guest)) return guest;
  job.task.log(
    msg`[assistant.awaitingUnlock] waiting for the source to unlock '${job.entry.name}', for example after a backup`,
  );
  const isUnlocked = async () => {
    guest = await job.describe();
    return !isLocked(guest);
  };
  await waitUntil(isUnlocked, { ...lockWait, signal: job.task.signal });
  return guest;
}

/** Leaves the view open, because its snapshot names the changes for the last pass. Needs the claim's lock. */
export async function copyBeforeShutdown(job: Job, verified: Pass['verified']): Promise<void> {
  job.task.log(msg`[assistant.precopying] copying '${job.entry.name}' while it is running`);
  try {
    let guest = await job.describe();
    for (let pass = 1; ; pass++) {
      await copyPass(job, guest, 'precopy', { live: true, isFirstCopy: true }, verified);
      const copied = layoutOf(guest);
      guest = await describeWhenUnlocked(job);
      // A volume that was added or resized meanwhile would otherwise be copied during the downtime.
      if (layoutOf(guest) === copied || pass === maxPassesBeforeShutdown) return;
      assertNoBlocker(guest);
      await job.releaseView();
    }
  } catch (error) {
    const isRefused =
      error instanceof LockedFileError || (error instanceof RyokanError && error.code === 'unsupported');
    if (!isRefused) throw error;
    verified.clear();
    job.task.log(msg`[assistant.noPrecopy] The copy follows after the shutdown: ${textOf(error)}`);
  }
}

export const needsConfirmation = ({ entry }: Job): boolean =>
  Object.values(entry.disks).some((disk) => disk.needsConfirmation);

/**
 * Lets the source hash the disks whose last pass has relied on a snapshot to name the changes. This runs after the
 * start of the new guest, so that it causes no downtime.
 */
export async function confirmCopy(job: Job, vmid: number): Promise<void> {
  const { task, entry } = job;
  const guest = await job.describe();
  const view = await job.openView({ live: false, isRetired: entry.retirement?.isLocked === true });
  for (const volume of guest.volumes) {
    const { key } = volume;
    const saved = job.entry.disks[key];
    if (!saved?.needsConfirmation) continue;
    task.log(msg`[assistant.comparing] ${key}: comparing the copy with the source`);
    const digests = await withDisk(view, volume, (reader) =>
      sourceDigests(reader, task.signal, job.progressOf(guest, volume)),
    );
    if (digests.fingerprint() !== saved.fingerprint)
      throw new RyokanError(
        'failed',
        msg`[assistant.unconfirmed] ${key}: the disk at the source differs from the copy that guest ${vmid} has received. Unless you have changed the original since the cutover, revert the import and repeat it with --checksum`,
      );
    await job.save({ disks: { ...job.entry.disks, [key]: { ...saved, needsConfirmation: false } } });
  }
}

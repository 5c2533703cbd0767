/** Moves a guest in. Every step can be repeated, so a run continues wherever the previous one has ended. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { addToPool } from '../../access/pools.ts';
import { importedBackupState } from '../../backup/core/ownership.ts';
import { normalizeBoolean } from '../../config-store/documents/file-text.ts';
import { convertNewTemplateDisks } from '../../guests/core/copy/template.ts';
import { tryReadGuest } from '../../guests/core/guest-store.ts';
import { identityOf, withAdoptedUid } from '../../guests/core/identity.ts';
import { reserveConfig } from '../../guests/core/quota/reserve.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import { guestFirewall } from '../../network/firewall/documents.ts';
import { waitUntil } from '../../util/wait-until.ts';
import { startNotes } from '../conversion/start-check.ts';
import { prepareFirstBoot } from '../inspect/first-boot.ts';
import { ensureClaim, importedVmid, requireClaim, withClaimLock, writeClaim } from './claim.ts';
import { withInstanceId } from './cloud-init.ts';
import { removeDigests } from './copy/chunk-digests.ts';
import type { Pass } from './copy/resumable-copy.ts';
import { createEmptyDrives } from './copy/volumes.ts';
import { confirmCopy, copyBeforeShutdown, copyPass, needsConfirmation } from './first-copy.ts';
import type { Job } from './job.ts';
import { readClaim } from './kept-copy.ts';
import { assertDataComplete, assertNoBlocker, assertWithinQuota } from './plan.ts';
import { storeSnippets } from './snippets.ts';
import type { PowerState } from './source.ts';
import type { Translation } from './translate.ts';

export const defaultShutdownSeconds = 600;

export async function cutOver(job: Job): Promise<void> {
  const { services, targets } = job;
  const exists = !readClaim(services, job.entry) && importedVmid(services, job.entry) !== undefined;
  if (!job.entry.isCreated && !exists) {
    if (!job.entry.original) await prepare(job);
    else if (!job.entry.isSourceOff) assertNoBlocker(await job.describe());
    await ensureClaim(job);
    await withClaimLock(job, async () => {
      const verified: Pass['verified'] = new Map();
      if (!job.entry.isSourceOff) {
        const isRunning = job.entry.shutdownRequestedMs === undefined && (await job.sourcePower()) === 'on';
        if (targets.precopy && isRunning) await copyBeforeShutdown(job, verified);
        const guest = await describeBeforeShutdown(job);
        if (!job.entry.original) await recordOriginal(job, guest);
        await shutDownSource(job);
      }
      await createGuest(job, verified);
    });
  }
  await job.enter(job.entry.isHandedOver ? 'confirm' : 'start', { isCreated: true });
  const vmid = importedVmid(services, job.entry);
  if (vmid === undefined)
    throw new RyokanError('not-found', msg`[guest.missing] guest ${job.entry.vmid} does not exist`);
  if (!job.entry.isHandedOver) await handOver(job, vmid);
  await removeDigests(services.paths, job.entry.vmid);
  if (!needsConfirmation(job)) return;
  await job.enter('confirm', { isHandedOver: true });
  await confirmCopy(job, vmid);
}

async function handOver(job: Job, vmid: number): Promise<void> {
  const { services, task, targets } = job;
  if (targets.pool !== undefined) await addToPool(services.store, targets.pool, vmid, task.user);
  const config = tryReadGuest(services, job.entry.type, vmid)?.file.properties;
  await retireSource(job);
  if (config?.template === '1') {
    const driver = guestDrivers[job.entry.type];
    const keys = driver.config.disksOf(config).map(({ key }) => key);
    await convertNewTemplateDisks(services, driver, vmid, keys, task);
  } else await activate(job, vmid);
  task.log(
    msg`[assistant.imported] '${job.entry.name}' is now guest ${vmid}. The source is kept and must stay off.`,
  );
}

/** Enables the autostart last, because after any failure before that, the user may start the original again. */
async function activate(job: Job, vmid: number): Promise<void> {
  const { original } = job.entry;
  const { guests } = job.environment;
  const shouldStart = job.targets.start ?? !original?.wasOff;
  const hasAutostart = normalizeBoolean(original?.onboot ?? '0') === '1';
  if (shouldStart || hasAutostart) await assertSourceOff(job);
  if (shouldStart) {
    await job.save({ hasCopyRun: true });
    await guests.start(vmid);
  }
  if (hasAutostart) await guests.setAutostart(vmid, true);
}

/** Runs only once the new guest is complete, so that an unfinished import never leaves the original without backups. */
async function retireSource(job: Job): Promise<void> {
  const { source, entry, task } = job;
  if (!source.retirement) return;
  await assertSourceOff(job);
  await source.retirement.retire(entry.guest, entry.retirement ?? {}, {
    record: (retirement) => job.save({ retirement }),
    log: (line) => task.log(line),
    warn: (line) => task.warn(line),
  });
}

/** Does everything that can fail while the source is still running. */
async function prepare(job: Job): Promise<void> {
  const { source, entry } = job;
  await job.enterCheck();
  const { volumes } = await job.check();
  const notes =
    (await source.checkFiles?.(
      entry.guest,
      volumes.map(({ key }) => key),
    )) ?? [];
  assertNoBlocker({ name: entry.name, notes });
  job.logNotes({ notes });
  await knownPower(job);
}

async function knownPower(job: Job): Promise<PowerState> {
  const { source, entry } = job;
  const power = await source.powerState(entry.guest);
  if (source.control && power === 'unknown') throw powerUnknown(job);
  if (!source.control && (await job.sourcePower()) !== 'off') throw needsManualShutdown(entry.name);
  return power;
}

/** Checks the source again, because the first copy or a pause may have taken hours. */
async function describeBeforeShutdown(job: Job): Promise<Translation> {
  const { services, entry, targets } = job;
  const guest = await job.describe();
  assertNoBlocker(guest);
  assertNoBlocker({ ...guest, notes: await startNotes(services, guest.type, entry.vmid, guest.config) });
  const original: Translation = entry.original?.wasOff === false ? { ...guest, power: 'on' } : guest;
  assertDataComplete(original, targets);
  await assertWithinQuota(job, original, entry.vmid);
  return guest;
}

async function recordOriginal(job: Job, { config }: Translation): Promise<void> {
  const { source, entry } = job;
  const power = await knownPower(job);
  const autostart = (await source.control?.readAutostart(entry.guest)) ?? {};
  await reserveConfig(job.services.store, job.entry.vmid, config);
  await job.enter('shutdown', { original: { wasOff: power === 'off', onboot: config.onboot, autostart } });
}

export const needsManualShutdown = (name: string): RyokanError =>
  new RyokanError(
    'state',
    msg`[assistant.manualShutdown] this source cannot shut down '${name}'. Shut it down yourself, disable its autostart, and confirm that with --source-is-off`,
  );

export const powerUnknown = ({ entry }: Job): RyokanError =>
  new RyokanError(
    'unavailable',
    msg`[assistant.powerUnknown] the source cannot tell whether '${entry.name}' is running. Check its host`,
  );

async function shutDownSource(job: Job): Promise<void> {
  const { source, entry, task, targets } = job;
  const { timeout = defaultShutdownSeconds } = targets;
  await job.enter('shutdown');
  await source.control?.disableAutostart(entry.guest);
  const isOff = async () => (await job.sourcePower()) === 'off';
  const power = await job.sourcePower();
  if (power !== 'off') {
    if (!source.control) throw needsManualShutdown(entry.name);
    // An original that was off may have been started since. The new guest or a revert must then bring it back.
    if (power === 'on' && entry.original?.wasOff)
      await job.save({ original: { ...entry.original, wasOff: false } });
    task.log(msg`[assistant.shuttingDown] shutting down '${entry.name}' at the source`);
    await job.save({ shutdownRequestedMs: Date.now() });
    await source.control.shutDown(entry.guest).catch(async (error: unknown) => {
      const isRefused = !task.signal.aborted && error instanceof RyokanError && error.code !== 'unavailable';
      if (isRefused) await job.save({ shutdownRequestedMs: entry.shutdownRequestedMs });
      throw error;
    });
    if (!(await waitUntil(isOff, { intervalMs: 1000, timeoutMs: timeout * 1000, signal: task.signal })))
      throw new RyokanError(
        'failed',
        msg`[assistant.stillOn] '${entry.name}' was not off after ${timeout} seconds. Shut it down at the source and resume the import, or revert it`,
      );
  }
  await job.save({ isSourceOff: true, shutdownRequestedMs: undefined });
}

/** A source that runs again was started on purpose, so only the user's next request shuts it down. */
async function assertSourceOff(job: Job): Promise<void> {
  const power = await job.sourcePower();
  if (power === 'unknown') throw powerUnknown(job);
  const { name, isCreated, isSourceOff } = job.entry;
  if (power === 'off' && isSourceOff) return;
  const disks = Object.entries(job.entry.disks).map(
    ([key, disk]) => [key, { ...disk, isOutdated: true }] as const,
  );
  await job.save({ isSourceOff: false, disks: Object.fromEntries(disks) });
  if (!isCreated)
    throw new RyokanError(
      'state',
      msg`[assistant.restarted] '${name}' was started again at the source, so the copy is outdated. Resume the import to shut it down and copy it again, or revert it`,
    );
  // An interrupted run may already have enabled the autostart.
  const vmid = importedVmid(job.services, job.entry);
  if (vmid !== undefined) await job.environment.guests.setAutostart(vmid, false);
  throw new RyokanError(
    'state',
    msg`[assistant.restartedLate] '${name}' was started again at the source, so the guest here is outdated and must not run. Revert the import`,
  );
}

async function createGuest(job: Job, verified: Pass['verified']): Promise<void> {
  const { services, task, entry } = job;
  const { store } = services;
  const { vmid } = entry;
  await assertSourceOff(job);
  // The shutdown applies pending changes, which can add a disk.
  const guest = await job.describe();
  assertNoBlocker(guest);
  job.logNotes(guest);
  const destination = { services, task, vmid, guest };
  const volumes = await copyPass(job, guest, 'copy', { live: false }, verified);
  await job.releaseView();
  await storeSnippets(services, guest.snippets);
  const onboot = entry.original?.onboot;
  const values: Record<string, string> = {
    ...guest.config,
    ...volumes,
    ...(await createEmptyDrives(destination)),
  };
  // `activate` enables the autostart. A template never starts, so it keeps the option.
  if (onboot !== undefined) values.onboot = values.template === '1' ? onboot : '0';
  const prepared = await prepareFirstBoot(job, guest, values);
  const complete = await withInstanceId(destination, prepared.config, guest.instanceId);
  const config = withAdoptedUid(store, complete, identityOf(values).uid);
  await assertSourceOff(job);
  await job.enter('create', { identity: identityOf(config) });
  requireClaim(job);
  const firewall = { path: guestFirewall(vmid), text: guest.firewall ?? null };
  await store.commit([], [firewall, importedBackupState(vmid, identityOf(config))], { author: task.user });
  await writeClaim(job, config);
  task.keep();
}

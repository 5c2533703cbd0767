/** The user's changes to the queue. */
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { ImportQueueEntry } from '@ryokan/api/methods/migration/import-assistant.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Caller } from '../../access/caller.ts';
import type { BackupServices } from '../../backup/core/services.ts';
import { skipInDryRun } from '../../config-store/dry-run.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { authorizeOnGuest } from '../../guests/core/permissions.ts';
import { grantBindMounts } from '../conversion/host-resources.ts';
import { type ClaimHolder, importedVmid, removeClaim, withClaimLock } from './claim.ts';
import { needsManualShutdown } from './cutover.ts';
import { totalBytes } from './job.ts';
import { makesFirstCopy, readClaim } from './kept-copy.ts';
import {
  assertDataComplete,
  assertNoBlocker,
  assertRisksAccepted,
  type PlanContext,
  planImport,
  type Selection,
} from './plan.ts';
import {
  type Entry,
  isPending,
  listEntries,
  rehearsalScreenshot,
  removeEntry,
  requireEntry,
  updateEntry,
  withQueueLock,
  writeEntry,
} from './queue.ts';
import { assertPending } from './run.ts';
import { hasActiveTask } from './scheduler.ts';
import { mappedValue } from './translate.ts';

export type EnqueueRequest = Selection &
  Entry['options'] & { source: string; action: 'precopy' | 'rehearsal' | 'cutover' };

/** Queues all guests, or none if one of them has a blocker. Returns the IDs of the entries. */
export async function enqueue(
  context: Omit<PlanContext, 'sourceId' | 'targets'>,
  request: EnqueueRequest,
): Promise<string[]> {
  const { services, caller } = context;
  const { source, action, guest: _guests, 'vmid-map': vmids, ...options } = request;
  assertNotImported(listEntries(services.paths), request);
  const starts = action === 'cutover' && options.start;
  const plans = await planImport({ ...context, sourceId: source, targets: options, starts }, request);
  for (const plan of plans) {
    assertNoBlocker(plan);
    const isOff = plan.power === 'off' || (plan.power === 'unknown' && options['source-is-off']);
    if (action === 'cutover' && plan.isManual && !isOff) throw needsManualShutdown(plan.name);
    assertRisksAccepted(plan, options);
    if (action === 'cutover') assertDataComplete(plan, options);
  }
  for (const { type, config } of action === 'cutover' ? plans : [])
    await grantBindMounts(services, type, config, caller.user);
  return withQueueLock(services, async () => {
    const present = listEntries(services.paths);
    assertNotImported(present, request);
    const firstMs = Math.max(Date.now(), (present.at(-1)?.createdMs ?? 0) + 1);
    const entries = plans.map(
      (plan, index): Entry => ({
        id: randomBytes(4).toString('hex'),
        source,
        guest: plan.id,
        name: plan.name,
        type: plan.type,
        vmid: plan.vmid,
        hasFixedVmid: mappedValue(vmids, plan.id) !== undefined,
        options: action === 'cutover' ? { precopy: true, ...options } : options,
        createdMs: firstMs + index,
        action,
        ...queuedBy(caller),
        step: 'check',
        copied: 0,
        size: totalBytes(plan),
        disks: {},
      }),
    );
    for (const entry of entries) await writeEntry(services.paths, entry);
    return entries.map(({ id }) => id);
  });
}

/** A second cutover would run beside the first copy, and record the disabled autostart as the original one. */
function assertNotImported(entries: readonly Entry[], { source, guest }: EnqueueRequest): void {
  const earlier = entries
    .filter((entry) => entry.source === source && guest.includes(entry.guest))
    .find(({ action, state }) => action === 'cutover' || (action === 'revert' && state !== 'done'));
  if (earlier)
    throw new RyokanError(
      'exists',
      msg`[assistant.alreadyQueued] '${earlier.name}' already has the import '${earlier.id}'. Resume or revert it, or remove it from the queue`,
    );
}

const queuedBy = ({ user }: Caller) =>
  ({ state: 'queued', user, attempts: 0, problem: undefined, texts: undefined }) as const;

async function stopTask(services: BackupServices, entry: Entry): Promise<void> {
  if (entry.upid && hasActiveTask(services, entry)) await services.tasks.stop(entry.upid);
}

export async function pauseEntry(services: BackupServices, id: string): Promise<void> {
  const paused = await updateEntry(services, id, (entry) => {
    assertPending(entry);
    return { state: 'paused' };
  });
  await stopTask(services, paused);
}

export async function resumeEntry(services: BackupServices, caller: Caller, id: string): Promise<void> {
  await updateEntry(services, id, ({ state }) =>
    state === 'done' || state === 'running' ? {} : queuedBy(caller),
  );
}

/** Reverting a rehearsal removes the snapshot that it has left at the source. */
const isRevertible = (entry: Entry): boolean =>
  entry.action === 'cutover' || (makesFirstCopy(entry) && entry.hasView === true && !isPending(entry));

export async function revertEntry(
  services: BackupServices,
  caller: Caller,
  id: string,
  isConfirmed: boolean,
): Promise<void> {
  const reverted = await updateEntry(services, id, (entry) => {
    if (!isRevertible(entry))
      throw new RyokanError('state', msg`[assistant.notRevertible] the import '${id}' has nothing to revert`);
    const vmid = importedVmid(services, entry);
    if (vmid !== undefined) caller.authorize(`/vms/${vmid}`, ['VM.PowerMgmt', 'VM.Config.Options']);
    if (entry.identity && !isConfirmed)
      throw new RyokanError(
        'state',
        msg`[assistant.confirmRevert] data that guest ${entry.vmid} has written since the cutover stays here and does not reach the source. To go back anyway, set 'confirm'`,
      );
    return { ...queuedBy(caller), action: 'revert', step: 'check' };
  });
  await stopTask(services, reverted);
}

/** Also deletes the first copy that the entry holds. `force` leaves everything as it is. */
export async function forgetEntry(
  services: BackupServices,
  caller: Caller,
  id: string,
  force: boolean,
): Promise<void> {
  const forgettable = () => {
    const entry = requireEntry(services.paths, id);
    if (entry.state === 'running' || (isPending(entry) && hasActiveTask(services, entry)))
      throw new RyokanError('state', msg`[assistant.running] the import '${id}' is running. Pause it first`);
    const hasPartialCopy = !makesFirstCopy(entry) && readClaim(services, entry);
    if (entry.state !== 'done' && !force && (entry.original || entry.hasView || hasPartialCopy))
      throw new RyokanError(
        'state',
        msg`[assistant.unfinished] the import of '${entry.name}' has left changes at the source or a partial copy here. Resume or revert it, or set 'force' to clean up yourself`,
      );
    return entry;
  };
  const entry = forgettable();
  if (makesFirstCopy(entry) && !force && readClaim(services, entry))
    await discardFirstCopy(services, caller, entry);
  await withQueueLock(services, () => removeEntry(services.paths, forgettable().id));
}

async function discardFirstCopy(services: BackupServices, caller: Caller, entry: Entry): Promise<void> {
  const { vmid, options } = entry;
  authorizeOnGuest(caller, { vmid, path: `/vms/${vmid}`, pool: options.pool && `/pool/${options.pool}` }, [
    'VM.Allocate',
  ]);
  if (skipInDryRun(`deletes the first copy in guest ${vmid}`)) return;
  const holder: ClaimHolder = {
    services,
    entry,
    task: {
      user: caller.user,
      signal: new AbortController().signal,
      warn: (text) => services.log.warn({ vmid, text }, 'a volume of a first copy was kept'),
    },
    async save(facts) {
      holder.entry = await updateEntry(services, entry.id, () => facts);
    },
  };
  // Another import may have taken the copy over meanwhile.
  await withClaimLock(holder, async () => readClaim(services, entry) && removeClaim(holder));
}

const bit = (value: unknown): 0 | 1 => (value ? 1 : 0);

export const describeQueue = (services: GuestServices): ImportQueueEntry[] =>
  listEntries(services.paths).map((entry) => {
    const { id, source, guest, name, type, vmid, action, state, step, copied, size, upid, problem, texts } =
      entry;
    return {
      ...{ id, source, guest, name, type, vmid, action, state, step, copied, size, upid, problem, texts },
      ctime: Math.floor(entry.createdMs / 1000),
      created: bit(entry.identity),
      kept: bit(makesFirstCopy(entry) && readClaim(services, entry)),
      revertible: bit(isRevertible(entry)),
      screenshot: bit(existsSync(rehearsalScreenshot(services.paths, id))),
      booted: entry.booted === undefined ? undefined : bit(entry.booted),
    };
  });

/**
 * Starts a VM. Prepares the inputs for its command line, launches QEMU in its confinement and waits for it to
 * respond.
 */

import { closeSync } from 'node:fs';
import { totalmem } from 'node:os';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { QemuConfig } from '@ryokan/api/schema/qemu-config.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { every } from '../../../host/every.ts';
import { guestCgroup } from '../../../host/process/cgroup.ts';
import type { ConfinedProcess, RootEntry } from '../../../host/process/confine.ts';
import { logSize } from '../../../host/process/log-rotation.ts';
import type { ProcessId } from '../../../host/process/pidfile.ts';
import { guestLockName } from '../../../tasks/locks.ts';
import { deadline } from '../../../util/deadline.ts';
import { waitUntil } from '../../../util/wait-until.ts';
import { assertNotStandby } from '../../core/config/standby-mark.ts';
import { assertNoUnfinishedRestore } from '../../core/config/unfinished-restore.ts';
import { assertNoBaseVolume } from '../../core/copy/base-volume.ts';
import type { StartOptions } from '../../core/driver.ts';
import type { GuestLock } from '../../core/guest-lock.ts';
import type { ChangeContext, GuestServices } from '../../core/guest-services.ts';
import { assertGuestUnlocked, readGuest, type StoredGuest } from '../../core/guest-store.ts';
import { fenceBeforeStart, type GuardedStart, guardedStart, haGuests } from '../../core/ha-start.ts';
import { postStart, preStart, scheduleStopHook } from '../../core/hookscript.ts';
import { handleGuestExit } from '../../core/on-exit.ts';
import { removeDroppedVolumes } from '../../core/owned-volumes.ts';
import { reserveStart } from '../../core/quota/reserve.ts';
import { claimForStart, storeForStart } from '../../core/start-without-quorum.ts';
import { syncGuestClock } from '../agent/clock.ts';
import { qemuCommandLine } from '../command-line/command-line.ts';
import { vmMemoryMib } from '../command-line/context.ts';
import { withHardware } from '../command-line/hardware-version.ts';
import { keyIdOf, type QemuHost } from '../command-line/host-input.ts';
import { describeIgnoredVmMembers, requireQemuConfig } from '../config.ts';
import { applyPending, droppedVolumes, referencesVolume } from '../config-change.ts';
import { vmConfigRules } from '../config-rules.ts';
import { qemuFiles } from '../confinement/qemu-files.ts';
import { launchVmProcess, qemuFolder, recordInit } from '../confinement/vm-process.ts';
import { connectVmQmp } from '../confinement/vm-qmp.ts';
import { openDiskKey } from '../disk-key.ts';
import { logUnreadableBootDisk } from '../firmware/boot-controller.ts';
import { assertFirmwareInstalled } from '../firmware/efi-disk.ts';
import { enrollAsRequested, withoutEnrollRequest } from '../firmware/enroll-keys.ts';
import { networkBootNotes } from '../firmware/network-boot.ts';
import { certificateNotes, warnIfSecureBootIsOff } from '../firmware/secure-boot.ts';
import { upgradeEfiDisk } from '../firmware/upgrade-efi-disk.ts';
import { guestAccount } from '../guest-account.ts';
import { qemuProgram } from '../qemu-facts.ts';
import type { QmpClient, QmpWaiting } from '../qmp/client.ts';
import { activateDisks } from '../qmp/migration-job.ts';
import { withHugepagesLock } from '../resources/resource-locks.ts';
import { adoptIncomingTpmState } from '../resources/tpm-export.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { dropBitmaps, restoreBitmaps } from '../saved-bitmaps/save-restore.ts';
import { loadState, savedStateOf, withStateAdvice } from '../saved-state/load.ts';
import { assertOwnState, isSuspended, suspendedState, wakeUp } from '../saved-state/wake.ts';
import { withAvailableMedia } from './failover-media.ts';
import { isRunning, publishVm } from './process.ts';
import { vmRuntime } from './runtime.ts';
import { startCommands } from './start-commands.ts';
import { startFailure } from './start-failure.ts';
import { prepareQemuHost } from './start-host.ts';
import { startTimeoutMs, startWaiting } from './timeouts.ts';

export interface VmStartOptions extends StartOptions {
  /** Leaves the VM paused before its first instruction, so that the caller can resume it later. */
  readonly paused?: boolean;
  /** Set if the VM is being migrated from another node. */
  readonly incoming?: IncomingVmHooks | undefined;
}

export interface IncomingVmHooks {
  /** The hardware that the VM has on the source node. */
  readonly hardware: Partial<QemuHost>;
  /** Additional environment variables for QEMU. */
  readonly env?: NodeJS.ProcessEnv | undefined;
  /** Runs concurrently with QEMU's startup. */
  prepare?(): Promise<void>;
  /**
   * Resolves once the migration has completed and this node owns the VM. The result says whether to resume
   * the VM.
   */
  receive(qmp: QmpClient): Promise<boolean>;
  /** Runs after the VM has been resumed. */
  finish?(qmp: QmpClient): Promise<void>;
}

const startLogIntervalMs = 10_000;

/** Starts the VM. Rejects if the VM is already running. */
export async function startVm(
  services: GuestServices,
  { vmid }: GuestLock,
  options: VmStartOptions,
  context: ChangeContext,
): Promise<void> {
  assertVmStartable(services, vmid, options.skiplock === true);
  const { incoming } = options;
  if (!incoming) await claimForStart(services, vmConfigRules, vmid, options.withoutQuorum === true);
  if (!incoming && !options.skiplock) await reserveStart(services, vmid);
  if (!incoming) await services.beforeStart(vmid, context);
  // The two steps above can change the config, so it is read after them.
  const guest = readGuest(services.store, 'qemu', services.settings.node, vmid);
  const snapshotState = options.fromSnapshot && savedStateOf(options.fromSnapshot);
  const state = incoming ? undefined : (snapshotState ?? suspendedState(services, vmid));
  if (state && !snapshotState) assertOwnState(services, vmid, state);
  const hardware = (incoming ?? state)?.hardware;
  const stored = hardware ? configForState(guest) : await configForStart(services, guest, options, context);
  const isHaStart = haGuests(services.store).has(vmid);
  const config = incoming ? stored : await withAvailableMedia(services, vmid, stored, context, isHaStart);
  assertEnoughMemory(config, vmid);
  assertFirmwareInstalled(config);
  if (!hardware) {
    logUnreadableBootDisk(config, context);
    warnIfSecureBootIsOff(config, context);
    for (const note of [...certificateNotes(config, vmid), ...networkBootNotes(config, vmid)])
      context.log(note);
  }
  const user = guestAccount();
  // Clean up anything that a previous QEMU of this VM left behind when the host or the daemon went down.
  await handleGuestExit(services, vmRuntime, vmid, context);
  if (incoming) await dropBitmaps(services, vmid);
  else await preStart(services, vmid, context);
  context.undo('guest.clean-up', { vmid });
  if (!incoming) await fenceBeforeStart(services, vmConfigRules, vmid, options);
  const failWithAdvice = (error: unknown): never => {
    throw state ? withStateAdvice(error, vmid, snapshotState !== undefined) : error;
  };
  const qmp = await withHugepagesLock({ services, config, context }, async () => {
    const start = { services, vmid, config, user, context, isIncoming: incoming !== undefined };
    const gathered = await prepareQemuHost(start);
    const host = { ...gathered, ...hardware };
    const { args, notes } = commandLine(config, host, failWithAdvice);
    for (const note of [...notes, ...describeIgnoredVmMembers(config)]) context.log(note);
    const cgroup = guestCgroup(vmid, services.settings.controlGroup);
    for (const warning of cgroup.apply(config)) context.warn(warning);
    const logStart = logSize(qemuRunPaths(services.paths, vmid).log);
    const explainFailure = () => startFailure(services.paths, vmid, logStart, config.args);
    const { entries, sockets } = await qemuFiles(start, host, args);
    const guard = await guardedStart(services, vmConfigRules, vmid, cgroup.folders, incoming !== undefined);
    const key = keyIdOf(host) === undefined ? undefined : await openDiskKey(services, vmid, user);
    const locksMemory = host.locksMemory === true;
    const launch = { user, guard, key, locksMemory, entries, env: incoming?.env ?? {} };
    const qemu = await launchQemu(services, vmid, args, launch, context);
    if (!incoming) await scheduleStopHook(services, vmRuntime, vmid);
    if (qemu.process) joinCgroup(services, vmid, qemu.process, cgroup, context);
    const timeout = options.timeout ?? deadline(startTimeoutMs(config), 'cpu').ms();
    const waiting =
      qemu.process && startWaiting(services, vmid, qemu.process.pid, options.timeout !== undefined);
    const [client] = await Promise.all([
      qemuFolder(services.paths, vmid).publishDuring(sockets, () =>
        waitForQmp(services, vmid, qemu, { timeout, ...waiting }, explainFailure, context),
      ),
      incoming?.prepare?.(),
      guard.renewClaim && qemu.passGate?.(guard.renewClaim),
    ]);
    publishVm(services, vmid);
    return client;
  });
  try {
    if (incoming) {
      const resumes = await incoming.receive(qmp);
      if (resumes) await qmp.execute('cont');
      // This QEMU holds the only copy of the memory by now, so a failure must not roll back the start.
      else await activateDisks(qmp).catch((error: unknown) => context.warn(textOf(error)));
      await adoptIncomingTpmState(services, vmid).catch((error: unknown) => context.warn(textOf(error)));
      await incoming.finish?.(qmp).catch((error: unknown) => context.warn(textOf(error)));
      await scheduleStopHook(services, vmRuntime, vmid);
      if (resumes) await syncGuestClock(services, vmid, context);
      return;
    }
    if (state) await loadState(services, vmid, qmp, state, context).catch(failWithAdvice);
    await restoreBitmaps(services, vmid, qmp);
    for (const { execute, arguments: args } of startCommands(config)) await qmp.execute(execute, args);
    if (state && !snapshotState) await wakeUp(services, vmid, qmp, state, context);
    else if (state || (config.freeze !== true && !options.paused)) await qmp.execute('cont');
  } finally {
    qmp.close();
  }
  if (state) await syncGuestClock(services, vmid, context, options.syncTime);
  await postStart(services, vmid, context);
}

/** Throws if the VM cannot be started. Runs before the task is created. */
export function assertVmStartable(services: GuestServices, vmid: number, skiplock: boolean): void {
  const { file } = readGuest(services.store, 'qemu', services.settings.node, vmid);
  if (file.properties.template === '1') {
    throw new RyokanError(
      'state',
      msg`[qemu.startTemplate] you can't start a vm if it's a template: make a clone of VM ${vmid} and start that`,
    );
  }
  assertNoBaseVolume(vmConfigRules, vmid, file.properties);
  assertNotStandby(services.store, vmid, 'VM');
  assertNoUnfinishedRestore(file.properties, 'VM');
  if (!skiplock && !isSuspended(file.properties)) assertGuestUnlocked(file.properties);
  if (isRunning(services.paths, vmid) && !isBeingStopped(services, vmid))
    throw new RyokanError('state', msg`[qemu.alreadyRunning] VM ${vmid} already running`);
}

/**
 * Returns true if a stop or shutdown task holds the guest lock. A start is then allowed, and waits for that
 * task.
 */
function isBeingStopped(services: GuestServices, vmid: number): boolean {
  return /:qm(?:stop|shutdown):/.test(services.locks.holder(guestLockName('qemu', vmid)) ?? '');
}

/** Applies and stores the pending changes, and returns the resulting config. */
async function configForStart(
  services: GuestServices,
  stored: StoredGuest,
  options: VmStartOptions,
  context: ChangeContext,
): Promise<QemuConfig> {
  const { vmid } = stored;
  const due = applyPending(stored.file, undefined, vmid);
  // Record the hardware version at the first start, so that the VM sees the same hardware from then on.
  const pinned = { ...due, properties: withHardware(due.properties) };
  const unenrolled = withoutEnrollRequest(stored.file, pinned);
  let guest = await storeForStart(services, stored, unenrolled ?? pinned, (line) => context.warn(line));
  // Without a quorum, nothing was stored and the request stays pending.
  if (unenrolled && guest !== stored) {
    await enrollAsRequested(services, vmid, 'start', context);
    guest = readGuest(services.store, 'qemu', services.settings.node, vmid);
  }
  // Remove the volumes of disks whose deletion was pending until this start.
  const dropped = droppedVolumes(stored.file.properties, guest.file.properties);
  const gone = dropped.filter((volid) => !referencesVolume(guest.file, volid));
  await removeDroppedVolumes(services, vmid, gone, context);
  const { properties } = await upgradeEfiDisk(services, vmid, guest, context);
  const machine: Record<string, string> = options.machine === undefined ? {} : { machine: options.machine };
  return requireQemuConfig({ ...withHardware(properties), ...machine }, vmid);
}

/**
 * Returns the config for restoring a saved state, which needs exactly the same hardware. Pending changes stay
 * pending until the next cold start.
 */
function configForState({ file, vmid }: StoredGuest): QemuConfig {
  return requireQemuConfig(withHardware(file.properties), vmid);
}

function assertEnoughMemory(config: QemuConfig, vmid: number): void {
  const wanted = vmMemoryMib(config);
  const present = Math.floor(totalmem() / 1024 ** 2);
  if (wanted > present) {
    throw new RyokanError(
      'state',
      msg`[qemu.memoryOfNode] VM ${vmid} is configured with ${wanted} MiB of memory, but the node has only ${present} MiB. Reduce the option memory`,
      { context: { vmid } },
    );
  }
}

function commandLine(
  config: QemuConfig,
  host: QemuHost,
  fail: (error: unknown) => never,
): { args: string[]; notes: AnyText[] } {
  const notes: AnyText[] = [];
  try {
    return { args: qemuCommandLine(config, host, (line) => notes.push(line)), notes };
  } catch (error) {
    return fail(error);
  }
}

interface QemuLaunch {
  readonly user: { readonly uid: number; readonly gid: number };
  readonly guard: GuardedStart;
  /** The file descriptor of the disk key. It is closed after the launch. */
  readonly key: number | undefined;
  readonly locksMemory: boolean;
  readonly entries: readonly RootEntry[];
  readonly env: NodeJS.ProcessEnv;
}

async function launchQemu(
  services: GuestServices,
  vmid: number,
  args: readonly string[],
  { user, guard, key, locksMemory, entries, env }: QemuLaunch,
  context: ChangeContext,
): Promise<ConfinedProcess> {
  const { log, pid: pidFile } = qemuRunPaths(services.paths, vmid);
  try {
    return await launchVmProcess(services, vmid, [qemuProgram, ...args], {
      account: user,
      folder: qemuFolder(services.paths, vmid),
      entries,
      env,
      log,
      pidFile,
      onSpawn: (process) => context.undo('process.kill', { ...process }),
      files: key === undefined ? [] : [key],
      prefix: [...guard.prefix, ...(locksMemory ? ['prlimit', '--memlock=unlimited:unlimited'] : [])],
      hasGate: guard.renewClaim !== undefined,
    });
  } catch (cause) {
    if (cause instanceof RyokanError) throw cause;
    throw new RyokanError('failed', msg`[qemu.notRun] failed to run ${qemuProgram}: ${textOf(cause)}`, {
      cause,
    });
  } finally {
    if (key !== undefined) closeSync(key);
  }
}

function joinCgroup(
  { paths }: GuestServices,
  vmid: number,
  qemu: ProcessId,
  cgroup: ReturnType<typeof guestCgroup>,
  context: ChangeContext,
): void {
  const init = recordInit(paths, vmid, qemu);
  for (const warning of cgroup.addProcess(qemu.pid)) context.warn(warning);
  if (init) cgroup.addProcess(init.pid);
}

async function waitForQmp(
  services: GuestServices,
  vmid: number,
  { exited }: ConfinedProcess,
  { timeout, ...waiting }: QmpWaiting & { readonly timeout: number },
  explainFailure: () => Promise<AnyText>,
  context: ChangeContext,
): Promise<QmpClient> {
  const beginMs = performance.now();
  const reports = every('the progress of a start', startLogIntervalMs, () => {
    const seconds = Math.round((performance.now() - beginMs) / 1000);
    context.log(msg`[qemu.stillStarting] QEMU is preparing the memory and devices (${seconds} s)`);
  });
  try {
    const signal = AbortSignal.any([exited, context.signal]);
    return await connectVmQmp(services, vmid, 'qmp', {
      ...waiting,
      timeout,
      signal,
      waitForSocket: true,
    });
  } catch (cause) {
    // The socket may close slightly before the process exit is reported.
    await waitUntil(() => exited.aborted, { intervalMs: 20, timeoutMs: 300 });
    const details = await explainFailure();
    const reason = exited.aborted
      ? msg`[qemu.endedAtOnce] QEMU exited immediately`
      : msg`[qemu.noAnswerAtStart] QEMU did not respond within ${timeout / 1000} s`;
    throw new RyokanError(
      'failed',
      String(details) === ''
        ? msg`[qemu.startFailed] start failed: ${reason}`
        : msg`[qemu.startFailedSaying] start failed: ${reason}: ${details}`,
      {
        cause,
        context: { vmid },
      },
    );
  } finally {
    await reports.stop();
  }
}

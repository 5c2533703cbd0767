/** Stops, pauses, resumes and resets a running VM. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { storedAgentFields } from '@ryokan/api/schema/qemu-options.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ProcessId } from '../../../host/process/pidfile.ts';
import { isAlive } from '../../../host/process/procfs.ts';
import { killAndWait, waitForSlowExit } from '../../../host/process/terminate.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { assertNoPostponedUndo, TemporaryError } from '../../../tasks/temporary-error.ts';
import { assertMayResume } from '../../core/config/standby-mark.ts';
import { guestLock } from '../../core/guest-lock.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { salvageGuest } from '../../core/guest-store.ts';
import { isFrozenByHa } from '../../core/ha-start.ts';
import { preStop } from '../../core/hookscript.ts';
import { handleGuestExit } from '../../core/on-exit.ts';
import { endOutage } from '../../core/outages.ts';
import { optionOf, readQemuConfig } from '../config.ts';
import { connectVmQmp } from '../confinement/vm-qmp.ts';
import { qemuUnresponsiveError } from '../monitor/guest-warning.ts';
import { terminateOnPurpose } from '../monitor/signals.ts';
import type { ExecuteOptions, QmpClient, QmpWaiting } from '../qmp/client.ts';
import { endMigration, settledStatus } from '../qmp/migration-job.ts';
import { hasBitmapsToSave } from '../saved-bitmaps/exit-hold.ts';
import { saveBitmaps } from '../saved-bitmaps/save-restore.ts';
import { assertDiskSwitchRecorded } from './pause.ts';
import { isRunning, vmProcess } from './process.ts';
import { vmRuntime } from './runtime.ts';
import { qmpWaiting } from './timeouts.ts';

/**
 * Time to wait for QEMU to exit after the `quit` command. If QEMU does not respond and gets a SIGTERM, the
 * same timeout applies again.
 */
const quitTimeoutMs = 10_000;
const signalTimeoutMs = 5_000;

export function requireRunningVm(services: GuestServices, vmid: number): ProcessId {
  const process = vmProcess(services.paths, vmid);
  if (!process)
    throw new RyokanError('state', msg`[qemu.notRunning] VM ${vmid} not running`, { context: { vmid } });
  return process;
}

/**
 * Runs `work` with a QMP connection to the VM. Rejects with an actionable 'unavailable' error if QEMU does
 * not respond. In a task, the timeouts are extended for a slow QEMU, unless `options` replaces that.
 */
export async function withQmp<T>(
  services: GuestServices,
  vmid: number,
  work: (qmp: QmpClient) => Promise<T>,
  options: Pick<ExecuteOptions, 'outOfBand'> & QmpWaiting = {},
): Promise<T> {
  assertNoPostponedUndo();
  const pid = vmProcess(services.paths, vmid)?.pid;
  const waiting = { ...(pid === undefined ? {} : qmpWaiting(services, vmid, pid)), ...options };
  if (pid !== undefined && !waiting.keepsWaiting && isFrozenByHa(services, vmid, pid))
    throw new TemporaryError(
      'unavailable',
      msg`[qemu.frozenByHa] HA has frozen VM ${vmid}. Try again when the node has reconnected to the cluster`,
    );
  const qmp = await connectVmQmp(services, vmid, 'qmp', waiting).catch((cause: unknown) => {
    const process = vmProcess(services.paths, vmid);
    throw process ? qemuUnresponsiveError(services, vmid, process, cause) : cause;
  });
  try {
    return await work(qmp);
  } finally {
    qmp.close();
  }
}

/** Runs `work` with a QMP connection, or with undefined if the VM is not running. */
export function withQmpIfRunning<T>(
  services: GuestServices,
  vmid: number,
  work: (qmp: QmpClient | undefined) => Promise<T>,
): Promise<T> {
  return isRunning(services.paths, vmid) ? withQmp(services, vmid, work) : work(undefined);
}

/** Stops the VM immediately. Does nothing if it is not running. The caller must hold the guest lock. */
export async function stopVm(services: GuestServices, vmid: number, task: TaskContext): Promise<void> {
  const process = vmProcess(services.paths, vmid);
  if (!process) {
    endOutage(services, vmid);
    task.log(msg`[qemu.isNotRunning] VM ${vmid} is not running`);
    return;
  }
  await preStop(services, vmid, task);
  await endProcessInTask(services, vmid, process, task);
}

/** Like `endProcess`, but the daemon completes the stop if the worker dies while the VM is paused to save bitmaps. */
export async function endProcessInTask(
  services: GuestServices,
  vmid: number,
  target: ProcessId,
  task: TaskContext,
): Promise<void> {
  if (hasBitmapsToSave(services.paths, vmid))
    task.undo('process.kill', { pid: target.pid, startTime: target.startTime });
  await endProcess(services, vmid, target, task);
}

/** Like `stopVm`, but without the pre-stop hook and without saving the dirty bitmaps. */
export async function killVm(
  services: GuestServices,
  vmid: number,
  log: Pick<TaskContext, 'log' | 'warn'>,
): Promise<void> {
  const process = vmProcess(services.paths, vmid);
  if (process) await endProcess(services, vmid, process, log, { savesBitmaps: false });
}

/**
 * Terminates QEMU with the `quit` command. Sends SIGTERM if QEMU does not respond, and SIGKILL if it still
 * does not exit.
 */
export async function endProcess(
  services: GuestServices,
  vmid: number,
  target: ProcessId,
  task: Pick<TaskContext, 'log' | 'warn'>,
  { savesBitmaps = true } = {},
): Promise<void> {
  if (!(await waitForSlowExit(target, await askToQuit(services, vmid, target, task, savesBitmaps)))) {
    task.warn(msg`[qemu.killing] QEMU did not exit in time; killing it`);
    if (!(await killAndWait(target, quitTimeoutMs))) {
      throw new RyokanError(
        'failed',
        msg`[qemu.notKilled] QEMU process ${target.pid} of VM ${vmid} cannot be killed. Check whether its storage responds`,
      );
    }
  }
  await handleGuestExit(services, vmRuntime, vmid, task);
}

/** Asks QEMU to exit and returns how long to wait for the exit, in ms. */
async function askToQuit(
  services: GuestServices,
  vmid: number,
  target: ProcessId,
  task: Pick<TaskContext, 'log'>,
  savesBitmaps: boolean,
): Promise<number> {
  try {
    const quit = async (qmp: QmpClient) => {
      if (savesBitmaps) await saveBitmaps(services, vmid, qmp);
      await qmp.execute('quit', {}, { timeout: signalTimeoutMs });
    };
    // SIGTERM has the same effect as the command, so there is no need to wait for a busy QEMU.
    await withQmp(services, vmid, quit, { keepsWaiting: undefined, forCommand: undefined });
    return quitTimeoutMs;
  } catch (error) {
    // QEMU closes the connection when it exits, which may happen before it sends the response.
    if (!isAlive(target.pid, target.startTime)) return quitTimeoutMs;
    task.log(textOf(error));
    terminateOnPurpose(services.paths, target);
    return signalTimeoutMs;
  }
}

/** Returns true if the guest agent is enabled in the config. Tolerates a damaged config. */
export function hasAgent(services: GuestServices, vmid: number): boolean {
  const guest = salvageGuest(services.store, 'qemu', services.settings.node, vmid);
  const { config } = readQemuConfig(guest.file.properties);
  return optionOf(config, 'agent', storedAgentFields)?.enabled === true;
}

export async function resetVm(services: GuestServices, vmid: number, task: TaskContext): Promise<void> {
  await guestLock(services, 'qemu', vmid, task, async () => {
    requireRunningVm(services, vmid);
    await withQmp(services, vmid, (qmp) => qmp.execute('system_reset'));
  });
}

export async function suspendVm(services: GuestServices, vmid: number, task: TaskContext): Promise<void> {
  await guestLock(services, 'qemu', vmid, task, async () => {
    requireRunningVm(services, vmid);
    await withQmp(services, vmid, (qmp) => qmp.execute('stop'));
  });
}

export async function resumeVm(services: GuestServices, vmid: number, task: TaskContext): Promise<void> {
  await guestLock(services, 'qemu', vmid, task, async () => {
    requireRunningVm(services, vmid);
    assertDiskSwitchRecorded(services.paths, vmid);
    assertMayResume(services.store, vmid, 'VM');
    await withQmp(services, vmid, async (qmp) => {
      const state = await qmp.execute<{ status: string }>('query-status');
      // No task holds the lock, so this is the rest of a memory snapshot or migration that has failed.
      if (state.status === 'finish-migrate') {
        await endMigration(qmp);
        await settledStatus(qmp);
      }
      // After an ACPI suspend, the VM needs `system_wakeup` instead of `cont`.
      await qmp.execute(state.status === 'suspended' ? 'system_wakeup' : 'cont');
    });
  });
}

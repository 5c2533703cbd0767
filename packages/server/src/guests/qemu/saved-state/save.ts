/**
 * Saves the memory and device state of a running VM by migrating it into a volume. The VM keeps running until
 * only the last dirty pages remain, and is then paused. See "Migration" in the QMP reference.
 */

import { rm } from 'node:fs/promises';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type QemuConfig, qemuNetKeys } from '@ryokan/api/schema/qemu-config.ts';
import { qemuNetFields } from '@ryokan/api/schema/qemu-net.ts';
import { msg } from '@ryokan/api/text.ts';
import { commandLine } from '../../../host/process/procfs.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { readGuest } from '../../core/guest-store.ts';
import { runningMachineType } from '../command-line/machine-version.ts';
import { optionOf, readQemuConfig } from '../config.ts';
import { guestAccount } from '../guest-account.ts';
import { removeSpareControllers } from '../hotplug/controllers.ts';
import { deviceIds } from '../hotplug/release.ts';
import { restoreRunState } from '../lifecycle/pause.ts';
import { requireRunningVm } from '../lifecycle/power.ts';
import { type QmpClient, QmpError } from '../qmp/client.ts';
import {
  endMigration,
  type Migration,
  noLimit,
  pauseIfEmulated,
  settledStatus,
  waitForMigrationStatus,
} from '../qmp/migration-job.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { newStateCipher } from './cipher.ts';
import { StateReceiver } from './stream.ts';

/** Interval between progress lines in the task log. */
const logIntervalMs = 5_000;
/**
 * Target for the final pause, in which the last dirty pages are saved. QEMU can only estimate this in
 * advance.
 */
const downtimeLimitMs = 100;
/**
 * Limit for the data transferred in excess of the VM's memory size. If a VM keeps dirtying pages and exceeds
 * this limit, the VM is paused.
 */
const maxExtraTransferBytes = 200 * 1024 * 1024;

/** The hardware that a VM is running on. It must be identical when the state is loaded. */
export interface RunningHardware {
  readonly runningmachine: string;
  readonly runningcpu: string;
  readonly 'running-nets-host-mtu'?: string;
}

/** Also removes the devices that the config does not describe, because the state could not be loaded with them. */
export async function runningHardware(
  services: GuestServices,
  vmid: number,
  qmp: QmpClient,
): Promise<RunningHardware> {
  const { pid } = requireRunningVm(services, vmid);
  const { properties } = readGuest(services.store, 'qemu', services.settings.node, vmid).file;
  const { config } = readQemuConfig(properties);
  await removeSpareControllers(qmp, vmid, properties);
  const [type, mtus] = await Promise.all([
    qmp.execute<string>('qom-get', { path: '/machine', property: 'type' }),
    advertisedMtus(qmp, config),
  ]);
  const cpu = cpuOption(commandLine(pid));
  if (cpu === undefined)
    throw new RyokanError(
      'failed',
      msg`[qemu.noCpuOption] QEMU process ${pid} was started without the option '-cpu'`,
    );
  return {
    runningmachine: runningMachineType(config, type),
    runningcpu: cpu,
    ...(mtus === '' ? {} : { 'running-nets-host-mtu': mtus }),
  };
}

/** Returns the value of the first `-cpu` option. A later one comes from `args`, which every start repeats. */
export function cpuOption(args: readonly string[]): string | undefined {
  const index = args.indexOf('-cpu');
  return index < 0 ? undefined : args[index + 1];
}

/**
 * Returns the MTU that each VirtIO network device advertises to the guest. Loading the state with a different
 * MTU, or with none, would change the device.
 */
async function advertisedMtus(qmp: QmpClient, config: QemuConfig): Promise<string> {
  const present = await deviceIds(qmp);
  const netDevices = qemuNetKeys.filter(
    (key) => present.has(key) && optionOf(config, key, qemuNetFields)?.model === 'virtio',
  );
  const mtus: string[] = [];
  for (const key of netDevices) {
    const mtu = await qmp.execute<number>('qom-get', {
      path: `/machine/peripheral/${key}`,
      property: 'host_mtu',
    });
    mtus.push(`${key}=${mtu}`);
  }
  return mtus.join(',');
}

export interface SavedState {
  /** Resolves when the whole state is on disk. The VM may be resumed before that. */
  readonly onDisk: Promise<void>;
}

/**
 * Saves the VM's state to the volume `volid`. `onPaused` runs while the VM is paused with all memory saved
 * and its disks still open. The VM then stays paused in the `postmigrate` state until the caller resumes or
 * stops it. The caller must have registered `endStateSave` as an undo step.
 */
export async function saveState(
  services: GuestServices,
  vmid: number,
  qmp: QmpClient,
  volid: string,
  task: TaskContext,
  onPaused: () => Promise<void> = async () => {},
): Promise<SavedState> {
  const socket = qemuRunPaths(services.paths, vmid).state;
  const { size } = await services.storage.info(volid);
  const path = await services.storage.path(volid);
  const receiver = await StateReceiver.open(
    socket,
    guestAccount(),
    path,
    size,
    await newStateCipher(services, vmid),
  );
  try {
    await prepare(qmp);
    await pauseIfEmulated(qmp, task);
    await qmp.execute('migrate', { uri: `unix:${socket}` });
    await waitForMigrationStatus(qmp, 'pre-switchover', task, createProgressHandler(qmp, task)).catch(
      throwSaveFailed,
    );
    await onPaused();
    task.signal.throwIfAborted();
    await qmp.execute('migrate-continue', { state: 'pre-switchover' });
    await waitForMigrationStatus(qmp, 'completed', task).catch(throwSaveFailed);
    await settledStatus(qmp);
  } catch (error) {
    await receiver.close();
    // QEMU reports only a broken socket. The receiver knows the real cause.
    await receiver.done.catch((reason: unknown) => {
      if (reason instanceof RyokanError && reason.code === 'no-space') throw reason;
    });
    throw explainMigrateError(error);
  }
  return {
    onDisk: receiver.done.then(() =>
      task.log(msg`[qemu.memorySaved] saved ${readableSize(receiver.bytes)} of memory`),
    ),
  };
}

async function prepare(qmp: QmpClient): Promise<void> {
  await qmp.execute('migrate-set-capabilities', {
    capabilities: [
      { capability: 'events', state: true },
      { capability: 'pause-before-switchover', state: true },
      // QEMU keeps this capability from a migration between nodes.
      { capability: 'multifd', state: false },
    ],
  });
  await qmp.execute('migrate-set-parameters', {
    'max-bandwidth': noLimit,
    'downtime-limit': downtimeLimitMs,
    // A VM that was migrated from another node still has that migration's TLS credentials set.
    'tls-creds': '',
  });
}

/**
 * Returns a poll callback that reports progress and pauses the VM if it dirties memory faster than the memory
 * can be saved.
 */
function createProgressHandler(qmp: QmpClient, task: TaskContext): (now: Migration) => Promise<void> {
  let lastLogTime = Date.now();
  let stopped = false;
  return async ({ ram }) => {
    if (!ram || ram.total === 0) return;
    task.progress(1 - ram.remaining / ram.total, msg`[qemu.savingMemory] saving memory`);
    if (Date.now() - lastLogTime >= logIntervalMs) {
      lastLogTime = Date.now();
      task.log(
        msg`[qemu.memoryProgress] saved ${readableSize(ram.transferred)}, ${readableSize(ram.remaining)} remaining`,
      );
    }
    if (stopped || ram.transferred < ram.total + maxExtraTransferBytes) return;
    stopped = true;
    task.log(
      msg`[qemu.memoryTooBusy] the guest changes its memory faster than it can be saved; pausing it for the rest`,
    );
    await qmp.execute('stop');
  };
}

function throwSaveFailed(error: unknown): never {
  if (!(error instanceof RyokanError)) throw error;
  throw new RyokanError(
    'failed',
    msg`[qemu.saveStateFailed] the VM state could not be saved: ${textOf(error)}`,
    { cause: error },
  );
}

/**
 * Adds advice to the error for a device that cannot be migrated. QEMU's own message only names the device.
 */
function explainMigrateError(error: unknown): unknown {
  if (!(error instanceof QmpError) || error.command !== 'migrate') return error;
  return new RyokanError(
    'unsupported',
    msg`[qemu.stateNotSavable] the VM state cannot be saved (${error.message}). Take the snapshot without memory, or remove the device`,
    { cause: error },
  );
}

/** Ends a state save at any stage, and resumes the VM if `resume` is true. Idempotent. */
export async function endStateSave(
  services: GuestServices,
  vmid: number,
  qmp: QmpClient,
  resume: boolean,
): Promise<void> {
  await endMigration(qmp);
  await restoreRunState(services.paths, vmid, qmp, resume);
  // Remove the socket that a killed receiver may have left behind.
  await rm(qemuRunPaths(services.paths, vmid).state, { force: true });
}

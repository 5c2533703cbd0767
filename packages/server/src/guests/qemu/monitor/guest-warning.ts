/**
 * Builds actionable warning messages for a VM that cannot make progress even though its QEMU process is
 * running.
 */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { type AnyText, msg, type Text } from '@ryokan/api/text.ts';
import type { ProcessId } from '../../../host/process/pidfile.ts';
import { processStat } from '../../../host/process/procfs.ts';
import { TemporaryError } from '../../../tasks/temporary-error.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { isFrozenByHa } from '../../core/ha-start.ts';

type Services = Pick<GuestServices, 'store'>;

/** Explains why QEMU is unresponsive, based on the state of its process. */
export function unresponsiveQemuText(services: Services, vmid: number, { pid }: ProcessId): Text {
  // Continuing this process by hand could run the VM on two nodes.
  if (isFrozenByHa(services, vmid, pid))
    return msg`[qemu.silentFrozen] QEMU does not respond: its process ${pid} is frozen, which HA does while the node has no contact with the cluster. Check 'ha-manager status', and do not continue the process by hand`;
  const state = processStat(pid)?.state;
  if (state === 'T' || state === 't')
    return msg`[qemu.silentHalted] QEMU does not respond: its process ${pid} was stopped by a signal or a debugger. Run 'kill -CONT ${pid}' on the node to continue it, or stop the guest`;
  if (state === 'D')
    return msg`[qemu.silentWaiting] QEMU does not respond: its process ${pid} is waiting for a disk or another device of the node. Check whether its storage responds, or stop the guest`;
  return msg`[qemu.silentBusy] QEMU does not respond: its process ${pid} is busy or hangs. Check the load of the node and the log of the guest, or stop the guest`;
}

/** Creates the error for an operation that needs a response from an unresponsive QEMU. */
export const qemuUnresponsiveError = (
  services: Services,
  vmid: number,
  process: ProcessId,
  cause?: unknown,
) =>
  new TemporaryError(
    'unavailable',
    msg`[qemu.runsSilently] VM ${vmid} is running, but ${unresponsiveQemuText(services, vmid, process)}`,
    {
      context: { vmid },
      cause,
    },
  );

const byState: Readonly<Record<string, Text>> = {
  'guest-panicked': msg`[qemu.guestPanicked] The operating system of the guest has crashed (kernel panic). Check its console, then reset it`,
  'internal-error': msg`[qemu.internalError] QEMU paused the guest because of an internal error. See the log of the guest on the node, then reset or stop the guest`,
  watchdog: msg`[qemu.watchdogExpired] The watchdog of the guest expired and paused it. Check its console, then resume or reset it`,
};

/** Returns the warning for a QEMU run state, or undefined if the state needs no attention. */
export const stateText = (qmpstatus: string): Text | undefined => byState[qmpstatus];

/** A disk with I/O errors. */
export interface FailingDisk {
  readonly key: string;
  /** Volume ID from the VM config, if known. */
  readonly volid?: string | undefined;
  /** `write` or `read`. */
  readonly operation: string;
  /** Error message from the operating system, such as `Input/output error`. */
  readonly reason: string;
  readonly noSpace: boolean;
  /** True if QEMU paused the VM, false if it reported the error to the guest. */
  readonly paused: boolean;
  readonly storage?: DiskStorage | undefined;
  /** Present if the disk is on a SAN whose paths the datacenter manages. */
  readonly paths?: 'connected' | 'lost' | undefined;
}

/** The storage of a failing disk. `space` is absent if the storage does not report its usage. */
export interface DiskStorage {
  readonly name: string;
  /** Free and total space in bytes. */
  readonly space?: { readonly free: number; readonly total: number };
}

export function failingDiskText(disk: FailingDisk): Text {
  const { storage, operation, reason } = disk;
  const name = `${disk.key}${disk.volid === undefined ? '' : ` (${disk.volid})`}`;
  if (disk.noSpace)
    return msg`[qemu.diskNoSpace] disk ${name}: no space left${spaceText(storage)}. The guest is paused, and no data was lost. Free up space, and the guest continues automatically`;
  if (disk.paused && disk.paths === 'lost')
    return msg`[san.guestPaused] disk ${name}: all paths to the SAN are down. The guest is paused, and continues automatically when a path returns`;
  const fails =
    storage && !storage.space
      ? msg`[qemu.diskStorageLost] cannot ${operation}: ${reason}; storage '${storage.name}' is not available`
      : msg`[qemu.diskFails] cannot ${operation}: ${reason}`;
  return disk.paused
    ? msg`[qemu.diskPaused] disk ${name}: ${fails}. The guest is paused, and no data was lost. Repair the storage, then resume the guest`
    : msg`[qemu.diskReported] disk ${name}: ${fails}. The error was reported to the guest, whose file systems may be read-only now. Repair the storage, then reset the guest`;
}

function spaceText(storage: DiskStorage | undefined): AnyText {
  if (storage === undefined) return '';
  if (storage.space === undefined) return msg`[qemu.onStorage]  on storage '${storage.name}'`;
  const { free, total } = storage.space;
  return msg`[qemu.onStorageWithSpace]  on storage '${storage.name}' (${readableSize(free)} of ${readableSize(total)} free)`;
}

/**
 * Returns true if a storage has enough free space to resume a VM that was paused for lack of space. The
 * threshold avoids resuming when only a few blocks are free.
 */
export const hasSpaceToResume = ({ free, total }: { free: number; total: number }): boolean =>
  free >= Math.min(64 * 1024 * 1024, total / 10);

/** Returns the message for a QEMU process that exited unexpectedly. `lastOutput` is the end of its log. */
export function crashText(time: Date, lastOutput: string): Text {
  const at = `${time.toISOString().slice(0, 19)}Z`;
  const advice = msg`[qemu.afterCrash] The guest can be started again. Check the kernel log of the node: it may have run out of memory. HA also kills a guest that another node has taken over, or that it cannot freeze without quorum`;
  return lastOutput
    ? msg`[qemu.crashedSaying] QEMU ended unexpectedly at ${at} (it was killed or crashed). Last output: ${lastOutput}. ${advice}`
    : msg`[qemu.crashed] QEMU ended unexpectedly at ${at} (it was killed or crashed). ${advice}`;
}

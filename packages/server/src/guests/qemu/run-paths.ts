/** Paths of the sockets and runtime files of a VM on this node. */
import { join } from 'node:path';
import type { DataPaths } from '../../host/paths.ts';
import { type GuestRunPaths, guestRunPaths } from './command-line/host-input.ts';

export interface QemuRunPaths extends GuestRunPaths {
  /** Log file for QEMU's stdout and stderr. */
  readonly log: string;
  /** Socket that carries the VM state while it is being saved or loaded. */
  readonly state: string;
  /** Temporary UEFI variable store for a VM without an EFI disk. */
  readonly efiVars: string;
  /** Socket of the VM's TPM. `tpmPid` is the PID file of its swtpm process. */
  readonly tpm: string;
  readonly tpmPid: string;
  /** Returns the virtiofsd socket for a key such as `virtiofs0`. */
  virtiofs(key: string): string;
  /** NBD socket through which a backup reads the disks. */
  readonly nbd: string;
  /** NBD socket from which QEMU reads the backup during a live restore. */
  readonly restore: string;
  /** File that records the hook script to run when this QEMU exits. */
  readonly hook: string;
  /**
   * File that records why changes are pending until the next start. See
   * guests/core/config/pending-reasons.ts.
   */
  readonly waiting: string;
  /**
   * Exists while QEMU may be using the target of a disk move that the config does not name yet. The VM must stay
   * paused for that time. See copy/copy-undos.ts.
   */
  readonly diskSwitch: string;
  /** Exists if QEMU has dirty bitmaps to save before it exits. See saved-bitmaps/exit-hold.ts. */
  readonly bitmaps: string;
  /** Exists if Ryokan itself has sent SIGTERM to QEMU. See monitor/signals.ts. */
  readonly terminated: string;
  /** JSON file with the open I/O errors that QEMU has reported to the guest. */
  readonly ioErrors: string;
  /** JSON files that record the VM's reserved PCI functions and allocated huge pages. */
  readonly hostpci: string;
  readonly hugepages: string;
}

export function qemuRunPaths(paths: DataPaths, vmid: number): QemuRunPaths {
  // Joined once, because `join` is slow and a start or stop calls this function dozens of times.
  const stem = join(paths.qemuRun, String(vmid));
  return {
    ...guestRunPaths(paths.qemuRun, vmid),
    log: join(paths.log, 'qemu', `${vmid}.log`),
    state: `${stem}.state`,
    efiVars: `${stem}.efivars`,
    tpm: `${stem}.tpm`,
    tpmPid: `${stem}.tpm-pid`,
    // Socket names are kept short because of the path length limit. See `guestRunPaths`.
    virtiofs: (key) => `${stem}.vfs${key.slice('virtiofs'.length)}`,
    nbd: `${stem}.nbd`,
    restore: `${stem}.restore`,
    hook: `${stem}.hookscript`,
    waiting: `${stem}.waiting`,
    diskSwitch: `${stem}.disk-switch`,
    bitmaps: `${stem}.bitmaps`,
    terminated: `${stem}.terminated`,
    ioErrors: `${stem}.io-errors`,
    hostpci: `${stem}.hostpci`,
    hugepages: `${stem}.hugepages`,
  };
}

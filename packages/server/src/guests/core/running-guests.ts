/** Provides a common view of running VMs and containers for listings and metrics. */
import type { AnyText } from '@ryokan/api/text.ts';
import type { ProcessId } from '../../host/process/pidfile.ts';

/** Resource usage of a guest since it started. */
export interface GuestReading {
  /** CPU time in ticks. */
  readonly ticks: number;
  /** Host memory usage in bytes. `swap` is the swap usage, if known. */
  readonly memory: number;
  readonly swap?: number;
  /** Bytes read from and written to disks. */
  readonly read: number;
  readonly written: number;
}

export interface RunningGuest {
  readonly vmid: number;
  /** The QEMU process of a VM, or the init process of a container. */
  readonly process: ProcessId;
  /** Run state reported by QEMU. Undefined for containers, and for VMs until QEMU has responded. */
  readonly watch?: { readonly qmpstatus: string | undefined } | undefined;
  /** Returns true if the container is frozen. The result is not cached. */
  readonly frozen?: () => boolean;
  /** PID of a container's LXC monitor process. */
  readonly monitorPid?: number;
  /** Reads the resource usage of a guest that consists of more than one process. */
  readonly reading?: () => GuestReading;
}

export interface GuestMonitor {
  get(vmid: number): RunningGuest | undefined;
  all(): IterableIterator<RunningGuest>;
  /**
   * Returns an actionable message about a problem with a running guest, or about the crash of a stopped one.
   */
  warning(vmid: number): AnyText | undefined;
}

/** Combines several monitors into one. Each VMID belongs to at most one of them. */
export class AllGuests implements GuestMonitor {
  constructor(private readonly monitors: readonly GuestMonitor[]) {}

  get(vmid: number): RunningGuest | undefined {
    for (const monitor of this.monitors) {
      const guest = monitor.get(vmid);
      if (guest) return guest;
    }
    return undefined;
  }

  *all(): IterableIterator<RunningGuest> {
    for (const monitor of this.monitors) yield* monitor.all();
  }

  warning(vmid: number): AnyText | undefined {
    for (const monitor of this.monitors) {
      const warning = monitor.warning(vmid);
      if (warning !== undefined) return warning;
    }
    return undefined;
  }
}

/**
 * The part of a migration between clusters that depends on the guest type. Stopped VMs and containers are
 * sent in the same way.
 */
import type { ConfigProperties, GuestConfigFile } from '../../guests/core/config/config-file.ts';
import type { GuestDisk } from '../../guests/core/driver.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import type { LockedGuest } from '../../guests/guest.ts';
import type { MustWait } from '../../host/process/pause-when-full.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { TunnelValues } from './commands.ts';
import type { RemoteSendContext } from './send-volumes.ts';

export interface RemoteMigrationStrategy {
  /** Returns the config keys of the devices that prevent migration while the guest is running. */
  boundDevices(properties: ConfigProperties): string[];
  /** Returns the config keys of the host disks and directories whose paths may name other data on the target. */
  hostPaths(file: GuestConfigFile): string[];
  /** Absent if the guest type has no such drives. */
  cloudInitDrives?(properties: ConfigProperties): GuestDisk[];
  /** Returns the undo that unlocks a stopped guest after a failure. */
  undoForStopped(vmid: number): RemoteTransfer['undo'];
  /** Runs before the config is locked. */
  prepareRunning(services: GuestServices, guest: LockedGuest): Promise<RemoteTransfer>;
  /**
   * Runs on the target. Creates the volumes that the config requests instead of having sent them, and returns the
   * config that uses them. `authorize` throws if the caller may not use the storage.
   */
  createGeneratedVolumes?(
    services: GuestServices,
    vmid: number,
    properties: ConfigProperties,
    authorize: (storage: string) => void,
    task: TaskContext,
  ): Promise<ConfigProperties>;
  /** Absent if the guest type has no live migration. Such a guest is started like any other. */
  createLiveReceiver?(
    services: GuestServices,
    vmid: number,
    mustWait: MustWait,
    task: TaskContext,
  ): LiveReceiver;
}

/** The steps on the source before and after the config is sent. */
export interface RemoteTransfer {
  /** The undo that unlocks the guest on this node and restores its run state. */
  readonly undo: Parameters<TaskContext['undo']>;
  /** Sends or allocates the volumes. Returns the config for the target cluster. */
  placeVolumes(sending: RemoteSendContext, file: GuestConfigFile): Promise<GuestConfigFile>;
  /** Brings the guest on the target into the run state that it had here, and calls `handOver` exactly once. */
  restoreRunState(sending: RemoteSendContext, handOver: HandOver): Promise<void>;
}

/** Sends the tunnel command that lets the guest run on the target. Resolves once the target has confirmed it. */
export type HandOver = (command: 'resume' | 'start' | 'unlock') => Promise<void>;

/** A guest on the target that waits for its memory and disks. */
export interface LiveReceiver {
  /** Handles the tunnel command `start`. Resolves to its response once the guest is ready to receive. */
  start(params: TunnelValues): Promise<TunnelValues>;
  /** Stops accepting writes to the disks once the memory has arrived. */
  closeDisks(): Promise<void>;
  /** Resumes the guest or leaves it paused, and resolves when the start has completed. */
  settle(resume: boolean): Promise<void>;
  /** Aborts anything that is still waiting and removes the sockets. */
  close(): Promise<void>;
}

/** A guest of either type, for everything that does the same with VMs and containers: bulk actions, backups. */
import type { TaskContext } from '../tasks/task.ts';
import type { GuestKind } from './core/guest-kind.ts';
import type { ChangeContext, GuestServices } from './core/guest-services.ts';
import type { GuestType } from './core/guest-store.ts';
import { lxcKind } from './lxc/kind.ts';
import { shutDown as shutDownContainer } from './lxc/lifecycle/power.ts';
import { startContainer } from './lxc/lifecycle/start.ts';
import { qemuKind } from './qemu/kind.ts';
import { shutDown as shutDownVm } from './qemu/lifecycle/shutdown.ts';
import { startGuest } from './qemu/lifecycle/start.ts';

/** How long a shutdown may take, and what then. */
export interface ShutdownLimits {
  /** Seconds. */
  readonly timeout: number;
  readonly forceStop?: boolean;
}

/** Who starts a guest or shuts it down holds its lock. */
export interface Guest extends GuestKind {
  start(services: GuestServices, vmid: number, context: ChangeContext): Promise<void>;
  shutDown(services: GuestServices, vmid: number, limits: ShutdownLimits, task: TaskContext): Promise<void>;
}

export const guestsByType: Readonly<Record<GuestType, Guest>> = {
  qemu: {
    ...qemuKind,
    start: (services, vmid, context) => startGuest(services, vmid, {}, context),
    shutDown: shutDownVm,
  },
  lxc: {
    ...lxcKind,
    start: (services, vmid, context) => startContainer(services, vmid, {}, context),
    shutDown: shutDownContainer,
  },
};

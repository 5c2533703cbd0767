/**
 * Common interface to VMs and containers, for code that treats both alike, such as bulk actions and backups.
 */
import type { TaskContext } from '../tasks/task.ts';
import type { GuestKind } from './core/guest-kind.ts';
import type { ChangeContext, GuestServices } from './core/guest-services.ts';
import type { GuestType } from './core/guest-store.ts';
import { lxcKind } from './lxc/kind.ts';
import { shutDown as shutDownContainer } from './lxc/lifecycle/power.ts';
import { startContainer } from './lxc/lifecycle/start.ts';
import { qemuKind } from './qemu/kind.ts';
import { shutDown as shutDownVm } from './qemu/lifecycle/shutdown.ts';
import { startVm } from './qemu/lifecycle/start.ts';

/** Shutdown timeout, and whether to force a stop when it expires. */
export interface ShutdownLimits {
  /** Timeout in seconds. */
  readonly timeout: number;
  readonly forceStop?: boolean;
}

/** The caller must hold the guest lock when calling `start` or `shutDown`. */
export interface Guest extends GuestKind {
  start(services: GuestServices, vmid: number, context: ChangeContext): Promise<void>;
  shutDown(services: GuestServices, vmid: number, limits: ShutdownLimits, task: TaskContext): Promise<void>;
}

export const guestsByType: Readonly<Record<GuestType, Guest>> = {
  qemu: {
    ...qemuKind,
    start: (services, vmid, context) => startVm(services, vmid, {}, context),
    shutDown: shutDownVm,
  },
  lxc: {
    ...lxcKind,
    start: (services, vmid, context) => startContainer(services, vmid, {}, context),
    shutDown: shutDownContainer,
  },
};

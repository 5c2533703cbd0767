/** Registry of guest types. */
import type { GuestKind } from './core/guest-kind.ts';
import type { GuestServices } from './core/guest-services.ts';
import { type GuestType, guestOwner } from './core/guest-store.ts';
import { lxcKind } from './lxc/kind.ts';
import { qemuKind } from './qemu/kind.ts';

const kinds: Readonly<Record<GuestType, GuestKind>> = { qemu: qemuKind, lxc: lxcKind };

/** Returns the `GuestKind` for a VMID. Defaults to QEMU if no such guest exists. */
export function kindOf({ store }: Pick<GuestServices, 'store'>, vmid: number): GuestKind {
  return kinds[guestOwner(store, vmid)?.type ?? 'qemu'];
}

/** Spells a guest in a message the way the Web UI does. */
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { guestLabel, guestOwner, guestPath } from './core/guest-store.ts';

export type GuestNameOf = (vmid: number) => AnyText;

/** Returns `VM 100 (web-1)`, `CT 200` for a guest without a name, or `guest 300` if there is no such guest. */
export function guestName(store: ConfigStore, vmid: number): AnyText {
  const owner = guestOwner(store, vmid);
  return owner ? `${guestLabel(owner.type)} ${vmidWithName(store, vmid)}` : msg`[guest.byVmid] guest ${vmid}`;
}

/** Returns `100 (web-1)` or `100`, for a message that has its own word for the guest. */
export function vmidWithName(store: ConfigStore, vmid: number): string {
  const owner = guestOwner(store, vmid);
  const text = owner && store.get(guestPath(owner.type, owner.node, vmid))?.text;
  // The config is not parsed, so that a damaged one still yields the name.
  const [current = ''] = text?.split(/^\[/m, 1) ?? [];
  const name = /^(?:name|hostname):[ \t]*(\S+)/m.exec(current)?.[1];
  return `${vmid}${name ? ` (${name})` : ''}`;
}

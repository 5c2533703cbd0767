import { lxcAddresses, qemuAddresses } from '@ryokan/api/methods/network/guest-network.ts';
import type { GuestRef } from '../../api/guest-kinds.ts';
import { useCall } from '../../api/query.ts';

/** Fetches the addresses and forwarded ports that the node knows without the guest agent. */
export function useGuestAddresses({ type, node, vmid }: GuestRef) {
  return useCall(type === 'lxc' ? lxcAddresses : qemuAddresses, { node, vmid }, { everyMs: 10_000 });
}

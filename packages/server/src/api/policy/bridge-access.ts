/** Which networks a network device reaches, and the rights to them. */
import type { Call } from '../handler-table.ts';

export interface BridgePort {
  readonly bridge?: string | undefined;
  /** VLAN of its untagged packets. */
  readonly tag?: number | undefined;
  /** VLANs that pass with their tags: `2;5-10`. */
  readonly trunks?: string | undefined;
}

/** SDN.Use on the bridge, or on each VLAN of it that is named. Throws 403. */
export function demandBridgeUse(call: Pick<Call, 'demand'>, { bridge, tag, trunks }: BridgePort): void {
  if (bridge === undefined) return;
  const path = `/sdn/zones/localnetwork/${bridge}`;
  call.demand(tag === undefined ? path : `${path}/${tag}`, ['SDN.Use']);
  for (const range of (trunks ?? '').split(';').filter(Boolean)) {
    const [first = 0, last = first] = range.split('-').map(Number);
    for (let vlan = first; vlan <= Math.min(last, 4094); vlan++) call.demand(`${path}/${vlan}`, ['SDN.Use']);
  }
}

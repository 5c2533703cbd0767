/** Assigns the host's tap and veth interfaces to guests. */
import type { Traffic } from '../host/process/procfs.ts';

/** Byte counters from the guest's perspective. */
export type GuestTraffic = { readonly netin: number; readonly netout: number };

/** Counters by VMID and by the name of the host interface. */
export type TrafficByGuest = ReadonlyMap<number, Readonly<Record<string, GuestTraffic>>>;

/** Directions are swapped, because a tap device receives what the guest sends. */
export function trafficByGuest(traffic: ReadonlyMap<string, Traffic>): TrafficByGuest {
  const guests = new Map<number, Record<string, GuestTraffic>>();
  for (const [name, { received, sent }] of traffic) {
    const vmid = Number(/^(?:tap|veth)(\d+)i\d+$/.exec(name)?.[1]);
    if (vmid > 0) guests.set(vmid, { ...guests.get(vmid), [name]: { netin: sent, netout: received } });
  }
  return guests;
}

export function totalTraffic(traffic: TrafficByGuest, vmid: number): GuestTraffic {
  return Object.values(traffic.get(vmid) ?? {}).reduce(
    (sum, { netin, netout }) => ({ netin: sum.netin + netin, netout: sum.netout + netout }),
    { netin: 0, netout: 0 },
  );
}

/**
 * Caches the IP address of each running guest for guest lists. Lookups run only while a client is watching
 * the lists, because each one costs a guest agent command or a process on the node.
 */
import { scopeOf } from '@ryokan/api/ip-address.ts';
import type { GuestMonitor } from './core/running-guests.ts';

/** Addresses of one interface, as reported by the guest agent or `ip`. */
export interface InterfaceAddresses {
  readonly 'ip-addresses'?: readonly { readonly 'ip-address': string }[];
}

interface CachedAddress {
  readonly pid: number;
  readonly address: string | undefined;
  /** Time of the lookup, in milliseconds since the epoch. */
  readonly at: number;
}

/** Cache lifetime of an address. `retryMs` is the retry interval for guests without an address. */
const freshMs = 120_000;
const retryMs = 30_000;
/** Maximum number of concurrent lookups. */
const concurrency = 4;

export class GuestAddresses {
  private readonly known = new Map<number, CachedAddress>();
  private busy = false;

  constructor(
    private readonly monitor: () => GuestMonitor,
    /** Queries the guest's interfaces. Returns undefined if the guest cannot be queried. */
    private readonly lookUp: (vmid: number) => Promise<readonly InterfaceAddresses[]> | undefined,
    private readonly onChange: (vmid: number) => void,
  ) {}

  get(vmid: number): string | undefined {
    const known = this.known.get(vmid);
    return known && this.monitor().get(vmid)?.process.pid === known.pid ? known.address : undefined;
  }

  /** Looks up missing and stale addresses. Does nothing if the previous call is still running. */
  async refreshStale(now = Date.now()): Promise<void> {
    if (this.busy) return;
    this.busy = true;
    try {
      const running = [...this.monitor().all()];
      for (const vmid of this.known.keys()) if (!this.monitor().get(vmid)) this.known.delete(vmid);
      const due = running.filter(({ vmid, process }) => {
        const known = this.known.get(vmid);
        return known?.pid !== process.pid || now - known.at > (known.address ? freshMs : retryMs);
      });
      const next = async (): Promise<void> => {
        for (let guest = due.pop(); guest; guest = due.pop()) {
          await this.refresh(guest.vmid, guest.process.pid, now);
        }
      };
      await Promise.all(Array.from({ length: concurrency }, next));
    } finally {
      this.busy = false;
    }
  }

  private async refresh(vmid: number, pid: number, at: number): Promise<void> {
    // If the lookup fails, the list shows no address.
    const interfaces = (await this.lookUp(vmid)?.catch(() => undefined)) ?? [];
    const before = this.get(vmid);
    this.known.set(vmid, { pid, address: mainAddress(interfaces), at });
    if (this.get(vmid) !== before) this.onChange(vmid);
  }
}

/**
 * Returns the first IPv4 address that is neither loopback nor link-local, or else the first such IPv6
 * address.
 */
export function mainAddress(interfaces: readonly InterfaceAddresses[]): string | undefined {
  const addresses = interfaces
    .flatMap((iface) => iface['ip-addresses'] ?? [])
    .map((entry) => entry['ip-address'])
    .filter((address) => scopeOf(address) === 'global');
  return addresses.find((address) => !address.includes(':')) ?? addresses[0];
}

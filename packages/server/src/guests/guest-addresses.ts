/**
 * The IP address of each running guest, for lists. It is looked up while somebody watches the lists and not otherwise:
 * each lookup is a command to a guest agent, or a process on the node for a container.
 */
import type { GuestMonitor } from './core/running-guests.ts';

/** Addresses as guest agents and `ip` report them. */
export interface InterfaceAddresses {
  readonly 'ip-addresses'?: readonly { readonly 'ip-address': string }[];
}

interface Known {
  readonly pid: number;
  readonly address: string | undefined;
  /** Milliseconds since the epoch of the lookup. */
  readonly at: number;
}

/** How long an address counts as current, and how soon a guest without one is asked again (ms). */
const freshMs = 120_000;
const retryMs = 30_000;
/** Lookups at the same time. */
const concurrency = 4;

export class GuestAddresses {
  private readonly known = new Map<number, Known>();
  private busy = false;

  constructor(
    private readonly monitor: () => GuestMonitor,
    /** The interfaces of a guest; undefined when there is no way to ask it. */
    private readonly lookUp: (vmid: number) => Promise<readonly InterfaceAddresses[]> | undefined,
    private readonly onChange: (vmid: number) => void,
  ) {}

  get(vmid: number): string | undefined {
    const known = this.known.get(vmid);
    return known && this.monitor().get(vmid)?.process.pid === known.pid ? known.address : undefined;
  }

  /** Looks up what is missing or old. A round that takes longer than the pause between two is not joined by a second. */
  async round(now = Date.now()): Promise<void> {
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
    // A guest without an agent, or one that is busy, has no address in the list.
    const interfaces = (await this.lookUp(vmid)?.catch(() => undefined)) ?? [];
    const before = this.get(vmid);
    this.known.set(vmid, { pid, address: mainAddress(interfaces), at });
    if (this.get(vmid) !== before) this.onChange(vmid);
  }
}

/** The first IPv4 address that others can reach, else the first such IPv6 address. */
export function mainAddress(interfaces: readonly InterfaceAddresses[]): string | undefined {
  const addresses = interfaces
    .flatMap((one) => one['ip-addresses'] ?? [])
    .map((one) => one['ip-address'])
    .filter((address) => !/^(127\.|169\.254\.|::1$|fe80:)/i.test(address));
  return addresses.find((address) => !address.includes(':')) ?? addresses[0];
}

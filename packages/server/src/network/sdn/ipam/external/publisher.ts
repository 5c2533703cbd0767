/** One round of updates to the external IPAM and DNS servers. Every step can be repeated after an interruption. */
import { textOf } from '@ryokan/api/errors.ts';
import type { AnyText } from '@ryokan/api/text.ts';
import { catalog } from '../../../../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../../../../config-store/store.ts';
import { readPendingConfig, readRunningConfig } from '../../config/documents.ts';
import { findById, type Ipam } from '../../model.ts';
import {
  addressTaken,
  allocationFor,
  freeAddress,
  isHostAddress,
  noFreeAddress,
  type Shortage,
} from '../assign.ts';
import { type Allocation, gatewayOf, readAllocations } from '../state.ts';
import { RecordError } from './http.ts';
import { gatewayOwner, ownerOf, remoteSubnet } from './ipam-servers.ts';
import { setDnsRecord } from './powerdns.ts';
import { addressRecord, type ExternalRecord, keyOf, recordChanges } from './records.ts';

/** The caller must hold the cluster lock that `assertHeld` checks. */
export class Publisher {
  /** The last failure of each server, such as `dns/powerdns1`. */
  readonly failures = new Map<string, AnyText>();
  readonly #unavailable = new Set<string>();

  constructor(
    private readonly store: ConfigStore,
    private readonly signal: AbortSignal,
    private readonly assertHeld: () => void,
  ) {}

  /** Registers an address for a device in the IPAM of its zone. Returns undefined after a failure. */
  async acquire({ device, subnets }: Shortage): Promise<Allocation | undefined> {
    const { store } = this;
    const zone = findById(readRunningConfig(store).zones, subnets[0]?.zone);
    const ipam = findById(readPendingConfig(store).ipams, zone?.ipam);
    if (!zone || !ipam) return undefined;
    const owner = ownerOf(device.mac);
    return this.#attempt(`ipam/${ipam.id}`, async () => {
      const local = new Set(
        readAllocations(store).flatMap((other) => (other.zone === zone.id ? [other.ip] : [])),
      );
      let free: Allocation | undefined;
      for (const subnet of subnets) {
        const remote = await remoteSubnet(ipam, subnet.cidr, this.signal).list();
        const known = remote.find((other) => other.owner === owner && !local.has(other.ip))?.ip;
        if (known && isHostAddress(subnet, known) && known !== gatewayOf(subnet))
          return allocationFor(device, subnet, known);
        const used = new Set(remote.map(({ ip }) => ip));
        const ip = freeAddress(subnet, (candidate) => local.has(candidate) || used.has(candidate));
        if (ip) free ??= allocationFor(device, subnet, ip);
      }
      if (!free) throw new RecordError('state', noFreeAddress(device.vnet));
      await this.#send(addressRecord(ipam, free.cidr, free.ip, owner, device.hostname), true);
      return free;
    });
  }

  async publish(kind: 'obsolete' | 'missing'): Promise<void> {
    for (const record of recordChanges(this.store)[kind])
      await this.#attempt(`${record.type === 'address' ? 'ipam' : 'dns'}/${record.server}`, () =>
        this.#send(record, kind === 'missing'),
      );
  }

  async #attempt<T>(server: string, work: () => Promise<T>): Promise<T | undefined> {
    if (this.#unavailable.has(server)) return undefined;
    this.assertHeld();
    try {
      return await work();
    } catch (error) {
      this.signal.throwIfAborted();
      this.failures.set(server, textOf(error));
      if (!(error instanceof RecordError)) this.#unavailable.add(server);
      return undefined;
    }
  }

  async #send(record: ExternalRecord, isWanted: boolean): Promise<void> {
    const { ipams, dns } = readPendingConfig(this.store);
    // The record is noted first, so that it can be removed later even if the response is lost.
    if (isWanted) await this.#note(record, '');
    const [ipam, dnsServer] = [findById(ipams, record.server), findById(dns, record.server)];
    if (record.type === 'address' && ipam?.url) await this.#setAddress(ipam, record, isWanted);
    if (record.type !== 'address' && dnsServer) await setDnsRecord(dnsServer, record, isWanted, this.signal);
    await this.#note(record, isWanted ? record.version : undefined);
  }

  async #setAddress(
    ipam: Ipam,
    { cidr = '', name: ip, content: owner, hostname = '' }: ExternalRecord,
    isWanted: boolean,
  ): Promise<void> {
    const subnet = remoteSubnet(ipam, cidr, this.signal);
    const entries = (await subnet.list()).filter((entry) => entry.ip === ip);
    const own = entries.find((entry) => entry.owner === owner);
    if (own) await (isWanted ? subnet.rename(own, hostname) : subnet.remove(own));
    else if (isWanted && entries.length === 0) await subnet.add(ip, owner, hostname);
    // A gateway is often a router that the IPAM already lists.
    else if (isWanted && owner !== gatewayOwner) throw new RecordError('exists', addressTaken(ip));
  }

  /** Without a version, forgets the record. */
  async #note(record: ExternalRecord, version: string | undefined): Promise<void> {
    await catalog.sdnPublished.update(
      this.store,
      [],
      (stored) => {
        const records = new Map<string, ExternalRecord>(
          (stored?.records ?? []).map((other) => [keyOf(other), other]),
        );
        if (version === undefined) records.delete(keyOf(record));
        else records.set(keyOf(record), { ...record, version });
        return records.size > 0 ? { ...stored, records: [...records.values()] } : null;
      },
      { author: 'sdn' },
    );
  }
}

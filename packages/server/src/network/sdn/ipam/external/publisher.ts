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
import { RecordError, RefusedError } from './http.ts';
import { gatewayOwner, ownerOf, remoteSubnet } from './ipam-servers.ts';
import { findDnsRecord } from './powerdns.ts';
import { addressRecord, type ExternalRecord, keyOf, recordChanges } from './records.ts';
import { type RemoteRecord, unavailableRecord } from './remote-record.ts';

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

  /** Changes or removes a record only if Ryokan created it. An identical one that already exists is used as it is. */
  async #send(record: ExternalRecord, isWanted: boolean): Promise<void> {
    const { ipams, dns } = readPendingConfig(this.store);
    const ipam = record.type === 'address' ? findById(ipams, record.server) : undefined;
    const dnsServer = record.type === 'address' ? undefined : findById(dns, record.server);
    const url = (ipam ?? dnsServer)?.url ?? '';
    const noted = catalog.sdnPublished.read(this.store)?.records ?? [];
    const ownKeys = new Set(noted.filter(({ createdOn }) => createdOn === url).map(keyOf));
    const isOwn = (type = record.type, content = record.content) =>
      ownKeys.has(keyOf({ ...record, type, content }));
    const remote = ipam?.url
      ? await this.#findAddress(ipam, record)
      : dnsServer && (await findDnsRecord(dnsServer, record, isOwn, this.signal));
    const owned = { ...record, createdOn: url };
    if (!isWanted) {
      if (remote?.state === 'present' && isOwn()) await remote.remove();
      await this.#note(record, undefined);
    } else if (remote?.state === 'absent') {
      await this.#create(owned, remote.create);
    } else if (remote?.state === 'present' && isOwn()) {
      await remote.update();
      await this.#note(owned, record.version);
    } else {
      // A gateway is often a router that the IPAM already lists.
      if (remote?.state === 'unavailable' && record.content !== gatewayOwner)
        throw new RecordError('failed', remote.reason);
      await this.#note(record, record.version);
    }
  }

  async #create(record: ExternalRecord, create: () => Promise<unknown>): Promise<void> {
    // The record is noted first, so that it can be removed later even if the response is lost.
    await this.#note(record, '');
    try {
      await create();
    } catch (error) {
      if (error instanceof RefusedError) await this.#note(record, undefined);
      throw error;
    }
    await this.#note(record, record.version);
  }

  async #findAddress(
    ipam: Ipam,
    { cidr = '', name: ip, content: owner, hostname = '' }: ExternalRecord,
  ): Promise<RemoteRecord> {
    const subnet = remoteSubnet(ipam, cidr, this.signal);
    const entries = (await subnet.list()).filter((entry) => entry.ip === ip);
    const match = entries.find((entry) => entry.owner === owner);
    if (match)
      return {
        state: 'present',
        update: () => subnet.rename(match, hostname),
        remove: () => subnet.remove(match),
      };
    if (entries.length > 0) return unavailableRecord(addressTaken(ip));
    return { state: 'absent', create: () => subnet.add(ip, owner, hostname) };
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

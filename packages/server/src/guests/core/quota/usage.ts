/** Adds up the usage of guests and pools in one state of the config store. */
import { type QuotaResource, quotaResources } from '@ryokan/api/schema/pools/quota.ts';
import { type UserConfigView, viewOfUserConfig } from '../../../access/user-config.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import { parseSections, sectionValue } from '../../../config-store/documents/section-document.ts';
import type { StoreView } from '../../../config-store/hooks/transaction-hooks.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { boundedCache } from '../../../util/bounded-cache.ts';
import { type GuestConfigFile, salvageConfigFile } from '../config/config-file.ts';
import { type GuestType, guestOwner, guestPath } from '../guest-store.ts';
import { chargedVolumes, chargeGib } from './charged-volumes.ts';
import { type Footprint, footprintOf, statedSizes } from './footprint.ts';
import { hasQuotas, withParents } from './quotas.ts';

export type UsageRecord = NonNullable<ReturnType<typeof catalog.guestUsage.read>>;
type Amounts = Record<QuotaResource, number>;

export interface Usage {
  readonly used: Amounts;
  /** Number of containers or volumes that can use any amount of the resource. */
  readonly unlimited: Amounts;
}

export interface ChargedGuest {
  readonly type: GuestType;
  readonly node: string;
  readonly file: GuestConfigFile;
  readonly record: UsageRecord;
}

const nothing = (): Amounts => ({
  guests: 0,
  cpus: 0,
  memory: 0,
  disk: 0,
  'extra-storage': 0,
  snapshots: 0,
  'running-cpus': 0,
  'running-memory': 0,
});

const maxParsedGuests = 10_000;
/** Each check of a parent pool adds up all its guests, of which only one has changed. */
const parsedGuests = boundedCache<number, { readonly source: string; readonly guest: ChargedGuest }>(
  maxParsedGuests,
);
const footprints = new WeakMap<ChargedGuest, Footprint>();

export function chargedGuest(store: StoreView, vmid: number): ChargedGuest | undefined {
  const owner = guestOwner(store, vmid);
  if (!owner) return undefined;
  const doc = store.get(guestPath(owner.type, owner.node, vmid));
  // Another process may have stored a migration between the two reads.
  if (!doc) return guestOwner(store, vmid)?.node === owner.node ? undefined : chargedGuest(store, vmid);
  const recordDoc = store.get(catalog.guestUsage.path(vmid));
  const source = [owner.type, owner.node, recordDoc?.text, doc.text].join('\0');
  const known = parsedGuests.get(vmid);
  if (known?.source === source) return known.guest;
  const record = catalog.guestUsage.parse(recordDoc?.text, vmid) ?? {};
  const guest = { ...owner, file: salvageConfigFile(doc.text).file, record };
  parsedGuests.set(vmid, { source, guest });
  return guest;
}

/** Returns the size of a guest's disks according to its config. */
export function statedDiskBytes(store: StoreView, vmid: number): number {
  const guest = chargedGuest(store, vmid);
  return guest ? footprintOf(guest.type, guest.file).disk * 1024 ** 3 : 0;
}

/** Returns 0 without quotas. */
export const guestDiskBytes = (store: StoreView, vmid: number): number =>
  hasQuotas(store) ? statedDiskBytes(store, vmid) : 0;

/** Returns null for a record without content. */
export function recordText(record: UsageRecord): string | null {
  const sizes = Object.keys(record.sizes ?? {}).length > 0 ? record.sizes : undefined;
  const text = catalog.guestUsage.format({ ...record, sizes });
  return text === '{}\n' ? null : text;
}

export const recordVmid = (path: string): number | undefined =>
  Number(catalog.guestUsage.match(path)?.vmid) || undefined;

/** Returns the guests that are being created for a pool. */
export const joiningGuests = (store: Pick<ConfigStore, 'list'>): number[] =>
  catalog.guestUsage
    .list(store)
    .flatMap(({ path, text }) => (text.includes('"pool"') && recordVmid(path)) || []);

export class UsageView {
  readonly pools: UserConfigView['pools'];
  /** These count as running even between two starts, so that a failover never adds anything. */
  readonly startedByHa: ReadonlySet<number>;
  /** The pool of each guest according to user.cfg. */
  readonly members = new Map<number, string>();
  readonly #joining = new Map<number, string>();
  readonly #usages = new Map<number, Usage>();
  readonly #totals = new Map<string, Amounts>();
  #guestsByPool: Map<string, Set<number>> | undefined;
  #chargesByPool: Map<string, number> | undefined;

  constructor(
    private readonly store: Pick<ConfigStore, 'get' | 'list'>,
    joining: Iterable<number>,
  ) {
    // `readUserConfig` can lag behind a write of another process.
    this.pools = viewOfUserConfig(store.get(catalog.users.path())?.text ?? '').pools;
    for (const [pool, { vms }] of this.pools) for (const vmid of vms) this.members.set(vmid, pool);
    for (const vmid of joining) {
      const pool = catalog.guestUsage.read(store, vmid)?.pool;
      if (pool !== undefined) this.#joining.set(vmid, pool);
    }
    this.startedByHa = new Set(
      parseSections(store.get(catalog.haResources.path())?.text ?? '')
        .filter((section) => ['started', 'enabled'].includes(sectionValue(section, 'state') ?? 'started'))
        .map(({ id }) => Number(id)),
    );
  }

  /** Returns the pools whose limits apply to the guest. */
  poolsOf(vmid: number): string[] {
    const pool = this.#joining.get(vmid) ?? this.members.get(vmid);
    return pool === undefined ? [] : withParents(pool);
  }

  ofGuest(vmid: number): Usage {
    const usage =
      this.#usages.get(vmid) ?? usageOf(chargedGuest(this.store, vmid), this.startedByHa.has(vmid));
    this.#usages.set(vmid, usage);
    return usage;
  }

  /** Returns the usage of the pool and its nested pools. */
  total(pool: string, resource: QuotaResource): number {
    const amounts = this.#totals.get(pool) ?? this.ofPool(pool, this.#guestsOf(pool)).used;
    this.#totals.set(pool, amounts);
    return amounts[resource] + (resource === 'extra-storage' ? this.#chargedGib(pool) : 0);
  }

  #guestsOf(pool: string): ReadonlySet<number> {
    if (!this.#guestsByPool) {
      const guests = new Map<string, Set<number>>();
      for (const vmid of [...this.members.keys(), ...this.#joining.keys()])
        for (const id of this.poolsOf(vmid)) guests.set(id, (guests.get(id) ?? new Set<number>()).add(vmid));
      this.#guestsByPool = guests;
    }
    return this.#guestsByPool.get(pool) ?? new Set();
  }

  #chargedGib(pool: string): number {
    if (!this.#chargesByPool) {
      const sums = new Map<string, number>();
      for (const { pool: own, vmid, volid = '', bytes } of chargedVolumes(this.store)) {
        const guest = vmid === undefined ? undefined : chargedGuest(this.store, vmid);
        if (guest && statedSizes(guest.file).has(volid)) continue;
        for (const id of withParents(own)) sums.set(id, (sums.get(id) ?? 0) + chargeGib(bytes));
      }
      this.#chargesByPool = sums;
    }
    return this.#chargesByPool.get(pool) ?? 0;
  }

  /** Adds up those of `vmids` that are in the pool or in a nested one. */
  ofPool(pool: string, vmids: ReadonlySet<number>): Usage {
    const sum = { used: nothing(), unlimited: nothing() };
    for (const vmid of vmids) {
      const own = this.#joining.get(vmid) ?? this.members.get(vmid);
      if (own !== pool && !own?.startsWith(`${pool}/`)) continue;
      const { used, unlimited } = this.ofGuest(vmid);
      for (const resource of quotaResources) {
        sum.used[resource] += used[resource];
        sum.unlimited[resource] += unlimited[resource];
      }
    }
    return sum;
  }
}

function usageOf(guest: ChargedGuest | undefined, isStartedByHa: boolean): Usage {
  if (!guest) return { used: nothing(), unlimited: nothing() };
  const { sizes, reserved, running, snapshotBytes = 0 } = guest.record;
  const own = footprints.get(guest) ?? footprintOf(guest.type, guest.file, sizes);
  footprints.set(guest, own);
  const cpus = Math.max(own.cpus, reserved?.cpus ?? 0);
  const memory = Math.max(own.memory, reserved?.memory ?? 0);
  const hasUnlimitedCpus = own.hasUnlimitedCpus || reserved?.hasUnlimitedCpus === true;
  const present = running ? own : { cpus: 0, memory: 0, hasUnlimitedCpus: false };
  // Such a guest starts after a rollback without another check.
  const staysRunning = isStartedByHa || (running && reserved?.restarts);
  const active = staysRunning ? { cpus, memory, hasUnlimitedCpus } : present;
  return {
    used: {
      guests: 1,
      cpus,
      memory,
      disk: Math.max(own.disk, reserved?.disk ?? 0),
      'extra-storage': own.savedStates + (own.snapshots > 0 ? snapshotBytes / 1024 ** 3 : 0),
      snapshots: own.snapshots,
      'running-cpus': active.cpus,
      'running-memory': active.memory,
    },
    unlimited: {
      ...nothing(),
      cpus: Number(hasUnlimitedCpus),
      'running-cpus': Number(active.hasUnlimitedCpus),
      disk: Math.max(own.unlimitedVolumes, reserved?.unlimitedVolumes ?? 0),
    },
  };
}

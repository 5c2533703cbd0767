/**
 * In-memory table behind /cluster/resources. A change to an object replaces only its row and that row's
 * cached JSON. The response for callers who may see everything is built once and cached until something
 * changes.
 */

import { isDeepStrictEqual } from 'node:util';
import { powerState } from '@ryokan/api/guest-actions.ts';
import { withTexts } from '@ryokan/api/text.ts';
import type { Caller } from '../access/caller.ts';
import type { GuestMonitor, RunningGuest } from '../guests/core/running-guests.ts';
import type { GuestSummary } from '../guests/core/summary.ts';
import type { GuestIndex } from '../guests/guest-index.ts';
import { serviceWarning } from '../guests/service-check/monitor.ts';
import type { Verdict } from '../guests/service-check/types.ts';
import { vmidOf } from '../ha/configuration.ts';
import { type Freeze, freezeReason } from '../ha/runtime/freeze-watch.ts';
import { uptime, uptimeOf } from '../host/process/procfs.ts';
import type { Sampler } from '../metrics/sampler.ts';
import type { StorageSummary } from '../storage/core/manager.ts';
import type { EventHub } from './events.ts';
import type { OfflineReason } from './offline-reason.ts';
import { withPoolUsage } from './pool-usage.ts';
import type { ResourceRow } from './resource-row.ts';

export type ResourceFilter = 'vm' | 'storage' | 'node' | 'sdn';

const filters: Readonly<Record<ResourceFilter, readonly string[]>> = {
  vm: ['qemu', 'lxc'],
  storage: ['storage'],
  node: ['node'],
  sdn: ['sdn'],
};

export interface ResourceSources {
  readonly node: string;
  readonly cpuCount: number;
  readonly guests: () => GuestIndex;
  readonly monitor: () => GuestMonitor;
  readonly sampler: () => Sampler;
  /** Returns the IP address of a running guest, if it is known. */
  readonly address: (vmid: number) => string | undefined;
  /** Returns the verdict of a running guest's service check, if it has one. */
  readonly service?: (guest: RunningGuest) => Verdict | undefined;
  readonly events: EventHub;
}

/** Rows serialized as a complete API response, `{"data":[…]}`. */
export interface SerializedRows {
  readonly body: Buffer;
  /** Set if `body` is the same buffer on every call until a row changes. */
  readonly cacheKey?: string;
}

export class ResourceTable {
  private readonly rows = new Map<string, ResourceRow>();
  /** Cached JSON of each row by ID. Filled on demand and invalidated when the row changes. */
  private readonly texts = new Map<string, string>();
  /** Cached responses by filter, with '' for no filter. */
  private readonly cachedResponses = new Map<string, SerializedRows>();
  /** Pool name by VMID. */
  private pools: ReadonlyMap<number, string> = new Map();

  /** HA state by VMID, for guests managed by HA. */
  private haStates: ReadonlyMap<number, string> = new Map();
  /** The HA manager's state of each node, such as `maintenance`. */
  private nodeHaStates: ReadonlyMap<string, string> = new Map();

  /** The current or last freeze by HA, for each local guest that it concerns. */
  private freezes: ReadonlyMap<number, Freeze> = new Map();

  /** Guest rows reported by the other nodes, by ID. */
  private readonly remoteGuests = new Map<string, ResourceRow>();

  constructor(private readonly sources: ResourceSources) {}

  /** Returns this node's own rows, which it publishes to the other nodes. */
  own(): ResourceRow[] {
    return this.list().filter((row) => row.node === this.sources.node);
  }

  /** Marks a node as offline and its resources as unknown, because its guests may still be running. */
  setOffline(node: string, reason: OfflineReason): void {
    this.put({ id: `node/${node}`, type: 'node', node, status: 'offline', level: '', reason });
    for (const row of this.list()) {
      if (row.node !== node || row.type === 'node') continue;
      if (isGuest(row)) this.setRemoteGuest(row.vmid, undefined, row.id);
      else this.put({ ...row, status: 'unknown' });
    }
  }

  /** Replaces all rows of another node with a full snapshot. */
  setNode(node: string, rows: readonly ResourceRow[]): void {
    const present = new Set(rows.map(({ id }) => id));
    const gone = this.list().filter((row) => row.node === node && !present.has(row.id));
    this.changeNode(
      node,
      rows,
      gone.map(({ id }) => id),
    );
  }

  /** Applies an incremental update from another node. */
  changeNode(node: string, rows: readonly ResourceRow[], removed: readonly string[]): void {
    for (const id of removed) {
      const row = this.rows.get(id);
      if (row?.node !== node) continue;
      if (isGuest(row)) this.setRemoteGuest(row.vmid, undefined, id);
      else this.remove(id);
    }
    for (const row of rows) {
      if (row.node !== node) continue;
      if (isGuest(row)) this.setRemoteGuest(row.vmid, row, row.id);
      else this.put(row);
    }
  }

  /** Removes the rows of nodes that have left the cluster. */
  keepNodes(others: ReadonlySet<string>): void {
    for (const row of this.list()) {
      if (row.node === undefined || row.node === this.sources.node || others.has(row.node) || isGuest(row))
        continue;
      this.remove(row.id);
    }
  }

  private setRemoteGuest(vmid: number | undefined, row: ResourceRow | undefined, id: string): void {
    if (row) this.remoteGuests.set(id, row);
    else this.remoteGuests.delete(id);
    if (vmid !== undefined) this.updateGuest(vmid);
  }

  list(filter?: ResourceFilter): ResourceRow[] {
    const rows = [...this.rows.values()];
    return filter ? rows.filter((row) => filters[filter].includes(row.type)) : rows;
  }

  /** Returns the rows as the caller may see them. */
  listFor(caller: Caller, filter?: ResourceFilter): ResourceRow[] {
    const rows = this.list(filter);
    return seesAll(caller) ? rows : rows.flatMap((row) => rowVisibleTo(caller, row) ?? []);
  }

  get(id: string): ResourceRow | undefined {
    return this.rows.get(id);
  }

  /**
   * Serializes the rows that the caller may see. Callers who may see everything share one cached
   * buffer until something changes.
   */
  serializeFor(caller: Caller, filter?: ResourceFilter): SerializedRows {
    if (!seesAll(caller)) return { body: this.envelope(this.listFor(caller, filter)) };
    const key = filter ?? '';
    const cached = this.cachedResponses.get(key);
    if (cached) return cached;
    const built = { body: this.envelope(this.list(filter)), cacheKey: `resources/${key}` };
    this.cachedResponses.set(key, built);
    return built;
  }

  private envelope(rows: readonly ResourceRow[]): Buffer {
    const texts = withPoolUsage(rows).map((row) => {
      const hastate = row.type === 'node' ? this.nodeHaStates.get(row.node ?? '') : undefined;
      return this.text(hastate === undefined ? row : { ...row, hastate });
    });
    return Buffer.from(`{"data":[${texts.join(',')}]}`);
  }

  private text(row: ResourceRow): string {
    // A redacted copy of a row must not use the cached JSON.
    if (this.rows.get(row.id) !== row) return JSON.stringify(row);
    let text = this.texts.get(row.id);
    if (text === undefined) {
      text = JSON.stringify(row);
      this.texts.set(row.id, text);
    }
    return text;
  }

  /** Refreshes a guest's row from its config and state. */
  updateGuest(vmid: number): void {
    const guest = this.sources.guests().get(vmid);
    if (guest) this.put(this.guestRow(guest));
    else for (const type of ['qemu', 'lxc']) this.remove(`${type}/${vmid}`);
  }

  updateAllGuests(): void {
    for (const guest of this.sources.guests().all()) this.put(this.guestRow(guest));
  }

  private guestRow(guest: GuestSummary): ResourceRow {
    const pool = this.pools.get(guest.vmid);
    const row =
      guest.node === this.sources.node
        ? guestRow(this.sources, guest, this.freezes.get(guest.vmid))
        : this.remoteRow(guest);
    const hastate = this.haStates.get(guest.vmid);
    return {
      ...row,
      ...(pool === undefined ? {} : { pool }),
      ...(hastate === undefined ? {} : { hastate }),
    };
  }

  /**
   * Builds the row for a guest on another node from the shared config and the state reported by that node.
   */
  private remoteRow(guest: GuestSummary): ResourceRow {
    const row = { ...guestRow(this.sources, guest), status: 'unknown' };
    const shown = this.remoteGuests.get(row.id);
    return shown?.node === guest.node ? { ...row, ...shown } : row;
  }

  /** Updates the pool rows and each guest's pool membership. */
  setPools(pools: ReadonlyMap<string, { readonly vms: ReadonlySet<number> }>): void {
    const before = this.pools;
    this.pools = new Map([...pools].flatMap(([id, { vms }]) => [...vms].map((vmid) => [vmid, id] as const)));
    for (const row of [...this.rows.values()]) {
      if (row.type === 'pool' && !pools.has(row.pool ?? '')) this.remove(row.id);
    }
    for (const pool of pools.keys()) this.put({ id: `/pool/${pool}`, type: 'pool', pool });
    for (const vmid of new Set([...before.keys(), ...this.pools.keys()])) {
      if (before.get(vmid) !== this.pools.get(vmid)) this.updateGuest(vmid);
    }
  }

  setHaStates(
    states: ReadonlyMap<number, string>,
    nodeStates: ReadonlyMap<string, string> = new Map(),
  ): void {
    if (!isDeepStrictEqual(nodeStates, this.nodeHaStates)) this.cachedResponses.clear();
    this.nodeHaStates = nodeStates;
    const before = this.haStates;
    this.haStates = states;
    for (const vmid of new Set([...before.keys(), ...states.keys()]))
      if (before.get(vmid) !== states.get(vmid)) this.updateGuest(vmid);
  }

  setFreeze(freeze: Freeze): void {
    const before = this.freezes;
    this.freezes = new Map(freeze.guests.map((sid) => [vmidOf(sid), freeze]));
    for (const vmid of new Set([...before.keys(), ...this.freezes.keys()])) this.updateGuest(vmid);
  }

  /** Refreshes the rows of this node and its running guests after a metrics sample. */
  updateMetrics(): void {
    this.updateNode();
    for (const { vmid } of this.sources.monitor().all()) this.updateGuest(vmid);
  }

  updateNode(): void {
    const { node, cpuCount } = this.sources;
    const sample = this.sources.sampler().node();
    this.put({
      id: `node/${node}`,
      type: 'node',
      node,
      status: 'online',
      level: '',
      cpu: sample.cpu,
      maxcpu: cpuCount,
      mem: sample.memory.total - sample.memory.available,
      maxmem: sample.memory.total,
      disk: sample.root.total - sample.root.free,
      maxdisk: sample.root.total,
      uptime: Math.floor(uptime()),
      'cgroup-mode': 2,
    });
  }

  setStorages(storages: readonly StorageSummary[]): void {
    const present = new Set(storages.map((summary) => this.storageId(summary.config.storage)));
    for (const row of [...this.rows.values()]) {
      const isOwn = row.type === 'storage' && row.node === this.sources.node;
      if (isOwn && !present.has(row.id)) this.remove(row.id);
    }
    for (const summary of storages) {
      this.put({
        id: this.storageId(summary.config.storage),
        type: 'storage',
        storage: summary.config.storage,
        node: this.sources.node,
        status: !summary.enabled ? 'disabled' : summary.active ? 'available' : 'unknown',
        plugintype: summary.config.type,
        content: [...summary.content].sort().join(','),
        shared: summary.shared ? 1 : 0,
        disk: summary.used,
        maxdisk: summary.total,
        avail: summary.available,
      });
    }
  }

  setZones(zones: readonly { readonly zone: string; readonly status: string }[]): void {
    const { node } = this.sources;
    for (const row of this.list('sdn'))
      if (row.node === node && !zones.some(({ zone }) => zone === row.sdn)) this.remove(row.id);
    for (const { zone, status } of zones)
      this.put({ id: `sdn/${node}/${zone}`, type: 'sdn', sdn: zone, node, status });
  }

  private storageId(storage: string): string {
    return `storage/${this.sources.node}/${storage}`;
  }

  private put(row: ResourceRow): void {
    const before = this.rows.get(row.id);
    if (before && same(before, row)) return;
    this.rows.set(row.id, row);
    this.changed(row.id);
    this.publish(row);
  }

  private remove(id: string): void {
    const row = this.rows.get(id);
    if (!row) return;
    this.rows.delete(id);
    this.changed(id);
    this.publish(row, true);
  }

  private changed(id: string): void {
    this.texts.delete(id);
    this.cachedResponses.clear();
  }

  private publish(row: ResourceRow, removed = false): void {
    if (!this.sources.events.active) return;
    this.sources.events.publish({
      type: 'resource',
      resource: row,
      dataFor: (caller) => {
        const shown = rowVisibleTo(caller, row);
        return shown && removed ? { id: row.id, removed: 1 } : shown;
      },
    });
  }
}

/** Returns the row as the caller may see it, or undefined if the caller may not see it at all. */
export function rowVisibleTo(caller: Caller, row: ResourceRow): ResourceRow | undefined {
  if (row.type === 'node' && !caller.can(`/nodes/${row.node}`, ['Sys.Audit'])) return withoutMetrics(row);
  return maySee(caller, row) ? row : undefined;
}

function maySee(caller: Caller, row: ResourceRow): boolean {
  if (caller.isRoot) return true;
  if (row.type === 'qemu' || row.type === 'lxc') return caller.can(`/vms/${row.vmid}`, ['VM.Audit']);
  if (row.type === 'storage') {
    return caller.can(`/storage/${row.storage}`, ['Datastore.Audit', 'Datastore.AllocateSpace'], true);
  }
  if (row.type === 'sdn') return caller.can(`/sdn/zones/${row.sdn}`, ['SDN.Audit']);
  if (row.type === 'pool') return caller.can(`/pool/${row.pool}`, ['Pool.Audit']);
  return row.type === 'node' || caller.can('/', ['Sys.Audit']);
}

/**
 * Redacts a node row. Any user may see that the node exists and whether it is online, but not its capacity or
 * usage.
 */
function withoutMetrics({ id, type, node, status, reason }: ResourceRow): ResourceRow {
  return { id, type, node, status, level: '', ...(reason ? { reason } : {}) };
}

/**
 * Returns whether the caller may see every possible row in full, in which case per-row checks can be skipped.
 */
function seesAll(caller: Caller): boolean {
  return (
    caller.canEverywhere(['VM.Audit', 'Sys.Audit', 'Pool.Audit', 'SDN.Audit']) &&
    caller.canEverywhere(['Datastore.Audit', 'Datastore.AllocateSpace'], true)
  );
}

/** Compares two rows. Ignores `texts`, which only mirrors the English string properties. */
function same(a: ResourceRow, b: ResourceRow): boolean {
  const keys = Object.keys(a) as (keyof ResourceRow)[];
  return keys.length === Object.keys(b).length && keys.every((key) => a[key] === b[key] || key === 'texts');
}

const isGuest = (row: ResourceRow): boolean => row.type === 'qemu' || row.type === 'lxc';

export function isPaused({ watch, frozen }: RunningGuest): boolean {
  const qmpstatus = watch?.qmpstatus ?? 'running';
  return powerState({ status: 'running', qmpstatus, frozen: frozen?.() === true }) === 'paused';
}

const pastFreezeShownSeconds = 24 * 3600;

/** A past freeze is shown for a day, unless the guest has been started again since. */
function isFreezeShown({ phase, start, seconds }: Freeze, { process }: RunningGuest): boolean {
  const sinceEnd = Date.now() / 1000 - start - seconds;
  return phase === 'frozen' || sinceEnd < Math.min(pastFreezeShownSeconds, uptimeOf(process, uptime()));
}

function guestRow(sources: ResourceSources, guest: GuestSummary, lastFreeze?: Freeze): ResourceRow {
  const running = sources.monitor().get(guest.vmid);
  const freeze = running && lastFreeze && isFreezeShown(lastFreeze, running) ? lastFreeze : undefined;
  const verdict = running && !isPaused(running) ? sources.service?.(running) : undefined;
  const warning = sources.monitor().warning(guest.vmid) ?? (verdict && serviceWarning(verdict));
  const sample = sources.sampler().guest(guest.vmid);
  const ip = running && sources.address(guest.vmid);
  return {
    id: `${guest.type}/${guest.vmid}`,
    type: guest.type,
    vmid: guest.vmid,
    name: guest.name,
    node: guest.node,
    // As in the public API, a paused guest has the status `paused` here, while status/current reports
    // `running`.
    status: running ? (isPaused(running) ? 'paused' : 'running') : 'stopped',
    template: guest.template ? 1 : 0,
    cpu: running ? sample.cpus / Math.max(1, guest.cpus) : 0,
    maxcpu: guest.cpus,
    mem: running ? sources.sampler().usedMemory(guest.vmid) : 0,
    memhost: running ? sample.memory : 0,
    maxmem: guest.maxmem,
    disk: running ? sources.sampler().rootUsage.get(guest.vmid) : 0,
    maxdisk: guest.maxdisk,
    netin: running ? sample.netin : 0,
    netout: running ? sample.netout : 0,
    diskread: running ? sample.diskread : 0,
    diskwrite: running ? sample.diskwrite : 0,
    uptime: running ? uptimeOf(running.process, uptime()) : 0,
    ...(ip === undefined ? {} : { ip }),
    ...(verdict && { service: verdict.state }),
    ...(guest.displayName ? { 'display-name': guest.displayName } : {}),
    ...(guest.isStack ? { stack: 1 } : {}),
    ...(guest.tags === undefined ? {} : { tags: guest.tags }),
    ...(guest.uid === undefined ? {} : { uid: guest.uid }),
    ...(guest.rtime === undefined ? {} : { rtime: guest.rtime }),
    ...(guest.lock === undefined ? {} : { lock: guest.lock }),
    ...(guest.standby === undefined ? {} : { standby: guest.standby }),
    ...(freeze && {
      'ha-frozen': freeze.phase === 'frozen' ? 1 : 0,
      'ha-freeze-start': Math.round(freeze.start),
      'ha-freeze-seconds': freeze.seconds,
    }),
    ...withTexts({ error: guest.error, warning, 'ha-freeze-reason': freeze && freezeReason(guest.node) }),
  };
}

/**
 * Records which volumes were set aside, and why. The records of a local storage belong to the node's documents, so
 * they move with the node when it joins a cluster.
 */

import { createHash, randomBytes } from 'node:crypto';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text, textFromWire } from '@ryokan/api/text.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import type { ConfigStore, Write } from '../../config-store/store.ts';
import { storagePathAliases } from '../../host/standard-paths.ts';
import {
  backendId,
  isShared,
  locationId,
  parseStorageConfig,
  storageConfigPath,
} from '../core/config/storage-config.ts';
import type { StorageConfig } from '../core/driver.ts';
import { describeEntry, type TrashEntry, trashEntries } from '../trash/entries.ts';

export interface SetAsideRecord {
  readonly reason: Text;
  /** Seconds since the epoch. */
  readonly time?: number;
  /** True if the guest is in another cluster, after a node has left or before an adoption. Its arrival ends the record. */
  readonly isSeparated?: true;
  /** Present if the volume is in the trash. `expires` is in seconds since the epoch. */
  readonly trash?: { readonly id: string; readonly expires: number | undefined };
  /** The guest that the volume belonged to. */
  readonly guest?: {
    readonly type: 'qemu' | 'lxc';
    readonly uid?: string | undefined;
    readonly name?: string | undefined;
  };
}

interface StoredRecord extends SetAsideRecord {
  readonly path: string;
  readonly storage: string;
  readonly backend: string;
  /** The `locationId` of the storage, or empty if it is unknown. */
  readonly location: string;
  /** Volume name. */
  readonly name: string;
}

/** Returns a unique file name that marks the volume as set aside even if its record is lost. */
export const setAsideFileName = (prefix: string, vmid: number, extension: string): string =>
  `${prefix}-${vmid}-aside-${randomBytes(4).toString('hex')}${extension}`;

export const hasSetAsideName = (name: string): boolean => /-\d+-aside-[0-9a-f]{8}(?:\.\w+)?$/.test(name);

/** Drops the base image from the name of a linked clone, because configs may omit it. */
export const ownName = (name: string): string => name.replace(/^(?:\d+\/)?base(?:vol)?-[^/]+\//, '');

const unknownReason = (): Text => msg`[storage.setAsideUnknown] the reason was not recorded`;

/** The records of one storage, as seen from one node. */
export class SetAsideRecords {
  /** The records that certainly describe volumes of this storage. Only these may be dropped. */
  private readonly ownRecords: StoredRecord[];
  /** Also has the records of storages that may hold the same volumes. */
  private readonly records: StoredRecord[];
  private readonly backend: string;
  private readonly damagedPaths: string[];
  /** Read on first use, because most listings have no such volume. The keys are set-aside names. */
  private attached: ReadonlySet<string> | undefined;
  private trashed: ReadonlyMap<string, TrashEntry> | undefined;

  constructor(
    private readonly store: ConfigStore,
    private readonly node: string,
    private readonly config: StorageConfig,
    /** Tests pass their own root of the host. */
    root = '/',
  ) {
    const stored = [...store.list(this.folder(true)), ...store.list(this.folder(false))];
    const all = stored.flatMap(parseRecord);
    const intact = new Set(all.map(({ path }) => path));
    this.damagedPaths = stored.map(({ path }) => path).filter((path) => !intact.has(path));
    this.backend = backendId(config, node);
    const backends = all.length > 0 ? aliasesOf(config, root).map((alias) => backendId(alias, node)) : [];
    // The backend finds the records after a rename of the storage, and the storage ID after a change of its address.
    this.ownRecords = all.filter(
      ({ storage, backend }) => storage === config.storage || backends.includes(backend),
    );
    const others = all.filter((record) => !this.ownRecords.includes(record));
    this.records = [...this.ownRecords, ...this.atSameLocation(others)];
  }

  /** Returns the names of the volumes that have a record. */
  names(): string[] {
    return this.records.map(({ name }) => name);
  }

  find(name: string): SetAsideRecord | undefined {
    const own = this.records.length > 0 ? ownName(name) : name;
    const [unique] = hasSetAsideName(name) ? (name.match(uniquePart)?.slice(-1) ?? []) : [];
    // Such a name is unique, so a config can only refer to it if the user has attached the volume.
    if (unique !== undefined && this.attachedNames().has(unique)) return undefined;
    const entry = unique === undefined ? undefined : this.trashedNames().get(unique);
    if (entry) return recordOf(entry);
    const record = this.records.find((candidate) => candidate.name === own);
    return (
      record ??
      (hasSetAsideName(name) || this.damagedRecordsOf(name).length > 0
        ? { reason: unknownReason() }
        : undefined)
    );
  }

  async write(volid: string, record: SetAsideRecord): Promise<void> {
    await this.store.commit([], [this.writeFor(volid, record)], { author: this.node });
  }

  /** Returns the write that stores a record, for callers that commit it themselves. */
  writeFor(volid: string, record: SetAsideRecord): Write {
    const name = ownName(parseVolumeId(volid).name);
    const { storage } = this.config;

    const text = `${JSON.stringify({ storage, backend: this.backend, location: locationId(this.config), name, ...record })}\n`;
    return { path: `${this.folder(isShared(this.config))}${setAsideRecordId(storage, name)}.json`, text };
  }

  async drop(name: string): Promise<void> {
    const writes = this.ownRecords.flatMap((record) =>
      record.name === ownName(name) ? [{ path: record.path, text: null }] : [],
    );
    writes.push(...this.damagedRecordsOf(name).map((path) => ({ path, text: null })));
    if (writes.length > 0) await this.store.commit([], writes, { author: this.node });
  }

  private attachedNames(): ReadonlySet<string> {
    this.attached ??= new Set(
      this.store
        .list('nodes/')
        .flatMap(({ path, text }) => (path.endsWith('.conf') && text.match(uniquePart)) || []),
    );
    return this.attached;
  }

  private trashedNames(): ReadonlyMap<string, TrashEntry> {
    this.trashed ??= new Map(
      trashEntries(this.store, this.node).flatMap((entry) =>
        entry.volumes.map(({ volid }) => [uniquePartOf(volid) ?? volid, entry] as const),
      ),
    );
    return this.trashed;
  }

  /** A record also matches through the storage that wrote it, whose location may have changed since. */
  private atSameLocation(records: readonly StoredRecord[]): StoredRecord[] {
    if (records.length === 0) return [];
    const own = locationId(this.config);
    const { storages } = parseStorageConfig(this.store.get(storageConfigPath)?.text ?? '');
    const aliases = storages.filter((config) => locationId(config) === own);
    const backends = aliases.map((alias) => backendId(alias, this.node));
    return records.filter(
      ({ location, storage, backend }) =>
        location === own || backends.includes(backend) || aliases.some((alias) => alias.storage === storage),
    );
  }

  private damagedRecordsOf(name: string): string[] {
    return this.damagedPaths.filter((path) =>
      path.endsWith(`/${setAsideRecordId(this.config.storage, ownName(name))}.json`),
    );
  }

  private folder(shared: boolean): string {
    return shared ? 'set-aside/' : `nodes/${this.node}/set-aside/`;
  }
}

/** Returns the configs with which a storage can name the same volumes: through /var/lib/vz, and shared or not. */
function aliasesOf(config: StorageConfig, root: string): StorageConfig[] {
  const { path } = config.properties;
  const places = path === undefined ? [{}] : storagePathAliases(path, root).map((alias) => ({ path: alias }));
  return places.flatMap((place) =>
    ['0', '1'].map((shared) => ({ ...config, properties: { ...config.properties, ...place, shared } })),
  );
}

/** A damaged record must not make the storage unusable. `find` still recognizes it by its path. */
function parseRecord({ path, text }: { path: string; text: string }): StoredRecord[] {
  const record = catalog.sharedSetAside.as<StoredRecord>().inspect(text).value;
  return record ? [{ ...record, path, reason: textFromWire(record.reason) ?? unknownReason() }] : [];
}

export const setAsideRecordId = (storage: string, name: string): string =>
  createHash('sha256').update(`${storage}:${name}`).digest('hex').slice(0, 32);

const uniquePart = /-\d+-aside-[0-9a-f]{8}/g;

/** Returns the part of a set-aside name that no other volume has. The names of its snapshots contain it too. */
export const uniquePartOf = (text: string): string | undefined => text.match(uniquePart)?.at(-1);

const recordOf = (entry: TrashEntry): SetAsideRecord => ({
  reason: msg`[trash.reason] it is in the trash: ${describeEntry(entry)}`,
  time: Math.floor(entry.timeMs / 1000),
  trash: { id: entry.id, expires: entry.expires },
  ...(entry.guest && { guest: entry.guest }),
});

/**
 * A hold records that daemons of a node are down on purpose, or about to be. Ceph notices a stop only after some
 * seconds, and a reboot only after the guests have shut down, so every safety check counts held daemons as stopped.
 */
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { type ConfigStore, update } from '../../config-store/store.ts';
import { fsidOf, readCephConf } from '../config/documents.ts';
import type { CephDaemon } from '../daemons/daemon.ts';

export interface Hold {
  /** The UPID of the task that stops or restarts the daemons, or `NODE/REASON`. */
  readonly id: string;
  readonly node: string;
  readonly reason: 'stop' | 'restart' | 'power' | 'maintenance';
  readonly daemons: readonly CephDaemon[];
  /** Whether Ceph must not mark the OSDs among the daemons out. */
  readonly noout: boolean;
  /** Set if the hold also lasts until this time on the node's own clock, during this boot of the node. */
  readonly until?: { readonly bootId: string; readonly timeMs: number } | undefined;
}

export interface HoldRecord {
  readonly holds: readonly Hold[];
  /** The OSDs whose `noout` flag was set for a hold. A flag that an administrator has set is never listed. */
  readonly flagged: readonly string[];
}

export const holdsPath = catalog.cephHolds.path();

const holdsDocument = catalog.cephHolds.as<HoldRecord & { readonly fsid?: string }>(
  () =>
    msg`[ceph.holdsDamaged] the record of stopped Ceph daemons is damaged. Remove /etc/pve/${holdsPath}, and check 'ceph health detail' for leftover noout flags`,
);

type Reader = Pick<ConfigStore, 'get'>;

function currentFsid(store: Reader): string | undefined {
  const conf = readCephConf(store);
  return conf && fsidOf(conf);
}

function parseRecord(text: string | undefined, fsid: string | undefined): HoldRecord {
  const empty = { holds: [], flagged: [] };
  if (fsid === undefined) return empty;
  const { fsid: recorded, ...record } = holdsDocument.parse(text) ?? { fsid, ...empty };
  // A record with another fsid is left over from a Ceph cluster that was purged.
  return recorded === fsid ? record : empty;
}

export const readHolds = (store: Reader): HoldRecord =>
  parseRecord(store.get(holdsPath)?.text, currentFsid(store));

/** Changes the record atomically. `edit` may run more than once. An empty record is deleted. */
export async function changeHolds(
  store: ConfigStore,
  edit: (record: HoldRecord) => Partial<HoldRecord>,
): Promise<void> {
  const next = (text: string | undefined) => {
    const fsid = currentFsid(store);
    const previous = parseRecord(text, fsid);
    const record = { fsid, ...previous, ...edit(previous) };
    return record.holds.length + record.flagged.length > 0 ? `${JSON.stringify(record, null, 2)}\n` : null;
  };
  await update(store, holdsPath, next, { author: 'ceph' });
}

/** Replaces the hold with the same ID. */
export const placeHold = (store: ConfigStore, hold: Hold): Promise<void> =>
  changeHolds(store, ({ holds }) => ({ holds: [...holds.filter(({ id }) => id !== hold.id), hold] }));

export const releaseHolds = (store: ConfigStore, isReleased: (hold: Hold) => boolean): Promise<void> =>
  changeHolds(store, ({ holds }) => ({ holds: holds.filter((hold) => !isReleased(hold)) }));

/** Removes a destroyed OSD from all holds, which would otherwise apply to the next OSD with its ID. */
export const releaseOsd = (store: ConfigStore, osdId: number): Promise<void> =>
  changeHolds(store, ({ holds }) => ({
    holds: holds.map((hold) => ({
      ...hold,
      daemons: hold.daemons.filter(({ type, id }) => type !== 'osd' || id !== String(osdId)),
    })),
  }));

/** The daemons of a node in maintenance mode keep running, so its hold only sets `noout`. */
export const heldDaemons = ({ holds }: HoldRecord): CephDaemon[] =>
  holds.flatMap(({ reason, daemons }) => (reason === 'maintenance' ? [] : daemons));

export const idsOfType = (daemons: readonly CephDaemon[], wanted: CephDaemon['type']): string[] => [
  ...new Set(daemons.flatMap(({ type, id }) => (type === wanted ? id : []))),
];

/** Plans the undo of the config changes of one action. */
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { catalog, identifyDocument } from '../config-store/catalog/catalog.ts';
import { type StoreView, viewAfter } from '../config-store/hooks/transaction-hooks.ts';
import type { ConfigStore, HistoryIndex } from '../config-store/store.ts';
import { keptChanges } from '../config-store/transaction.ts';
import { salvageConfigFile } from '../guests/core/config/config-file.ts';
import {
  claimPath,
  guestOwner,
  guestPath,
  parseGuestPath,
  salvageGuest,
} from '../guests/core/guest-store.ts';
import { currentIdentity, identityOf, isSameGuest } from '../guests/core/identity.ts';
import { accessObjects, accessPaths, withoutLostTokens } from './access-objects.ts';
import type { RecordedAction } from './actions.ts';
import { findRename, firewallObjects, guestLevel, sharedLevel } from './firewall-objects.ts';
import { guestConfigObjects, portForwardObjects } from './guest-objects.ts';
import { jobObjects, replicationObjects } from './job-objects.ts';
import {
  type ConfigObject,
  type ConfigObjects,
  changedSince,
  revertRequests,
  type States,
  touchedKeys,
  type UndoRequest,
} from './objects.ts';

/** A document before the first and after the last write of an action. */
export interface DocumentVersions {
  readonly path: string;
  readonly before: string | null;
  readonly after: string | null;
  /** Another request wrote the document in between. */
  readonly isInterleaved: boolean;
}

export interface ConfigUndo {
  /** What the action did. */
  readonly text: AnyText;
  readonly note: AnyText | undefined;
  readonly documents: readonly DocumentVersions[];
  /** Returns no request if nothing is left to revert. Throws if the action cannot be reverted. */
  requests(): UndoRequest[];
}

type Reader = (view: StoreView) => ConfigObjects;

/** Returns undefined if the action changed no setting, its guest is gone, or the history no longer has its start. */
export function planConfigUndo(store: ConfigStore, action: RecordedAction): ConfigUndo | undefined {
  const index = store.historyIndex;
  const revision = action.configWrites[0]?.revision;
  if (!index || revision === undefined) return undefined;
  const paths = [...new Set(action.configWrites.map(({ path }) => path))].filter((path) =>
    readerOf(store, path),
  );
  const documents = paths.flatMap((path) => versionsOf(index, action, path) ?? []);
  if (documents.length < paths.length) return undefined;
  const readers = [...new Set(paths.flatMap((path) => readerOf(store, path) ?? []))];
  const read = (view: StoreView) => new Map(readers.flatMap((reader) => [...reader(view)]));
  const at = (side: 'before' | 'after') =>
    read(
      viewAfter(
        store,
        documents.map((versions) => ({ path: versions.path, text: versions[side] })),
      ),
    );
  const after = at('after');
  const states: States = { before: withoutLostTokens(at('before'), after), after, current: read(store) };
  const touched = touchedKeys(states).flatMap((key) => states.before.get(key) ?? states.after.get(key) ?? []);
  const [main] = touched;
  if (!main) return undefined;
  const isOfRemovedGuest = ({ vmid }: ConfigObject) =>
    vmid !== undefined && !isStillGuest(store, index, vmid, revision);
  if (isOfRemovedGuest(main)) return undefined;
  // The permissions on a removed guest must not return with their user or group, and apply to its successor.
  const withoutRemovedGuests = (objects: ConfigObjects) => {
    const vmids = new Set(touched.filter(isOfRemovedGuest).map(({ vmid }) => vmid));
    return new Map([...objects].filter(([, { vmid }]) => !vmids.has(vmid)));
  };
  const rename = findRename(states);
  return {
    ...(rename ? { text: msg`[undo.renamed] rename of ${rename.label}`, note: undefined } : describe(states)),
    documents,
    requests() {
      if (documents.some(({ isInterleaved }) => isInterleaved)) throw changedSince(main.label);
      if (rename) return rename.requests();
      return revertRequests({
        before: withoutRemovedGuests(states.before),
        after: withoutRemovedGuests(states.after),
        current: states.current,
      });
    },
  };
}

function describe({ before, after }: States): Pick<ConfigUndo, 'text' | 'note'> {
  const keys = touchedKeys({ before, after });
  // What was removed or created explains the rest, such as a group and the memberships in it.
  const key = keys.find((other) => before.has(other) !== after.has(other)) ?? keys[0] ?? '';
  const [old, now] = [before.get(key), after.get(key)];
  if (old && !now) return { text: msg`[undo.removed] removal of ${old.label}`, note: old.note };
  const label = now?.label ?? '';
  const text = old ? msg`[undo.changed] change of ${label}` : msg`[undo.created] addition of ${label}`;
  return { text, note: undefined };
}

function readerOf(store: ConfigStore, path: string): Reader | undefined {
  const textIn = (view: StoreView) => view.get(path)?.text ?? '';
  if (accessPaths.includes(path)) return accessObjects;
  if (path === catalog.jobs.path()) return (view) => jobObjects(textIn(view));
  if (path === catalog.replicationJobs.path())
    return (view) => replicationObjects(textIn(view), textIn(store));
  const level = sharedLevel(path);
  if (level) return (view) => firewallObjects(path, level, textIn(view));
  const { name, vmid } = identifyDocument(path);
  const owner = vmid === undefined ? undefined : guestOwner(store, vmid);
  if (vmid === undefined || !owner) return undefined;
  const guest = { ...owner, vmid };
  if (name === 'guestFirewall') return (view) => firewallObjects(path, guestLevel(guest), textIn(view));
  if (name === 'portForwards') return (view) => portForwardObjects(guest, textIn(view));
  if (!parseGuestPath(path)) return undefined;
  return (view) => {
    if (view !== store) return guestConfigObjects(guest, textIn(view));
    // The guest may have migrated since.
    const { text, digest } = salvageGuest(store, owner.type, owner.node, vmid);
    return guestConfigObjects(guest, text, digest);
  };
}

function versionsOf(index: HistoryIndex, action: RecordedAction, path: string): DocumentVersions | undefined {
  const own = action.configWrites.filter((write) => write.path === path).map(({ revision }) => revision);
  const [first, last] = [Math.min(...own), Math.max(...own)];
  const [, previous] = index.upTo(path, first);
  const revisions = index.times(path).map(([revision]) => revision);
  if (!previous && revisions.length >= keptChanges) return undefined;
  return {
    path,
    before: previous?.text ?? null,
    after: index.upTo(path, last)[0]?.text ?? null,
    isInterleaved: revisions.filter((revision) => revision >= first && revision <= last).length > own.length,
  };
}

/** Returns whether the VMID still means the guest that it meant at that revision, which may have been in the trash since. */
function isStillGuest(store: ConfigStore, index: HistoryIndex, vmid: number, revision: number): boolean {
  const path = claimPath(vmid);
  const later = index.times(path).filter(([other]) => other > revision);
  if (!later.some(([other]) => index.upTo(path, other)[0]?.text === null)) return true;
  const [type, node] = index.upTo(path, revision)[0]?.text?.trim().split(' ') ?? [];
  const text = node && index.upTo(guestPath(type === 'lxc' ? 'lxc' : 'qemu', node, vmid), revision)[0]?.text;
  const identity = currentIdentity(store, vmid);
  if (!text || !identity) return false;
  return isSameGuest(identityOf(salvageConfigFile(text).file.properties), identity);
}

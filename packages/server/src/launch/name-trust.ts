/**
 * Decides whose templates and files a caller gets by name. It depends on who controls an object now, and not on which
 * object had the name first.
 */
import { readUserConfig } from '../access/access-documents.ts';
import type { Caller } from '../access/caller.ts';
import { guestDelegates, storageDelegates } from '../access/delegates.ts';
import { privilegesOnPath } from '../access/permissions.ts';
import { splitTokenId } from '../access/user-config.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { salvageConfigFile } from '../guests/core/config/config-file.ts';
import { guestOwner, guestPath } from '../guests/core/guest-store.ts';

export interface TemplateTrust {
  /**
   * - `own`: only the caller and administrators have named it and can change it.
   * - `supervised`: it belongs to a user whom the caller administers or teaches.
   * - `shared`: any other template.
   */
  readonly level: 'own' | 'shared' | 'supervised';
  /** Is equal for templates that the same users control, such as the copies of one template on several nodes. */
  readonly owners: string;
}

/** The store retains at least this many versions of a document. */
const historyLength = 100;

const userOf = (id: string): string => splitTokenId(id)?.user ?? id;

/** Returns the user who made the guest a template of its present name, as far as the history tells. */
async function namedBy(store: ConfigStore, vmid: number): Promise<string | undefined> {
  const owner = guestOwner(store, vmid);
  const versions = owner ? await store.history(guestPath(owner.type, owner.node, vmid), historyLength) : [];
  let author: string | undefined;
  let present: string | undefined;
  let isBeforeNaming = false;
  for (const version of versions) {
    if (version.text === null) break;
    const { template, name, hostname } = salvageConfigFile(version.text).file.properties;
    present ??= name ?? hostname;
    isBeforeNaming ||= template !== '1' || (name ?? hostname) !== present;
    if (isBeforeNaming && author) break;
    // Other authors are parts of the node. They finish the work of the user before them, as in a creation.
    author = version.author.includes('@') ? userOf(version.author) : undefined;
  }
  return author;
}

export async function templateTrust(
  store: ConfigStore,
  caller: Caller,
  vmid: number,
): Promise<TemplateTrust> {
  const namer = await namedBy(store, vmid);
  const config = readUserConfig(store);
  const self = userOf(caller.user);
  const others = guestDelegates(config, vmid).filter((user) => user !== self);
  const isNamerTrusted =
    namer !== undefined &&
    (namer === self || privilegesOnPath(config, namer, '/vms').set.has('Permissions.Modify'));
  const owners = [isNamerTrusted ? '' : namer, ...others].join();
  if (others.length === 0) return { level: isNamerTrusted ? 'own' : 'shared', owners };
  const supervises =
    caller.can('/vms', ['VM.Allocate']) ||
    caller.can(`/vms/${vmid}`, ['Pool.Teach', 'Permissions.Modify'], true);
  return { level: supervises && !isNamerTrusted ? 'supervised' : 'shared', owners };
}

/** Returns true if no other limited user can put a file with the name of a download on the storage. */
export const isStorageTrusted = (store: ConfigStore, caller: Caller, storage: string): boolean =>
  storageDelegates(readUserConfig(store), storage).every((user) => user === userOf(caller.user));

/** Returns the trusted ones of the storages, or all of them if none is trusted. */
export function preferTrustedStorages(
  store: ConfigStore,
  caller: Caller,
  storages: readonly string[],
): readonly string[] {
  const trusted = storages.filter((storage) => isStorageTrusted(store, caller, storage));
  return trusted.length > 0 ? trusted : storages;
}

/**
 * Syncs a directory realm. Reads the whole directory first, then updates users and groups in one transaction.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { normalizeBoolean } from '../../../config-store/documents/file-text.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { copyOfAccess, editAccess, readUserConfig } from '../../access-documents.ts';
import { splitUserId } from '../realm.ts';
import { type RealmConfig, realms, requireRealm } from '../realm-config.ts';
import { type DirectoryContent, readDirectory } from './read.ts';
import { type DirectorySettings, storedSettings } from './settings.ts';
import { applySync, noUserFound, type SyncOptions, type SyncResult } from './sync-plan.ts';

export interface SyncPreview extends SyncResult {
  readonly url: string;
  readonly users: number;
  readonly groups: number;
}

/** Sync parameters. Omitted values default to the realm's sync-defaults-options. */
export interface SyncRequest {
  readonly scope?: 'users' | 'groups' | 'both' | undefined;
  readonly 'enable-new'?: boolean | undefined;
  readonly 'remove-vanished'?: string | undefined;
  readonly full?: boolean | undefined;
  readonly purge?: boolean | undefined;
}

/**
 * Returns the stored settings of a directory realm, including its bind password. Throws RyokanError
 * 'not-found', 'unsupported' or 'failed'.
 */
export function storedDirectory(store: ConfigStore, realm: string): DirectorySettings {
  return storedSettings(store, requireRealm(store, realm));
}

/**
 * Reads the directory and updates users and groups to match. Throws RyokanError 'failed', without changing
 * anything, if the directory cannot be read completely or if it returns no users.
 */
export async function syncRealm(
  store: ConfigStore,
  settings: DirectorySettings,
  options: SyncOptions,
  author: string,
  signal?: AbortSignal,
): Promise<SyncPreview> {
  const content = await read(store, settings, options, signal);
  const { realm } = settings;
  if (content.users.length === 0) throw new RyokanError('failed', noUserFound(realm));
  const result = await editAccess(store, author, (state) => applySync(state, realm, content, options));
  return withCounts(content, result);
}

/** Returns the changes that `syncRealm` would make, without applying them. */
export async function previewSync(
  store: ConfigStore,
  settings: DirectorySettings,
  options: SyncOptions,
  signal?: AbortSignal,
): Promise<SyncPreview> {
  const content = await read(store, settings, options, signal);
  const result = applySync(copyOfAccess(store), settings.realm, content, options);
  return withCounts(content, result);
}

function read(store: ConfigStore, settings: DirectorySettings, { scope }: SyncOptions, signal?: AbortSignal) {
  const enabled = [...readUserConfig(store).users].flatMap(([id, { enable }]) => {
    const { name, realm } = splitUserId(id);
    return enable && realm === settings.realm ? name : [];
  });
  const knownNames = scope === 'groups' ? [] : enabled;
  return readDirectory(settings, { groups: scope !== 'users', knownNames, ...(signal ? { signal } : {}) });
}

const withCounts = (content: DirectoryContent, result: SyncResult): SyncPreview => ({
  ...result,
  url: content.url,
  users: content.users.length,
  groups: content.groups.length,
});

/** Merges the request parameters with the realm's defaults. */
export function syncOptions(store: ConfigStore, { options }: RealmConfig, request: SyncRequest): SyncOptions {
  const defaults = readDefaults(options.get('sync-defaults-options'));
  const full = request.full ?? defaults.full === '1';
  const purge = request.purge ?? defaults.purge === '1';
  const legacyVanished = [...(full ? ['entry', 'properties'] : []), ...(purge ? ['acl'] : [])].join(';');
  const vanished = request['remove-vanished'] ?? defaults['remove-vanished'] ?? legacyVanished;
  const parts = new Set(vanished.split(';'));
  const scope = request.scope ?? defaults.scope;
  return {
    scope: scope === 'users' || scope === 'groups' ? scope : 'both',
    enableNew: request['enable-new'] ?? defaults['enable-new'] !== '0',
    removeEntries: parts.has('entry'),
    removeAcl: parts.has('acl'),
    removeProperties: parts.has('properties'),
    realms: realms(store).map((realmConfig) => realmConfig.realm),
  };
}

function readDefaults(text = ''): Readonly<Record<string, string>> {
  const pairs = text.split(',').map((part) => part.split('=').map((field) => field.trim()));
  return Object.fromEntries(pairs.map(([key, value = '']) => [key, normalizeBoolean(value)]));
}

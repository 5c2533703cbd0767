/**
 * Provides cached reads of the access control documents in the config store, and atomic updates across
 * several of them.
 */

import { catalog } from '../config-store/catalog/catalog.ts';
import { isInDryRun } from '../config-store/dry-run.ts';
import { storeBehind } from '../config-store/preloaded.ts';
import { type CommitOptions, type ConfigStore, ConflictError, queueUpdate } from '../config-store/store.ts';
import { formatTokenOrigins, parseTokenOrigins, type TokenOrigins } from './auth/token-origins.ts';
import { formatTokenSecrets, parseTokenSecrets, type TokenSecrets } from './auth/token-secrets.ts';
import { formatTfaConfig, parseTfaConfig, type TfaConfig } from './second-factor/tfa-config.ts';
import {
  type EndedSessions,
  endUserSessions,
  formatEndedSessions,
  parseEndedSessions,
  sessionsCfg,
} from './sessions/ended-sessions.ts';
import { copyUserConfig, type UserConfig, type UserConfigView, viewOfUserConfig } from './user-config.ts';
import { formatUserConfig } from './user-config-text.ts';

export const userCfg = catalog.users.path();
export const shadowCfg = catalog.passwords.path();
export const tokenCfg = catalog.tokenSecrets.path();
export const tfaCfg = catalog.secondFactors.path();
export const sshKeysCfg = catalog.sshKeys.path();
export { sessionsCfg };

/** Password hashes of the pve realm, by user name without the realm. */
export type Shadow = Map<string, string>;

/** Saved `authorized_keys` lines by user ID. */
export type SavedKeys = Map<string, string[]>;

/** The text of a document together with its parsed value. */
interface ParsedDocument<T> {
  readonly text: string;
  readonly value: T;
}

interface Cache<T> {
  known?: ParsedDocument<T>;
  /** The document as modified by the most recent dry run. */
  dryRun?: ParsedDocument<T>;
}

type Caches<T> = WeakMap<ConfigStore, Cache<T>>;

const userConfigs: Caches<UserConfigView> = new WeakMap();

/**
 * Returns a reader that caches the parsed document until it changes. Every request reads these documents
 * several times, and a guest list reads them once per guest. A store watch invalidates the cache. For this
 * process's own writes, the watch fires before the commit resolves.
 */
function cachedReader<T>(
  path: string,
  parse: (text: string) => T,
  caches: Caches<T> = new WeakMap(),
): (store: ConfigStore) => T {
  return (view) => {
    const store = storeBehind(view);
    let cache = caches.get(store);
    if (!cache) {
      const fresh: Cache<T> = {};
      // Register the watch before the first read, so that no change is missed.
      store.watch(path, (changes) => {
        if (changes.some((change) => change.path === path)) fresh.known = undefined;
      });
      caches.set(store, fresh);
      cache = fresh;
    }
    if (isInDryRun()) {
      // Changes in a dry run do not trigger the watch, so compare the text instead.
      const text = store.get(path)?.text ?? '';
      if (cache.known?.text === text) return cache.known.value;
      if (cache.dryRun?.text !== text) cache.dryRun = { text, value: parse(text) };
      return cache.dryRun.value;
    }
    if (!cache.known) {
      const text = store.get(path)?.text ?? '';
      cache.known = { text, value: parse(text) };
    }
    return cache.known.value;
  };
}

/** Returns the current users, groups, roles and ACL. Returns the same object until something changes. */
export const readUserConfig: (store: ConfigStore) => UserConfigView = cachedReader(
  userCfg,
  viewOfUserConfig,
  userConfigs,
);

/**
 * Returns the shared cached config if it was parsed from the same text, and otherwise parses `text`. The
 * comparison is needed because the cache may be newer or older than `text`.
 */
function userConfigOf(store: ConfigStore, text: string): UserConfigView {
  const known = userConfigs.get(store)?.known;
  return known?.text === text ? known.value : viewOfUserConfig(text);
}
export const readShadow: (store: ConfigStore) => ReadonlyMap<string, string> = cachedReader(
  shadowCfg,
  parseShadow,
);
export const readTokenSecrets: (store: ConfigStore) => TokenSecrets = cachedReader(
  tokenCfg,
  parseTokenSecrets,
);
/**
 * Throws RyokanError 'failed' if the document is corrupt, so that an unreadable second factor cannot be
 * bypassed.
 */
export const readTfaConfig: (store: ConfigStore) => TfaConfig = cachedReader(tfaCfg, parseTfaConfig);
export const readEndedSessions: (store: ConfigStore) => EndedSessions = cachedReader(
  sessionsCfg,
  parseEndedSessions,
);

export const readTokenOrigins = (store: ConfigStore): TokenOrigins =>
  parseTokenOrigins(store.get(catalog.tokenOrigins.path())?.text, readTokenSecrets(store));

/** The mutable state that an edit operates on. */
export interface AccessState {
  readonly config: UserConfig;
  /** The config before the edit. The editing user's permissions are checked against this config. */
  readonly before: UserConfigView;
  readonly shadow: Shadow;
  readonly secrets: TokenSecrets;
  /** Two-factor authentication config. */
  readonly tfa: TfaConfig;
  readonly sessions: EndedSessions;
  readonly sshKeys: SavedKeys;
  readonly origins: TokenOrigins;
}

/** Document paths, in the order that `parseState` and `textsOf` use. */
const documents = [
  userCfg,
  shadowCfg,
  tokenCfg,
  tfaCfg,
  sessionsCfg,
  sshKeysCfg,
  catalog.tokenOrigins.path(),
];

/**
 * The document texts from this process's last write. They are cached because formatting thousands of users is
 * slow.
 */
const lastWrittenTexts = new WeakMap<ConfigStore, readonly string[]>();

/** Maximum number of attempts when an edit conflicts with concurrent writes. */
const maxAttempts = 20;

/**
 * Reads all documents, applies `edit`, and writes the changed ones in a single transaction. Retries from the
 * start on a conflict. If `edit` throws, the error propagates and nothing is written. Users whose password
 * changed or who may no longer log in are logged out in the same transaction.
 */
export function editAccess<T>(
  store: ConfigStore,
  author: string,
  edit: (state: AccessState) => T,
  options: Pick<CommitOptions, 'recordsFact'> = {},
): Promise<T> {
  return queueUpdate(store, userCfg, () => tryEditAccess(store, { ...options, author }, edit));
}

async function tryEditAccess<T>(
  store: ConfigStore,
  options: CommitOptions,
  edit: (state: AccessState) => T,
): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    const docs = documents.map((path) => ({ path, doc: store.get(path) }));
    const texts = docs.map(({ doc }) => doc?.text ?? '');
    const state = parseState(store, texts);
    const shadow = new Map(state.shadow);
    const own = lastWrittenTexts.get(store);
    // Normalize texts written by another program, so that formatting differences do not count as changes.
    const before = texts.every((text, i) => text === own?.[i]) ? texts : textsOf(state);
    const result = edit(state);
    logOut(state.before, shadow, state);
    // A new user must not inherit the keys of a namesake whom an edit of user.cfg has removed.
    for (const id of state.sshKeys.keys())
      if (state.before.users.has(id) !== state.config.users.has(id)) state.sshKeys.delete(id);
    const after = textsOf(state);
    const writes = docs.flatMap(({ path }, i) =>
      after[i] === before[i] ? [] : [{ path, text: after[i] as string }],
    );
    if (writes.length === 0) return result;
    try {
      const conditions = docs.map(({ path, doc }) => ({ path, revision: doc?.revision ?? 0 }));
      await store.commit(conditions, writes, options);
      if (!isInDryRun()) lastWrittenTexts.set(store, after);
      return result;
    } catch (error) {
      if (!(error instanceof ConflictError) || attempt >= maxAttempts) throw error;
    }
  }
}

/** Returns a copy of the current state for trying out a change. */
export function copyOfAccess(store: ConfigStore): AccessState {
  return parseState(
    store,
    documents.map((path) => store.get(path)?.text ?? ''),
  );
}

function parseState(
  store: ConfigStore,
  [user = '', shadow = '', tokens = '', tfa = '', sessions = '', sshKeys = '', origins]: readonly string[],
): AccessState {
  const before = userConfigOf(store, user);
  const secrets = parseTokenSecrets(tokens);
  return {
    config: copyUserConfig(before),
    before,
    shadow: parseShadow(shadow),
    secrets,
    tfa: parseTfaConfig(tfa),
    sessions: parseEndedSessions(sessions),
    sshKeys: parseSavedKeys(sshKeys),
    origins: parseTokenOrigins(origins, secrets),
  };
}

function textsOf(state: AccessState): string[] {
  return [
    formatUserConfig(state.config),
    formatShadow(state.shadow),
    formatTokenSecrets(state.secrets),
    formatTfaConfig(state.tfa),
    formatEndedSessions(state.sessions),
    formatSavedKeys(state.sshKeys),
    formatTokenOrigins(state.origins, state.secrets),
  ];
}

/** Ends the sessions of users who were removed or disabled, and of pve realm users whose password changed. */
function logOut(before: UserConfigView, shadow: Shadow, after: AccessState): void {
  for (const [id, user] of before.users) {
    const name = id.endsWith('@pve') ? id.slice(0, -'@pve'.length) : undefined;
    const lostAccess = user.enable && !after.config.users.get(id)?.enable;
    const passwordChanged = name !== undefined && shadow.get(name) !== after.shadow.get(name);
    if (lostAccess || passwordChanged) endUserSessions(after.sessions, id);
  }
}

/** Parses lines of the form `<user>:<hash>:`. */
export function parseShadow(text: string): Shadow {
  const shadow: Shadow = new Map();
  for (const line of text.split('\n')) {
    const [user, hash] = line.split(':');
    if (user && hash) shadow.set(user, hash);
  }
  return shadow;
}

export function formatShadow(shadow: Shadow): string {
  const lines = [...shadow].sort(([a], [b]) => (a < b ? -1 : 1)).map(([user, hash]) => `${user}:${hash}:\n`);
  return lines.join('');
}

/** Parses lines of the form `<user> <key>`. */
export function parseSavedKeys(text: string): SavedKeys {
  const keys: SavedKeys = new Map();
  for (const line of text.split('\n')) {
    const [, user, key] = /^(\S+) (.+)$/s.exec(line) ?? [];
    if (user && key) keys.set(user, [...(keys.get(user) ?? []), key]);
  }
  return keys;
}

export const formatSavedKeys = (keys: SavedKeys): string =>
  [...keys].flatMap(([user, lines]) => lines.map((line) => `${user} ${line}\n`)).join('');

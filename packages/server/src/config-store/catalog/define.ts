/** Declares a kind of stored document. README.md explains how to add one. */
import { RyokanError } from '@ryokan/api/errors.ts';
import type { Privilege } from '@ryokan/api/privileges.ts';
import type { TSchema } from '@ryokan/api/schema/types.ts';
import type { Text } from '@ryokan/api/text.ts';
import {
  type DamagePolicy,
  damagedError,
  type Inspection,
  inspectJson,
  type ValueOf,
} from '../../host/records/json-record.ts';
import { type ConfigStore, type Doc, type UpdateOptions, update } from '../store.ts';

export interface PendingDeletion {
  /** For the log. */
  readonly what: string;
  /** Returns the document without the order. Never throws, because a damaged document must not stop the start. */
  cancel(text: string): string;
}

export interface Policies {
  /**
   * The owner of the document. A `guest` document is removed with the guest in its path, a `ceph` document when Ceph
   * is purged, and a `membership` document when the node is no longer in a cluster.
   */
  readonly scope: 'datacenter' | 'membership' | 'node' | 'guest' | 'ha' | 'ceph';
  /** A secret is stored in `priv/`, and is never shown or sent to a node that has not been admitted. */
  readonly secret: boolean;
  /**
   * What happens to the document of a node that joins a cluster:
   * - keep: It moves into the cluster with its node or guest.
   * - add: It is copied unless the cluster has one, or may have deleted it since the node left.
   * - merge: Its rule in procedures/join/documents/rules.ts combines it with that of the cluster.
   * - replace: The cluster's applies. The node's is reported and saved.
   * - discard: It is working state that has no meaning in the cluster.
   */
  readonly onJoin: 'keep' | 'add' | 'merge' | 'replace' | 'discard';
  /** Whether a node that leaves keeps its copy. With `with-owner`, it does if it keeps the owner (see `scope`). */
  readonly onLeave: 'keep' | 'drop' | 'with-owner';
  /**
   * What happens when the config is restored from a backup:
   * - roll-back: The state of the backup applies.
   * - keep-newer: Like `roll-back`, but documents that were created after the backup are kept.
   * - drop: It is deleted, because it is an order or lock of that time.
   */
  readonly onRestore: 'roll-back' | 'keep-newer' | 'drop';
  /**
   * Everything in the document that makes a node delete data later. A restore cancels it, because the user may have
   * withdrawn the order after the backup.
   */
  readonly pendingDeletions?: readonly PendingDeletion[];
  /** Restricts the file in /etc/pve. */
  readonly file?: 'read-only' | 'hidden';
  /** Sent to a node that wants to join, which checks it for conflicts. */
  readonly inJoinPreview?: true;
  /** Visibility of the content in the report and the timeline. By default, it is hidden. */
  readonly shown?: {
    readonly to: readonly Privilege[];
    /** The entries have their own ACL paths, so the privileges are needed on all paths, not only on the owner. */
    readonly everywhere?: true;
    /** Any value can be a credential, such as the URL of a webhook. */
    readonly namesOnly?: true;
  };
}

interface JsonFormat {
  /** The fields that readers rely on. A step in upgrade/ must convert the older data that it rejects. */
  readonly schema: TSchema;
  readonly onDamage: DamagePolicy;
  readonly indent?: number;
}

interface Declaration extends Policies {
  /** `{vmid}` matches a number, `{word}` a name without a dot, and any other `{name}` one path segment. */
  readonly path: string;
}

type Key = string | number;
/** One value for each placeholder of a path. */
type KeysOf<Path> = Path extends `${string}{${string}}${infer Rest}` ? [Key, ...KeysOf<Rest>] : [];

export interface DocumentKind extends Policies {
  readonly template: string;
  /** The part of the path before its first placeholder. */
  readonly prefix: string;
  /** Returns the values of the placeholders, or undefined if the path is of another kind. */
  match(path: string): Readonly<Record<string, string>> | undefined;
  /** Returns the path for the values of its placeholders. */
  fill(values: Readonly<Record<string, Key>>): string;
  list(store: Pick<ConfigStore, 'list'>): Doc[];
  readonly schema?: TSchema | undefined;
  readonly onDamage?: DamagePolicy;
  /** Only JSON documents have it. */
  inspect?(text: string): Inspection<unknown>;
}

export interface JsonAccess<T, Keys extends Key[]> {
  path(...keys: Keys): string;
  /** Never throws. For callers that handle damage themselves. */
  inspect(text: string): Inspection<T>;
  /** Applies `onDamage`. Returns undefined for a missing document. Unknown fields are included. */
  parse(text: string | undefined, ...keys: Keys): T | undefined;
  read(store: Pick<ConfigStore, 'get'>, ...keys: Keys): T | undefined;
  format(value: T): string;
  /** `edit` may run more than once. It spreads its argument to keep unknown fields, or returns null to delete. */
  update(
    store: ConfigStore,
    keys: Keys,
    edit: (value: T | undefined) => T | null,
    options?: UpdateOptions,
  ): Promise<number>;
  /** Returns the accessors with the full type of a higher module, and optionally its own message about damage. */
  as<Full extends T>(damaged?: (...keys: Keys) => Text): JsonAccess<Full, Keys>;
}

type Defined<D extends Declaration> = Omit<DocumentKind, 'inspect'> &
  Pick<D, 'onJoin' | 'onRestore'> &
  (D extends JsonFormat
    ? JsonAccess<ValueOf<D['schema']>, KeysOf<D['path']>>
    : { path(...keys: KeysOf<D['path']>): string });

const placeholder = /\{(\w+)\}/g;
const patterns: Readonly<Record<string, string>> = { vmid: '\\d+', word: '[\\w-]+' };

type AnyDeclaration = Declaration & (JsonFormat | { readonly schema?: undefined });

export function defineDocument<const D extends AnyDeclaration>(declaration: D): Defined<D>;
export function defineDocument(declaration: AnyDeclaration): object {
  const template = declaration.path;
  const [prefix = ''] = template.split('{');
  const source = template
    .replaceAll('.', '\\.')
    .replace(placeholder, (_all, name: string) => `(?<${name}>${patterns[name] ?? '[^/]+'})`);
  const pattern = new RegExp(`^${source}$`);
  // The result of `split` alternates between literal text and the names of the placeholders.
  const [, ...literals] = template.split(placeholder).filter((_part, index) => index % 2 === 0);
  const path = (...keys: Key[]) => literals.reduce((start, text, i) => `${start}${keys[i]}${text}`, prefix);
  const kind: DocumentKind = {
    ...declaration,
    template,
    prefix,
    match(candidate) {
      const found = pattern.exec(candidate);
      return found ? { ...found.groups } : undefined;
    },
    fill: (values) => template.replace(placeholder, (_all, name: string) => String(values[name])),
    list: (store) => store.list(prefix).filter((doc) => pattern.test(doc.path)),
  };
  return { ...kind, ...(declaration.schema ? jsonAccess(declaration, path) : { path }) };
}

function jsonAccess<T>(
  json: JsonFormat,
  path: (...keys: Key[]) => string,
  damaged?: (...keys: Key[]) => Text,
): JsonAccess<T, Key[]> {
  const inspect = (text: string) => inspectJson<T>(json.schema, text);
  const format = (value: T) => `${JSON.stringify(value, null, json.indent)}\n`;
  const parse = (text: string | undefined, ...keys: Key[]) => {
    if (text === undefined) return undefined;
    const { value, damage } = inspect(text);
    if (!damage || json.onDamage === 'reset') return value;
    throw damaged
      ? new RyokanError('state', damaged(...keys))
      : damagedError(`/etc/pve/${path(...keys)}`, damage);
  };
  return {
    path,
    inspect,
    parse,
    format,
    read: (store, ...keys) => parse(store.get(path(...keys))?.text, ...keys),
    update(store, keys, edit, options) {
      const editText = (text: string | undefined) => {
        const next = edit(parse(text, ...keys));
        return next === null ? null : format(next);
      };
      return update(store, path(...keys), editText, options);
    },
    as: (message) => jsonAccess(json, path, message),
  };
}

/** Compares the pending configuration with the running one, and formats objects as the API returns them. */
import { isDeepStrictEqual } from 'node:util';
import { dhcpRangeFields } from '@ryokan/api/schema/sdn/networks.ts';
import { keyedDigest } from '../../../config-store/digest.ts';
import type { StoreView } from '../../../config-store/hooks/transaction-hooks.ts';
import { findById, parseEach, type SdnObject } from '../model.ts';
import {
  type ObjectLists,
  type Options,
  readPendingConfig,
  readRunningConfig,
  storedOptions,
} from './documents.ts';
import { type KindName, kindNames, kinds } from './kinds.ts';

type State = 'new' | 'changed' | 'deleted';

interface Comparison {
  readonly kind: KindName;
  /** The pending version, unless it is deleted. */
  readonly object: SdnObject;
  readonly applied: SdnObject | undefined;
  readonly state: State | undefined;
}

type Filter = (object: SdnObject) => boolean;

function compare(
  kind: KindName,
  running: ObjectLists,
  pending: ObjectLists,
  isWanted: Filter = () => true,
): Comparison[] {
  const [before, after] = [running[kind] ?? [], pending[kind] ?? []];
  return [
    ...after.filter(isWanted).map((object): Comparison => {
      const applied = findById(before, object.id);
      if (!applied) return { kind, object, applied, state: 'new' };
      return { kind, object, applied, state: isDeepStrictEqual(applied, object) ? undefined : 'changed' };
    }),
    ...before
      .filter((object) => !findById(after, object.id) && isWanted(object))
      .map((object): Comparison => ({ kind, object, applied: object, state: 'deleted' })),
  ];
}

export function pendingChanges(
  store: StoreView,
  running: ObjectLists = readRunningConfig(store),
): { kind: KindName; id: string; state: State }[] {
  const pending = readPendingConfig(store);
  return kindNames
    .filter((kind) => kinds[kind].runningKey)
    .flatMap((kind) => compare(kind, running, pending))
    .flatMap(({ kind, object, state }) => (state ? [{ kind, id: object.id, state }] : []));
}

export const digestOf = (store: StoreView, kind: KindName): string =>
  keyedDigest(store, store.get(kinds[kind].path)?.text ?? '');

function shownOptions(kind: KindName, object: SdnObject | undefined): Options {
  return Object.fromEntries(
    Object.entries(object ? storedOptions(kinds[kind], object) : {})
      .filter(([key]) => !kinds[kind].fields[key]?.secret && !kinds[kind].fields[key]?.internal)
      .map(([key, value]) => [
        key,
        key === 'dhcp-range' && Array.isArray(value) ? parseEach(dhcpRangeFields, value) : value,
      ]),
  );
}

function identityOf(kind: KindName, object: SdnObject): Options {
  const { id, type } = object;
  const derived = kinds[kind].derive?.(object);
  if (kind === 'subnets') {
    const [, network, mask] = id.split('-');
    return { subnet: id, id, type, vnet: shownOptions(kind, object).vnet, network, mask, ...derived };
  }
  return derived || kind === 'prefixLists' ? { id, ...derived } : { [kinds[kind].label]: id, type };
}

function pendingRow({ kind, object, applied, state }: Comparison): Options {
  const [before, after] = [shownOptions(kind, applied), shownOptions(kind, object)];
  const changes = Object.keys({ ...before, ...after })
    .filter((key) => !isDeepStrictEqual(before[key], after[key]))
    .map((key) => [key, after[key] ?? 'deleted'] as const);
  return {
    ...before,
    ...identityOf(kind, object),
    ...(state ? { state, pending: Object.fromEntries(changes) } : {}),
  };
}

export interface View {
  readonly pending?: boolean | undefined;
  readonly running?: boolean | undefined;
}

/** Formats only the objects that pass `isWanted`, because clients request the subnets of each VNet separately. */
export function listObjects(
  store: StoreView,
  kind: KindName,
  view: View,
  isWanted: Filter = () => true,
): { object: SdnObject; row: Options }[] {
  const digest = digestOf(store, kind);
  if (view.pending)
    return compare(kind, readRunningConfig(store), readPendingConfig(store), isWanted).map((comparison) => ({
      object: comparison.object,
      row: { ...pendingRow(comparison), digest },
    }));
  const lists: ObjectLists = view.running ? readRunningConfig(store) : readPendingConfig(store);
  // Ansible fails on a subnet without this key.
  const defaults = kind === 'subnets' ? { 'dhcp-range': [] } : {};
  return (lists[kind] ?? []).filter(isWanted).map((object) => ({
    object,
    row: { ...defaults, ...shownOptions(kind, object), ...identityOf(kind, object), digest },
  }));
}

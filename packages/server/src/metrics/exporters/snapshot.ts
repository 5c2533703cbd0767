/** The data that a node sends in one round. Keys have the names of Proxmox VE, on which dashboards depend. */

/** A key has the same type in every round, because InfluxDB rejects a field whose type changes. */
export interface Values {
  readonly [key: string]: number | string | Values | undefined;
}

export interface GuestValues {
  readonly type: 'qemu' | 'lxc';
  readonly vmid: number;
  readonly name: string;
  readonly values: Values;
}

export interface StorageValues {
  readonly storage: string;
  readonly type: string;
  readonly values: Values;
}

export interface Snapshot {
  /** Seconds since the epoch. */
  readonly time: number;
  readonly node: string;
  /** Undefined on a standalone node. */
  readonly cluster: string | undefined;
  readonly values: Values;
  readonly guests: readonly GuestValues[];
  readonly storages: readonly StorageValues[];
}

export const isFiniteNumber = (value: unknown): value is number => Number.isFinite(value);

/** Returns the nested objects of `values` with their keys. */
export const groupsOf = (values: Values | undefined): [string, Values][] =>
  Object.entries(values ?? {}).filter((entry): entry is [string, Values] => typeof entry[1] === 'object');

/** Returns each number in `values`, at any depth, with the keys that lead to it. */
export function numbersOf(values: Values, parents: readonly string[] = []): [string[], number][] {
  return Object.entries(values).flatMap(([key, value]): [string[], number][] => {
    if (typeof value === 'object') return numbersOf(value, [...parents, key]);
    return isFiniteNumber(value) ? [[[...parents, key], value]] : [];
  });
}

/** A string, because the number would exceed 2^53. */
export const nanoseconds = (seconds: number): string => `${seconds}000000000`;

/** JSON files that hold the state of one node. Anything that other nodes need belongs in the config store. */
import type { TSchema } from '@ryokan/api/schema/types.ts';
import { readTextIfPresent, type WriteOptions, writeFileAtomic } from '../files.ts';
import { type DamagePolicy, damagedError, inspectJson } from './json-record.ts';

interface StateFileDeclaration<Place> extends WriteOptions {
  readonly path: (place: Place) => string;
  /** The fields that readers rely on. A step in upgrade/ must convert the older data that it rejects. */
  readonly schema: TSchema;
  readonly onDamage: DamagePolicy;
}

/** `Place` is whatever locates the file, usually the node's `DataPaths`. */
export interface StateFile<T, Place> {
  path(place: Place): string;
  /** Returns undefined if the file does not exist. Unknown fields are included. An I/O error is always thrown. */
  read(place: Place): T | undefined;
  write(place: Place, value: T): Promise<void>;
}

export function defineStateFile<T, Place>(declaration: StateFileDeclaration<Place>): StateFile<T, Place> {
  const { path, schema, onDamage, ...options } = declaration;
  return {
    path,
    read(place) {
      const text = readTextIfPresent(path(place));
      if (text === undefined) return undefined;
      const { value, damage } = inspectJson<T>(schema, text);
      if (damage && onDamage === 'refuse') throw damagedError(path(place), damage);
      return value;
    },
    write: (place, value) => writeFileAtomic(path(place), `${JSON.stringify(value)}\n`, options),
  };
}

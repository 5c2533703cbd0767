/** Maps the storages or bridges of a guest to those on the target. */
import { splitList } from '@ryokan/api/schema/formats.ts';

/** Target names by source name. The key `*` matches all other names. */
export type NameMapping = ReadonlyMap<string, string>;

/**
 * Parses a single target (`pool`), a list of pairs (`local:pool,ssd:fast`), or `1`, which keeps all names.
 */
export function parseNameMapping(text: string | undefined): NameMapping {
  if (text === undefined || text === '1') return new Map();
  return new Map(
    splitList(text).map((pair) => {
      const [from = '', to] = pair.split(':');
      return to === undefined ? ['*', from] : [from, to];
    }),
  );
}

/** Returns the name on the target, which is unchanged if the mapping does not cover it. */
export const mapName = (mapping: NameMapping, name: string): string =>
  mapping.get(name) ?? mapping.get('*') ?? name;

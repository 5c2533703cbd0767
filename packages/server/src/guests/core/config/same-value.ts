/**
 * Compares the values of a property string by what they mean. Configurations come from many hands: one writes a MAC
 * address in small letters, another spells out `firewall=0`; neither is a change that a running guest may notice.
 */
import type { TObject, TSchema } from '@ryokan/api/schema/types.ts';

type Values = Readonly<Record<string, unknown>>;

/** Formats in which letters are hexadecimal digits. */
const hexadecimal: ReadonlySet<string> = new Set(['mac-addr', 'ipv6', 'pve-ipv6-config']);

/**
 * Names of the fields in which two parsed property strings differ. `absent`: what a field means that is not there, where
 * its schema does not say so; a flag that is not there is off.
 */
export function differingFields(fields: TObject, one: Values, other: Values, absent: Values = {}): string[] {
  const meaning = (values: Values, name: string) =>
    meaningOf(fields.properties[name], values[name] ?? absent[name]);
  return [...new Set([...Object.keys(one), ...Object.keys(other)])].filter(
    (name) => meaning(one, name) !== meaning(other, name),
  );
}

function meaningOf(schema: TSchema | undefined, value: unknown): unknown {
  if (value === undefined) return schema?.default ?? (schema?.type === 'boolean' ? false : undefined);
  return typeof value === 'string' && hexadecimal.has(schema?.format) ? value.toLowerCase() : value;
}

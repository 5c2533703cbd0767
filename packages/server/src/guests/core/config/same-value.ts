/**
 * Compares property strings by meaning rather than by text. Different clients may write a MAC address in
 * lowercase or spell out a default such as `firewall=0`, and neither should count as a change to a running
 * guest.
 */
import type { TObject, TSchema } from '@ryokan/api/schema/types.ts';

type Values = Readonly<Record<string, unknown>>;

/** Formats whose letters are hexadecimal digits and therefore case-insensitive. */
const hexadecimal: ReadonlySet<string> = new Set(['mac-addr', 'ipv6', 'pve-ipv6-config']);

/**
 * Returns the names of the fields that differ between two parsed property strings. `absent` supplies the
 * value of an unset field if the schema has no default for it. An unset boolean counts as false.
 */
export function differingFields(
  fields: TObject,
  first: Values,
  other: Values,
  absent: Values = {},
): string[] {
  const meaning = (values: Values, name: string) =>
    meaningOf(fields.properties[name], values[name] ?? absent[name]);
  return [...new Set([...Object.keys(first), ...Object.keys(other)])].filter(
    (name) => meaning(first, name) !== meaning(other, name),
  );
}

function meaningOf(schema: TSchema | undefined, value: unknown): unknown {
  if (value === undefined) return schema?.default ?? (schema?.type === 'boolean' ? false : undefined);
  return typeof value === 'string' && hexadecimal.has(schema?.format) ? value.toLowerCase() : value;
}

/**
 * Parses and formats property strings, which hold several named values in one string, such as
 * `virtio,bridge=vmbr0,firewall=1`.
 *
 * A field schema supports four custom keywords:
 * - `defaultKey: true` allows the value to appear without `key=`.
 * - `exclusive: true` refuses a new value in which this field is on and another one is neither off nor 0.
 * - `alias: 'other'` makes the field an alternative name for the field `other`.
 * - `keyAlias: 'model'`, combined with `alias`, also stores the key itself. For example, `virtio=AA:…` sets
 *   the `keyAlias` field to `virtio` and the `alias` field to `AA:…`.
 */
import type { Static, TObject, TSchema } from '@sinclair/typebox';
import { Type } from '@sinclair/typebox';
import { checkField } from '../check-value.ts';
import { laterMembersOf } from '../later-members.ts';
import {
  describeErrors,
  type Fields,
  type PropertyStringResult,
  parseProperties,
} from '../property-parser.ts';

/** Creates the schema of a property string with the given fields. */
export function PropertyString<T extends TObject>(fields: T, options: Record<string, unknown> = {}) {
  return Type.Unsafe<string>({ type: 'string', propertyString: fields, ...options });
}

/** Returns the field schema of a property string, or undefined for any other schema. */
export function propertyStringFields(schema: TSchema): TObject | undefined {
  return schema.propertyString as TObject | undefined;
}

/**
 * Parses and validates `text` without throwing. Errors are keyed by field name, or by '' if they apply to the
 * whole string. Unlike the validation of API parameters, this accepts the members of later-members.ts.
 */
export function readPropertyString<T extends TObject>(fields: T, text: string): PropertyStringResult<T> {
  return parseProperties(fields, text, checkField, true);
}

/** Like `readPropertyString`, but throws an `Error` whose message lists all problems. */
export function parsePropertyString<T extends TObject>(fields: T, text: string): Static<T> {
  const result = readPropertyString(fields, text);
  if (result.errors) throw new Error(String(describeErrors(result.errors)));
  return result.value;
}

/**
 * Serializes `value` as a property string. The default key comes first, without `key=`, followed by the other
 * keys in sorted order and then by the later members. Undefined values are omitted.
 */
export function formatPropertyString<T extends TObject>(fields: T, value: Static<T>): string {
  const properties = fields.properties as Fields;
  const entries = Object.entries(value as Record<string, unknown>).filter(
    ([, fieldValue]) => fieldValue !== undefined,
  );
  const isDefault = (key: string) => properties[key]?.defaultKey === true;
  entries.sort(([a], [b]) => Number(isDefault(b)) - Number(isDefault(a)) || (a < b ? -1 : 1));
  return entries
    .map(([key, fieldValue]) => {
      const text = fieldValue === true ? '1' : fieldValue === false ? '0' : String(fieldValue);
      return isDefault(key) ? text : `${key}=${text}`;
    })
    .concat(laterMembersOf(value))
    .join(',');
}

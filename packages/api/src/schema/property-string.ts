/**
 * Parses and formats property strings, which hold several named values in one string, such as
 * `virtio,bridge=vmbr0,firewall=1`.
 *
 * A field schema supports three custom keywords:
 * - `defaultKey: true` allows the value to appear without `key=`.
 * - `alias: 'other'` makes the field an alternative name for the field `other`.
 * - `keyAlias: 'model'`, combined with `alias`, also stores the key itself. For example, `virtio=AA:…` sets
 *   the `keyAlias` field to `virtio` and the `alias` field to `AA:…`.
 */
import type { Static, TObject, TSchema } from '@sinclair/typebox';
import { Type } from '@sinclair/typebox';
import { checkValue } from '../check-value.ts';
import { type AnyText, msg, type Text } from '../text.ts';

export const missingProperty = msg('parameter.missing')`property is missing and it is not optional`;
export const unknownProperty = msg(
  'parameter.unknown',
)`property is not defined in schema and the schema does not allow additional properties`;

type Fields = Readonly<Record<string, TSchema>>;

/** Creates the schema of a property string with the given fields. */
export function PropertyString<T extends TObject>(fields: T, options: Record<string, unknown> = {}) {
  return Type.Unsafe<string>({ type: 'string', propertyString: fields, ...options });
}

/** Returns the field schema of a property string, or undefined for any other schema. */
export function propertyStringFields(schema: TSchema): TObject | undefined {
  return schema.propertyString as TObject | undefined;
}

export type PropertyStringResult<T extends TObject> =
  | { readonly value: Static<T>; readonly errors?: undefined }
  | { readonly value?: undefined; readonly errors: Readonly<Record<string, AnyText>> };

/**
 * Parses and validates `text` without throwing. Errors are keyed by field name, or by '' if they apply to the
 * whole string.
 */
export function readPropertyString<T extends TObject>(fields: T, text: string): PropertyStringResult<T> {
  const properties = fields.properties as Fields;
  const errors: Record<string, AnyText> = {};
  const raw: Record<string, string> = {};
  const set = (key: string, value: string) => {
    if (key in raw)
      errors[key] = msg('parameter.duplicateKey')`duplicate key in comma-separated list property: ${key}`;
    else raw[key] = value;
  };
  for (const part of text.split(',')) {
    if (part === '') continue;
    const equals = part.indexOf('=');
    if (equals > 0) assign(properties, part.slice(0, equals), part.slice(equals + 1), set, errors);
    else {
      const key = Object.keys(properties).find((name) => properties[name]?.defaultKey === true);
      if (!key)
        errors[''] = msg(
          'parameter.noDefaultKey',
        )`value without key, but schema does not define a default key`;
      else set(key, part);
    }
  }
  const value: Record<string, unknown> = {};
  for (const [key, rawValue] of Object.entries(raw)) {
    const checked = checkValue(properties[key] as TSchema, rawValue, { inPropertyString: true });
    if (checked.error !== undefined) errors[key] = checked.error;
    else value[key] = checked.value;
  }
  for (const key of fields.required ?? []) {
    if (!(key in raw) && !errors[key] && !properties[key]?.alias) {
      errors[key] = missingProperty;
    }
  }
  return Object.keys(errors).length > 0 ? { errors } : { value: value as Static<T> };
}

function assign(
  properties: Fields,
  key: string,
  text: string,
  set: (key: string, value: string) => void,
  errors: Record<string, AnyText>,
): void {
  const schema = properties[key];
  if (!schema) {
    errors[key] = unknownProperty;
  } else if (schema.keyAlias) {
    set(schema.keyAlias as string, key);
    set(schema.alias as string, text);
  } else set((schema.alias as string | undefined) ?? key, text);
}

/** Like `readPropertyString`, but throws an `Error` whose message lists all problems. */
export function parsePropertyString<T extends TObject>(fields: T, text: string): Static<T> {
  const result = readPropertyString(fields, text);
  if (result.errors) throw new Error(String(describeErrors(result.errors)));
  return result.value;
}

/**
 * Formats field errors as `format error` followed by one line per field. The result is meant to follow the
 * prefix `invalid format - `.
 */
export function describeErrors(errors: Readonly<Record<string, AnyText>>): Text {
  const lines = Object.entries(errors).map(([key, text]) =>
    key ? msg('parameter.field')`${key}: ${text}` : text,
  );
  const list = lines.reduce((all, line) => msg('parameter.nextLine')`${all}\n${line}`);
  return msg('parameter.formatError')`format error\n${list}\n`;
}

/**
 * Serializes `value` as a property string. The default key comes first, without `key=`, followed by the other
 * keys in sorted order. Undefined values are omitted.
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
    .join(',');
}

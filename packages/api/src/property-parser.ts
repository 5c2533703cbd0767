/**
 * The parser behind schema/property-string.ts. The field validator is passed in as an argument, because
 * parser and validator call each other: a value can be a property string, and a property string consists of
 * values.
 */
import type { Static, TObject, TSchema } from '@sinclair/typebox';
import { isLaterMember, laterMembers } from './later-members.ts';
import { type AnyText, msg, type Text } from './text.ts';

export type Checked = { readonly value: unknown; readonly error?: undefined } | { readonly error: AnyText };

export const missingProperty = msg`[parameter.missing] property is missing and it is not optional`;

export const unknownProperty = msg`[parameter.unknown] property is not defined in schema and the schema does not allow additional properties`;

export type Fields = Readonly<Record<string, TSchema>>;

export type PropertyStringResult<T extends TObject> =
  | { readonly value: Static<T>; readonly errors?: undefined }
  | { readonly value?: undefined; readonly errors: Readonly<Record<string, AnyText>> };

/**
 * Formats field errors as `format error` followed by one line per field. The result is meant to follow the
 * prefix `invalid format - `.
 */
export function describeErrors(errors: Readonly<Record<string, AnyText>>): Text {
  const lines = Object.entries(errors).map(([key, text]) =>
    key ? msg`[parameter.field] ${key}: ${text}` : text,
  );
  const list = lines.reduce((all, line) => msg`[parameter.nextLine] ${all}\n${line}`);
  return msg`[parameter.formatError] format error\n${list}\n`;
}

/** Splits `text` into fields and validates each of them with `checkField`. For `isStored`, see later-members.ts. */
export function parseProperties<T extends TObject>(
  fields: T,
  text: string,
  checkField: (schema: TSchema, text: string) => Checked,
  isStored: boolean,
): PropertyStringResult<T> {
  const properties = fields.properties as Fields;
  // An unknown key may be `__proto__`.
  const errors: Record<string, AnyText> = Object.create(null);
  const raw: Record<string, string> = {};
  const later: string[] = [];
  const set = (key: string, value: string) => {
    if (key in raw)
      errors[key] = msg`[parameter.duplicateKey] duplicate key in comma-separated list property: ${key}`;
    else raw[key] = value;
  };
  for (const part of text.split(',')) {
    if (part.trim() === '') continue;
    const equals = part.indexOf('=');
    // With `additionalProperties`, members that a later version has added are skipped.
    if (
      equals > 0 &&
      fields.additionalProperties === true &&
      !Object.hasOwn(properties, part.slice(0, equals))
    )
      continue;
    if (equals > 0 && isStored && isLaterMember(fields, part.slice(0, equals))) later.push(part);
    else if (equals > 0) assign(properties, part.slice(0, equals), part.slice(equals + 1), set, errors);
    else {
      const key = Object.keys(properties).find((name) => properties[name]?.defaultKey === true);
      if (!key)
        errors[''] =
          msg`[parameter.noDefaultKey] value without key, but schema does not define a default key`;
      else set(key, part);
    }
  }
  const value: Record<string, unknown> = later.length > 0 ? { [laterMembers]: later } : {};
  for (const [key, rawValue] of Object.entries(raw)) {
    const checked = checkField(properties[key] as TSchema, rawValue);
    if (checked.error !== undefined) errors[key] = checked.error;
    else value[key] = checked.value;
  }
  for (const key of fields.required ?? []) {
    if (!(key in raw) && !errors[key] && !properties[key]?.alias) {
      errors[key] = missingProperty;
    }
  }
  return Object.keys(errors).length > 0 ? { errors: { ...errors } } : { value: value as Static<T> };
}

function assign(
  properties: Fields,
  key: string,
  text: string,
  set: (key: string, value: string) => void,
  errors: Record<string, AnyText>,
): void {
  const schema = Object.hasOwn(properties, key) ? properties[key] : undefined;
  if (!schema) {
    errors[key] = unknownProperty;
  } else if (schema.keyAlias) {
    set(schema.keyAlias as string, key);
    set(schema.alias as string, text);
  } else set((schema.alias as string | undefined) ?? key, text);
}

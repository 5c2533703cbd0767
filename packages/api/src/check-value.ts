/**
 * Validates and converts a single value against a schema, producing the error messages that clients of the
 * public API match on. Ajv is not used here because the wire format (0/1 booleans, numbers as strings,
 * `-list` formats, property strings) and the messages are part of the API contract. Tests do use Ajv to
 * validate results.
 */

import type { TSchema } from '@sinclair/typebox';
import { type Checked, describeErrors, parseProperties } from './property-parser.ts';
import { checkFormat } from './schema/formats.ts';
import { type AnyText, msg } from './text.ts';

export interface CheckOptions {
  /** In a property string, on/yes/true and off/no/false are also accepted as booleans. */
  readonly inPropertyString?: boolean;
  /** The value comes from a config file, where a device may have members of a later version. */
  readonly isStored?: boolean;
}

export function checkValue(schema: TSchema, value: unknown, options: CheckOptions = {}): Checked {
  switch (schema.type) {
    case 'boolean':
      return checkBoolean(value, options);
    case 'integer':
    case 'number':
      return checkNumber(schema, value);
    case 'array':
      return checkArray(schema, value);
    case 'string':
      return checkString(schema, value, options);
    default:
      return { value };
  }
}

/** Validates one field of a property string. */
export const checkField = (schema: TSchema, text: string): Checked =>
  checkValue(schema, text, { inPropertyString: true });

function checkBoolean(value: unknown, options: CheckOptions): Checked {
  if (value === true || value === 1 || value === '1') return { value: true };
  if (value === false || value === 0 || value === '0') return { value: false };
  if (options.inPropertyString && typeof value === 'string') {
    if (/^(on|yes|true)$/i.test(value)) return { value: true };
    if (/^(off|no|false)$/i.test(value)) return { value: false };
  }
  return { error: msg`[parameter.notBoolean] type check ('boolean') failed - got '${showValue(value)}'` };
}

function checkNumber(schema: TSchema, value: unknown): Checked {
  const pattern = schema.type === 'integer' ? /^[+-]?\d+$/ : /^[+-]?(\d+(\.\d*)?|\.\d+)([eE][+-]?\d+)?$/;
  const text = typeof value === 'number' ? String(value) : value;
  if (typeof text !== 'string' || !pattern.test(text) || !Number.isFinite(Number(text))) {
    return {
      error: msg`[parameter.notNumber] type check ('${String(schema.type)}') failed - got '${showValue(value)}'`,
    };
  }
  const number = Number(text);
  if (schema.minimum !== undefined && number < schema.minimum) {
    return { error: msg`[parameter.minimum] value must have a minimum value of ${Number(schema.minimum)}` };
  }
  if (schema.maximum !== undefined && number > schema.maximum) {
    return { error: msg`[parameter.maximum] value must have a maximum value of ${Number(schema.maximum)}` };
  }
  return { value: number };
}

function checkArray(schema: TSchema, value: unknown): Checked {
  const items = Array.isArray(value) ? value : [value];
  const checked: unknown[] = [];
  for (const item of items) {
    const result = checkValue(schema.items as TSchema, item);
    if (result.error !== undefined) return result;
    checked.push(result.value);
  }
  return { value: checked };
}

function checkString(schema: TSchema, given: unknown, options: CheckOptions): Checked {
  const value = Array.isArray(given) && String(schema.format).endsWith('-list') ? given.join(',') : given;
  if (typeof value === 'object' || value === undefined) {
    return { error: msg`[parameter.notText] type check ('string') failed - got '${showValue(value)}'` };
  }
  const text = value === true ? '1' : value === false ? '0' : String(value);
  const error = stringError(schema, text, options);
  return error === undefined ? { value: text } : { error };
}

function stringError(schema: TSchema, text: string, { isStored = false }: CheckOptions): AnyText | undefined {
  if (schema.maxLength !== undefined && text.length > schema.maxLength) {
    return msg`[parameter.tooLong] value may only be ${Number(schema.maxLength)} characters long`;
  }
  if (schema.minLength !== undefined && text.length < schema.minLength) {
    return msg`[parameter.tooShort] value must be at least ${Number(schema.minLength)} characters long`;
  }
  if (schema.enum && !(schema.enum as unknown[]).includes(text)) {
    return msg`[parameter.notInList] value '${text}' does not have a value in the enumeration '${(schema.enum as string[]).join(', ')}'`;
  }
  if (schema.pattern !== undefined && !anchored(schema.pattern as string).test(text)) {
    return msg`[parameter.pattern] value does not match the regex pattern - expected: ${expectedValue(schema)}`;
  }
  if (schema.propertyString) {
    const { errors, value } = parseProperties(schema.propertyString, text, checkField, isStored);
    if (errors) return msg`[parameter.propertyFormat] invalid format - ${describeErrors(errors)}`;
    const set = Object.entries(value).flatMap(([key, member]) => (member ? key : []));
    const exclusive = set.find((key) => schema.propertyString.properties[key]?.exclusive);
    if (exclusive && set.length > 1)
      return msg`[parameter.exclusiveMember] ${exclusive} excludes the other options`;
  }
  if (schema.format !== undefined) {
    const problem = checkFormat(schema.format as string, text);
    if (problem !== undefined) return msg`[parameter.format] invalid format - ${problem}\n`;
  }
  return undefined;
}

/** A longer regular expression does not help a reader. */
const maxShownPatternLength = 60;

/** Describes a valid value. The rejected value is not repeated, because it may be a secret. */
function expectedValue({ description, pattern }: TSchema): string {
  const regex = String(pattern);
  if (!description) return regex;
  return regex.length > maxShownPatternLength ? description : `${description} Pattern: ${regex}`;
}

const compiled = new Map<string, RegExp>();

/** Compiles a pattern so that it must match the whole string, even if it has no anchors. */
function anchored(pattern: string): RegExp {
  let regex = compiled.get(pattern);
  if (!regex) {
    regex = new RegExp(`^(?:${pattern})$`);
    compiled.set(pattern, regex);
  }
  return regex;
}

export function showValue(value: unknown): string {
  return typeof value === 'object' ? JSON.stringify(value) : String(value);
}

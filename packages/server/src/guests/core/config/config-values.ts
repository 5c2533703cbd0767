/** Converts between the string values of a guest config and typed values, for all guest types. */

import { checkValue } from '@ryokan/api/check-value.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { laterMembersOf } from '@ryokan/api/later-members.ts';
import { propertyStringFields, readPropertyString } from '@ryokan/api/schema/property-string.ts';
import type { TSchema } from '@ryokan/api/schema/types.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { ConfigProperties } from './config-file.ts';

export interface ConfigReading<C> {
  readonly config: C;
  /** Validation errors by key. Invalid values are omitted from `config`. */
  readonly invalid: Readonly<Record<string, string>>;
  /** Keys unknown to Ryokan, such as those written by a newer version. */
  readonly unknown: readonly string[];
}

/**
 * Converts string values to the type `C` that the schemas describe. An invalid value is reported and omitted
 * so that the other values remain readable. It becomes an error when the guest is started (see
 * `requireValid`).
 */
export function readValues<C>(
  schemas: Readonly<Record<string, TSchema>>,
  properties: ConfigProperties,
): ConfigReading<C> {
  const config: Record<string, unknown> = {};
  const invalid: Record<string, string> = {};
  const unknown: string[] = [];
  for (const [key, text] of Object.entries(properties)) {
    const schema = Object.hasOwn(schemas, key) ? schemas[key] : undefined;
    if (!schema) {
      unknown.push(key);
      continue;
    }
    const checked = checkValue(schema, text, { isStored: true });
    if (checked.error !== undefined) invalid[key] = String(checked.error).trim();
    else config[key] = checked.value;
  }
  return { config: config as C, invalid, unknown };
}

/**
 * Returns the typed config, or throws RyokanError 'parameter' listing all invalid values. `guest` is a label
 * such as `VM 100`.
 */
export function requireValid<C>(reading: ConfigReading<C>, vmid: number, guest: string): C {
  const message = invalidValuesMessage(reading, guest);
  if (message === undefined) return reading.config;
  throw new RyokanError('parameter', message, { context: { vmid } });
}

/** Returns a message that lists the invalid values by key, or undefined if there are none. */
export function invalidValuesMessage(
  { invalid }: Pick<ConfigReading<unknown>, 'invalid'>,
  guest: string,
): Text | undefined {
  const problems = Object.entries(invalid).map(([key, problem]) => `${key}: ${problem}`);
  if (problems.length === 0) return undefined;
  return msg`[guest.invalidValues] the configuration of ${guest} has invalid values: ${problems.join('; ')}`;
}

/** Returns the members of a disk or network device that a later version has written, as `name=value`. */
export function laterMembersIn(schema: TSchema | undefined, text: string): readonly string[] {
  const fields = schema && propertyStringFields(schema);
  return laterMembersOf(fields && readPropertyString(fields, text).value);
}

export const ignoredMembersMessage = (key: string, members: readonly string[]): Text =>
  msg`[guest.ignoredMembers] ${key}: this version does not know '${members.join(',')}', so it has no effect`;

/** Returns a message for each device that has members of a later version. */
export function describeLaterMembers(schemas: Readonly<Record<string, TSchema>>, config: object): Text[] {
  return Object.entries(config).flatMap(([key, value]) => {
    const members = laterMembersIn(schemas[key], String(value));
    return members.length > 0 ? [ignoredMembersMessage(key, members)] : [];
  });
}

/** Implements `ConfigRules.invalidKeys`. */
export const invalidKeysIn = (
  schemas: Readonly<Record<string, TSchema>>,
  properties: ConfigProperties,
  isStrict: boolean,
): string[] =>
  Object.entries(properties).flatMap(([key, text]) => {
    const schema = Object.hasOwn(schemas, key) ? schemas[key] : undefined;
    return schema && checkValue(schema, text, { isStored: !isStrict }).error !== undefined ? [key] : [];
  });

/** Formats a typed value for the config file. */
export function configValueText(value: string | number | boolean): string {
  return value === true ? '1' : value === false ? '0' : String(value);
}

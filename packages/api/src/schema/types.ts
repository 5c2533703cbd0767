/**
 * TypeBox helpers for parameter and result schemas, using the scalar formats of the public API. `format`
 * refers to a validator in formats.ts. `Bit` is a boolean in a result, encoded as 0 or 1.
 */
import {
  type Static,
  type TObject,
  type TOptional,
  type TProperties,
  type TSchema,
  Type,
} from '@sinclair/typebox';

import type { TextsByProperty } from '../text.ts';

export type { TObject, TProperties, TSchema };
export { type Static, Type };

type StringOptions = {
  description?: string;
  default?: string;
  pattern?: string;
  maxLength?: number;
  minLength?: number;
  requires?: string;
  [extra: string]: unknown;
};

/**
 * A string with a named format. A name ending in `-list` accepts several values separated by `,`, `;` or
 * spaces.
 */
export const Format = (format: string, options: StringOptions = {}) => Type.String({ format, ...options });

/** A boolean in a result, encoded as 0 or 1. */
export const Bit = (description?: string) =>
  Type.Unsafe<0 | 1>({ type: 'integer', minimum: 0, maximum: 1, ...(description ? { description } : {}) });

/** A string that must be one of `values`. */
export const Enum = <const T extends string>(values: readonly T[], options: Record<string, unknown> = {}) =>
  Type.Unsafe<T>({ type: 'string', enum: [...values], ...options });

/** Result of a method that returns nothing. */
export const Null = () => Type.Null();

/** The `texts` property that `withTexts` (text.ts) adds to a result object. */
export const Texts = () =>
  Type.Optional(
    Type.Unsafe<TextsByProperty>({
      type: 'object',
      additionalProperties: true,
      description: 'Messages in this object with their IDs, by property, for translation.',
    }),
  );

/** A size or an amount in bytes. */
export const Bytes = (description?: string) =>
  Type.Integer({ minimum: 0, renderer: 'bytes', ...(description ? { description } : {}) });

export const Node = () => Format('pve-node', { description: 'The cluster node name.' });
export const Vmid = () =>
  Type.Integer({
    minimum: 100,
    maximum: 999_999_999,
    format: 'pve-vmid',
    description: 'The unique ID of the guest.',
  });
export const StorageId = (description = 'The storage identifier.') =>
  Format('pve-storage-id', { description });
export const Upid = () => Format('pve-upid', { description: "The task's unique ID." });
export const Digest = () =>
  Type.String({
    maxLength: 64,
    description: 'Reject the change if the current configuration has a different digest (SHA-1).',
  });
/** Index listing of an API directory. */
export const Subdirs = () => Type.Array(Type.Object({ subdir: Type.String() }));

/**
 * Returns optional properties for a series of numbered keys such as net0..net31, to be spread into an object
 * schema. Each key is tagged with `family`, so that the documentation can show the whole series as one
 * `net[n]` entry.
 */
export function family<const N extends string, const C extends number, S extends TSchema>(
  name: N,
  count: C,
  schema: S,
) {
  const fields: Record<string, TSchema> = {};
  for (let i = 0; i < count; i++) fields[`${name}${i}`] = Type.Optional({ ...schema, family: name });
  return fields as unknown as { [K in `${N}${Below<C>}`]: TOptional<S> };
}

/** The numbers 0..C-1 as a union of literal types. */
type Below<C extends number, Seen extends number[] = []> = Seen['length'] extends C
  ? Seen[number]
  : Below<C, [...Seen, Seen['length']]>;

/** Excludes control characters, line separators and the marks that reorder the surrounding text. */
export const DisplayName = (maxLength = 64) =>
  Type.String({
    maxLength,
    pattern: '[^\\x00-\\x1f\\x7f-\\x9f\\u2028-\\u202e\\u2066-\\u2069]*',
    description: 'Name to show in lists, in any language, as one line of text (extension).',
  });

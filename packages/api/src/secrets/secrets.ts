/**
 * The declaration of secret values, and their masks. A schema declares a secret with the option `secret`: `true` if
 * the whole value is secret, or the name of a `SecretForm` if a part of it may be shown.
 *
 * Logs omit every secret. A handler that returns one calls `maskSecrets` unless the caller may change it, and the
 * handler that changes it calls `withStoredSecrets`.
 */
import type { TSchema } from '@sinclair/typebox';
import { ParameterError } from '../errors.ts';
import { msg } from '../text.ts';

/** Proxmox VE shows `cipassword` like this, and Terraform recognizes it. */
export const mask = '**********';
const base64Mask = btoa(mask);

interface Form {
  /** Separates the items of a value, each of which is masked and restored by itself. */
  readonly separator?: string;
  readonly masked: (item: string) => string;
}

const maskVariable = (item: string): string => `${/^[\w.-]+%?=/.exec(item)?.[0] ?? ''}${mask}`;

/** A mask keeps the syntax of its value, so that clients can still parse it. */
const forms = {
  whole: { masked: () => mask },
  base64: { masked: () => base64Mask },
  variables: { separator: '\0', masked: maskVariable },
  header: { masked: (item) => `${/^name=[^,]*,/.exec(item)?.[0] ?? ''}value=${base64Mask}` },
  'url-password': { masked: (url) => url.replace(/(:\/\/[^:/]*):.*@/, '$1:********@') },
  'url-path': { masked: (url) => `${/^https?:\/\/[\w.:[\]-]+\/(?!.*@)/.exec(url)?.[0] ?? ''}${mask}` },
  check: {
    masked: (check) =>
      check.replace(/^(?!(?:none|tcp:\d+|https?:\d+[^?]*)$)(command:|https?:[^?]*\?)?.+/s, `$1${mask}`),
  },
  'lxc-lines': {
    separator: '\n',
    masked: (line) =>
      line
        .replace(/^(lxc\.environment\s*[:=]\s*)(.+)/i, (_, key, item) => key + maskVariable(item))
        .replace(/^(lxc\.(?:(?:init|execute)\.cmd|hook\.(?!version)[\w-]+)\s*[:=]\s*).+/i, `$1${mask}`)
        .replace(/\b(pass(?:word)?\d?|secret)=[^,\s]+/gi, `$1=${mask}`),
  },
} as const satisfies Record<string, Form>;

export type SecretForm = keyof typeof forms;
type Fields = Readonly<Record<string, TSchema | undefined>>;

export const isDeclaredSecret = (schema: TSchema | undefined): boolean => Boolean(schema?.secret);

/** An unknown form hides the whole value. */
function formOf(schema: TSchema | undefined): Form | undefined {
  if (!isDeclaredSecret(schema)) return undefined;
  return Object.hasOwn(forms, schema?.secret) ? forms[schema?.secret as SecretForm] : forms.whole;
}

function itemsOf({ separator }: Form, value: unknown): string[] {
  if (value === undefined || value === '') return [];
  if (Array.isArray(value)) return value.map(String);
  return separator === undefined ? [String(value)] : String(value).split(separator);
}

/** Returns the value without its secret parts. */
export function maskSecret(schema: TSchema | undefined, value: string): string {
  const form = formOf(schema);
  return form ? itemsOf(form, value).map(form.masked).join(form.separator) : value;
}

/** Masks the values that `fields` declares secret, except for the keys that `isShown` accepts. */
export function maskSecrets<T extends object>(
  fields: Fields,
  values: T,
  isShown: (key: string) => boolean,
): T {
  const masked = Object.entries(values).flatMap(([key, value]) => {
    if (value === undefined || !isDeclaredSecret(fields[key]) || isShown(key)) return [];
    const hide = (item: unknown) => maskSecret(fields[key], String(item));
    return [[key, Array.isArray(value) ? value.map(hide) : hide(value)]];
  });
  return masked.length === 0 ? values : { ...values, ...Object.fromEntries(masked) };
}

/** Replaces each mask in `changes` with the stored value that it hides. Throws ParameterError if there is none. */
export function withStoredSecrets<T extends object>(fields: Fields, changes: T, stored: object): T {
  const before: Readonly<Record<string, unknown>> = { ...stored };
  const restored = Object.entries(changes).flatMap(([key, value]) => {
    const form = formOf(fields[key]);
    if (!form || value === undefined) return [];
    const items = unmaskItems(key, itemsOf(form, value), itemsOf(form, before[key]), form.masked);
    return [[key, Array.isArray(value) ? items : items.join(form.separator)]];
  });
  return { ...changes, ...Object.fromEntries(restored) };
}

/** Items with the same mask are matched by their order. `parameter` names the value in the error. */
export function unmaskItems(
  parameter: string,
  sent: readonly string[],
  stored: readonly string[],
  masked: (item: string) => string,
): string[] {
  const storedMasks = stored.map(masked);
  return sent.map((item, position) => {
    const isMask = (item.includes('********') || item.endsWith(base64Mask)) && masked(item) === item;
    if (!isMask) return item;
    const count = (items: readonly string[]) => items.filter((other) => other === item).length;
    const candidates = stored.filter((_, index) => storedMasks[index] === item);
    if (new Set(candidates).size === 1) return candidates[0] ?? item;
    if (candidates.length === count(sent)) return candidates[count(sent.slice(0, position))] ?? item;
    throw new ParameterError({
      [parameter]: msg`[api.maskedSecret] the value is the mask of a secret, and matches no stored value. Enter the real value`,
    });
  });
}

const secretName =
  /(?:pass(?:word|wd|phrase)?|secret|keyring|ticket|token(?:-?value)?|credentials?|psk|cookie|(?:^|[-_])(?:keys?|t?otp|pin|env|headers?)|apikey|private)\d*$/i;
const publicName = /public[-_]keys?$|^host-key$|^signing-key$|^config-keys$/;

/** Whether the name of a text parameter suggests a secret. `./ryokan check` requires a declaration for those. */
export const looksSecret = (name: string, schema?: TSchema): boolean =>
  !['boolean', 'integer', 'number'].includes(String(schema?.type)) &&
  schema?.enum === undefined &&
  secretName.test(name) &&
  !publicName.test(name);

/** A parameter without a schema, which a method with `openParams` accepts, is judged by its name. */
export const isSecretParameter = (name: string, schema: TSchema | undefined): boolean =>
  schema ? isDeclaredSecret(schema) : looksSecret(name);

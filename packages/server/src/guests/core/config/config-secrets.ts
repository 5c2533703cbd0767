/** Applies the declarations of secret options (see `@ryokan/api/secrets/secrets.ts`) to the text of a guest config. */
import { lxcStoredFields } from '@ryokan/api/schema/lxc-config.ts';
import { qemuStoredFields } from '@ryokan/api/schema/qemu-config.ts';
import type { TSchema } from '@ryokan/api/schema/types.ts';
import { isDeclaredSecret, maskSecret } from '@ryokan/api/secrets/secrets.ts';

/** The secret options of both guest types. No key is secret for one type and plain for the other. */
export const secretGuestFields: Readonly<Record<string, TSchema>> = Object.fromEntries(
  Object.entries({ ...lxcStoredFields, ...qemuStoredFields }).filter(([, schema]) =>
    isDeclaredSecret(schema),
  ),
);

/** Masks the secret in a line of a guest config, also in a damaged line that lacks its colon, and in an archive's comment. */
export function maskConfigLine(line: string, isShown: (key: string) => boolean = () => false): string {
  const [, start = '', name = '', value = ''] =
    /^(\s*(?:#qmdump#)?([\w.-]+)\s*[:=]?\s*)(.*)$/s.exec(line) ?? [];
  const lower = name.toLowerCase();
  const key = lower === 'lxc.environment.runtime' ? 'env' : lower.startsWith('lxc.') ? 'lxc' : lower;
  const schema = secretGuestFields[key];
  if (!isDeclaredSecret(schema) || isShown(key)) return line;
  return key === 'lxc' ? maskSecret(schema, line) : start + maskSecret(schema, value);
}

const secretLine = new RegExp(`^\\s*(?:#qmdump#)?(?:${Object.keys(secretGuestFields).join('|')})`, 'im');

/** Returns false only if `maskConfigLine` hides nothing in the text. */
export const mayHaveSecrets = (text: string): boolean => secretLine.test(text);

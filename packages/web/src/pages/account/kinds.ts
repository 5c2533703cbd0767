/** Translation keys for the second-factor types. */
import type { PlainKey, Translate } from '../../i18n/index.ts';

export const kindKeys = {
  webauthn: 'account.kind.webauthn',
  totp: 'account.kind.totp',
  recovery: 'word.recoveryKey',
} as const satisfies Readonly<Record<string, PlainKey>>;

export type Kind = keyof typeof kindKeys;

/**
 * Returns the translated name of a factor type. Types that the UI does not support are shown by their API
 * name.
 */
export function kindText(t: Translate, type: string): string {
  return Object.hasOwn(kindKeys, type) ? t(kindKeys[type as Kind]) : type;
}

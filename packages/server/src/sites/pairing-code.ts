/** The code that an administrator carries from the main site to the second site. */
import { ParameterError } from '@ryokan/api/errors.ts';
import { addressPattern, Word } from '@ryokan/api/methods/sites/values.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { msg } from '@ryokan/api/text.ts';
import { conform } from '../storage/datastore/site/conform.ts';

export interface PairingCode {
  /** Cluster ID of the main site. */
  readonly id: string;
  readonly addresses: readonly string[];
  /** Fingerprint of the certificate authority of the inviting node, as `AA:BB:…`. */
  readonly authority: string;
  /** Valid only for the request that pairs. */
  readonly token: string;
}

const prefix = 'site1-';
const Fields = Type.Object({
  id: Word(),
  at: Type.Array(Type.String({ pattern: addressPattern }), { maxItems: 8 }),
  ca: Type.String({ pattern: '[\\w-]{43}' }),
  key: Type.String({ pattern: '[\\w-]{1,32}:[\\w-]{1,64}' }),
});

export function encodePairingCode({ id, addresses, authority, token }: PairingCode): string {
  const ca = Buffer.from(authority.replaceAll(':', ''), 'hex').toString('base64url');
  return prefix + Buffer.from(JSON.stringify({ id, at: addresses, ca, key: token })).toString('base64url');
}

/** Ignores white space, because terminals and mail programs wrap long lines. */
export function decodePairingCode(text: string): PairingCode {
  try {
    const json = Buffer.from(text.replace(/\s/g, '').slice(prefix.length), 'base64url').toString('utf8');
    const { id, at, ca, key } = conform(Fields, JSON.parse(json));
    if (at.length === 0) throw new Error('no address');
    const authority = Buffer.from(ca, 'base64url')
      .toString('hex')
      .toUpperCase()
      .replace(/..(?!$)/g, '$&:');
    return { id, addresses: at, authority, token: key };
  } catch {
    throw new ParameterError({
      'pairing-code': msg`[site.badCode] this is not a complete pairing code. Copy all of it from the main site`,
    });
  }
}

/**
 * Converts the public keys of security keys between two formats. Authenticators provide them as COSE (RFC
 * 9052, and RFC 8230 for RSA). `priv/tfa.cfg` uses the Proxmox VE format, which stores bytes as base64url
 * since version 9 and as arrays of numbers before that:
 *
 *     { "type_": "ES256",  "key": { "EC_EC2": { "curve": "SECP256R1", "x": "…", "y": "…" } } }
 *     { "type_": "EDDSA",  "key": { "EC_OKP": { "curve": "ED25519", "x": "…" } } }
 *     { "type_": "RS256",  "key": { "RSA":    { "n": "…", "e": [1, 0, 1] } } }
 *
 * Other key types are stored as `{ "cose": "<base64url>" }`.
 */
import { isoCBOR } from '@simplewebauthn/server/helpers';
import { storedBytes } from './tfa-config.ts';

type Bytes = Uint8Array<ArrayBuffer>;
type CoseMap = Map<number, number | Bytes>;
type Fields = Readonly<Record<string, unknown>>;

const algorithms: Readonly<Record<string, number>> = {
  ES256: -7,
  EDDSA: -8,
  ES384: -35,
  ES512: -36,
  PS256: -37,
  PS384: -38,
  PS512: -39,
  RS256: -257,
  RS384: -258,
  RS512: -259,
};
const curves: Readonly<Record<string, number>> = {
  SECP256R1: 1,
  SECP384R1: 2,
  SECP521R1: 3,
  ED25519: 6,
  ED448: 7,
};

/** COSE labels for the key type and algorithm. `kinds` lists the field labels of each key type. */
const label = { kty: 1, alg: 3 } as const;
const kinds: Readonly<
  Record<string, { readonly kty: number; readonly fields: Readonly<Record<string, number>> }>
> = {
  EC_OKP: { kty: 1, fields: { curve: -1, x: -2 } },
  EC_EC2: { kty: 2, fields: { curve: -1, x: -2, y: -3 } },
  RSA: { kty: 3, fields: { n: -1, e: -2 } },
};

const nameOf = (names: Readonly<Record<string, number>>, value: unknown): string | undefined =>
  Object.keys(names).find((name) => names[name] === value);

export function storedKey(cose: Uint8Array): unknown {
  const map = isoCBOR.decodeFirst<Map<number, unknown>>(Uint8Array.from(cose));
  const type = nameOf(algorithms, map.get(label.alg));
  const kind = Object.entries(kinds).find(([, { kty }]) => kty === map.get(label.kty));
  const fields =
    kind && Object.entries(kind[1].fields).map(([name, at]) => [name, storedField(name, map.get(at))]);
  if (type === undefined || !fields || fields.some(([, value]) => value === undefined))
    return { cose: Buffer.from(cose).toString('base64url') };
  return { type_: type, key: { [kind[0]]: Object.fromEntries(fields) } };
}

function storedField(name: string, value: unknown): unknown {
  if (name === 'curve') return nameOf(curves, value);
  if (!(value instanceof Uint8Array)) return undefined;
  return name === 'e' ? [...value] : Buffer.from(value).toString('base64url');
}

/** Converts a stored key to COSE. Throws if its format is unknown. */
export function coseKey(stored: unknown): Bytes {
  const { cose, type_: type, key } = (stored ?? {}) as { cose?: unknown; type_?: unknown; key?: Fields };
  if (typeof cose === 'string') return Uint8Array.from(Buffer.from(cose, 'base64url'));
  const [name = '', values] = Object.entries(key ?? {})[0] ?? [];
  const kind = Object.hasOwn(kinds, name) ? kinds[name] : undefined;
  const algorithm = algorithms[String(type)];
  if (!kind || algorithm === undefined) throw unknownShape();
  const map: CoseMap = new Map([
    [label.kty, kind.kty],
    [label.alg, algorithm],
  ]);
  for (const [field, at] of Object.entries(kind.fields)) {
    const value = (values as Fields)[field];
    const known = field === 'curve' ? curves[String(value)] : storedBytes(value);
    if (known === undefined) throw unknownShape();
    map.set(at, known);
  }
  return isoCBOR.encode(map);
}

const unknownShape = () => new Error('the stored security key has an unknown shape');

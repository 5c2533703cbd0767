/** Tests security keys registered in Proxmox VE, using responses signed like those of real authenticators. */
import { createHash, generateKeyPairSync, type KeyObject, randomBytes, sign } from 'node:crypto';
import { isoCBOR } from '@simplewebauthn/server/helpers';
import { describe, expect, it } from 'vitest';
import { coseKey, storedKey } from './cose-key.ts';
import type { UserFactors } from './tfa-config.ts';
import { verifyWebauthnAssertion } from './webauthn.ts';

const origin = 'https://pve.example:8006';
const party = { name: 'pve', id: 'pve.example', isOrigin: (candidate: string) => candidate === origin };

/** Builds the response that a browser sends after the key has signed the challenge. */
function signedResponse(id: string, privateKey: KeyObject, challenge: string, hash: string | null): string {
  const clientData = Buffer.from(JSON.stringify({ type: 'webauthn.get', challenge, origin }));
  const sha256 = (data: string | Buffer) => createHash('sha256').update(data).digest();
  const authenticatorData = Buffer.concat([sha256(party.id), Buffer.from([1, 0, 0, 0, 9])]);
  const signature = sign(hash, Buffer.concat([authenticatorData, sha256(clientData)]), privateKey);
  const text = (bytes: Buffer) => bytes.toString('base64url');
  const response = {
    clientDataJSON: text(clientData),
    authenticatorData: text(authenticatorData),
    signature: text(signature),
  };
  return JSON.stringify({ id, response });
}

const base64url = (bytes: readonly number[]) => Buffer.from(bytes).toString('base64url');
const numbers = (text = '') => [...Buffer.from(text, 'base64url')];
const id = randomBytes(64).toString('base64url');

const p256 = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const p384 = generateKeyPairSync('ec', { namedCurve: 'P-384' });
const ed25519 = generateKeyPairSync('ed25519');
const rsa = generateKeyPairSync('rsa', { modulusLength: 2048 });
const jwk = (key: KeyObject) => key.export({ format: 'jwk' });
const { x, y } = jwk(p256.publicKey);

const keys: readonly (readonly [string, unknown, KeyObject, string | null])[] = [
  [
    'of version 9',
    { type_: 'ES256', key: { EC_EC2: { curve: 'SECP256R1', x, y } } },
    p256.privateKey,
    'sha256',
  ],
  [
    'of version 7 and 8',
    { type_: 'ES256', key: { EC_EC2: { curve: 'SECP256R1', x: numbers(x), y: numbers(y) } } },
    p256.privateKey,
    'sha256',
  ],
  [
    'on P-384',
    {
      type_: 'ES384',
      key: { EC_EC2: { curve: 'SECP384R1', x: jwk(p384.publicKey).x, y: jwk(p384.publicKey).y } },
    },
    p384.privateKey,
    'sha384',
  ],
  [
    'on Ed25519',
    { type_: 'EDDSA', key: { EC_OKP: { curve: 'ED25519', x: jwk(ed25519.publicKey).x } } },
    ed25519.privateKey,
    null,
  ],
  [
    'with RSA',
    { type_: 'RS256', key: { RSA: { n: jwk(rsa.publicKey).n, e: [1, 0, 1] } } },
    rsa.privateKey,
    'sha256',
  ],
];

describe('security keys registered in Proxmox VE', () => {
  it.each(keys)('accepts a key %s', async (_, cred, privateKey, hash) => {
    const challenge = randomBytes(32).toString('base64url');
    const factors: UserFactors = {
      webauthn: [{ id: 'f', description: 'mine', created: 1, entry: { cred_id: id, cred, counter: 3 } }],
    };
    const found = await verifyWebauthnAssertion(
      party,
      factors,
      challenge,
      signedResponse(id, privateKey, challenge, hash),
    );
    expect(found).toMatchObject({ key: { id: 'f' }, counter: 9 });
    const wrongKey = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;
    expect(
      await verifyWebauthnAssertion(
        party,
        factors,
        challenge,
        signedResponse(id, wrongKey, challenge, 'sha256'),
      ),
    ).toBeUndefined();
  });

  it('finds a key whose ID is stored as a number array or padded base64', async () => {
    const [, cred, privateKey] = keys[0] ?? [];
    const challenge = randomBytes(32).toString('base64url');
    for (const written of [numbers(id), Buffer.from(numbers(id)).toString('base64')]) {
      const entry = { cred_id: written, cred, counter: 0 };
      const factors: UserFactors = { webauthn: [{ id: 'f', description: '', created: 1, entry }] };
      const text = signedResponse(id, privateKey as KeyObject, challenge, 'sha256');
      expect(await verifyWebauthnAssertion(party, factors, challenge, text)).toMatchObject({ counter: 9 });
    }
  });
});

it.each(keys.filter(([name]) => !name.includes('7')))(
  'round-trips a stored key %s through COSE',
  (_, cred) => {
    expect(storedKey(coseKey(cred))).toEqual(cred);
  },
);

it('stores a key of an unknown type as raw COSE', () => {
  const cose = isoCBOR.encode(
    new Map<number, number | Uint8Array<ArrayBuffer>>([
      [1, 9],
      [3, -999],
    ]),
  );
  expect(storedKey(cose)).toEqual({ cose: base64url([...cose]) });
  expect(coseKey(storedKey(cose))).toEqual(cose);
});

/**
 * Encrypts files with a public key so that only the recovery key can decrypt them (X25519, HKDF-SHA-256,
 * AES-256-GCM). The file layout is:
 * - magic string "RYOKAN1" and a newline (8 bytes)
 * - ephemeral public key (32 bytes)
 * - initialization vector (12 bytes), which identifies the recovery key. It was random in earlier versions
 * - encrypted content
 * - authentication tag (16 bytes)
 */
import {
  createCipheriv,
  createDecipheriv,
  createHash,
  createPrivateKey,
  createPublicKey,
  diffieHellman,
  generateKeyPairSync,
  hkdfSync,
  type KeyObject,
  randomBytes,
} from 'node:crypto';
import { createReadStream, createWriteStream } from 'node:fs';
import { open, stat } from 'node:fs/promises';
import { Transform } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';

const magic = Buffer.from('RYOKAN1\n');
const [keySize, ivSize, tagSize] = [32, 12, 16];
const headSize = magic.length + keySize + ivSize;

/** DER prefixes that turn a raw 32-byte key into the encodings that Node.js accepts (RFC 8410). */
const privatePrefix = Buffer.from('302e020100300506032b656e04220420', 'hex');
const publicPrefix = Buffer.from('302a300506032b656e032100', 'hex');
const base32Alphabet = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567';

export interface RecoveryKey {
  /** Human-readable form of the secret key: 52 letters and digits in groups of four. */
  readonly text: string;
  /** Hex-encoded public key. It is not secret. */
  readonly publicKey: string;
}

export function newRecoveryKey(): RecoveryKey {
  const secret = randomBytes(keySize);
  return { text: encodeSecret(secret), publicKey: publicOf(privateKey(secret)).toString('hex') };
}

/** Derives the public key from a recovery key. Throws 'parameter' if the text is not a valid key. */
export function publicKeyOf(text: string): string {
  return publicOf(privateKey(decodeSecret(text))).toString('hex');
}

/** Returns an ID that is equal for the contents of all files that were sealed for the same recovery key. */
export const recoveryKeyIdOf = (sealed: Buffer): string =>
  createHash('sha256')
    .update(sealed.subarray(headSize - ivSize, headSize))
    .digest('hex')
    .slice(0, 8);

const ivFor = (publicKey: string): Buffer =>
  createHash('sha256').update(publicKey).digest().subarray(0, ivSize);

/** Returns the `recoveryKeyIdOf` of the files that this recovery key opens. */
export const idOfRecoveryKey = (text: string): string =>
  recoveryKeyIdOf(Buffer.concat([Buffer.alloc(headSize - ivSize), ivFor(publicKeyOf(text))]));

export async function sealFile(source: string, target: string, publicKey: string): Promise<void> {
  const ephemeralKeys = generateKeyPairSync('x25519');
  const ephemeralPublicKey = rawOf(ephemeralKeys.publicKey);
  // The same IV is safe for many files, because each file has its own content key.
  const iv = ivFor(publicKey);
  const shared = diffieHellman({
    privateKey: ephemeralKeys.privateKey,
    publicKey: publicKeyObject(Buffer.from(publicKey, 'hex')),
  });
  const cipher = createCipheriv('aes-256-gcm', contentKey(shared, ephemeralPublicKey), iv);
  const frame = new Transform({
    transform: (bytes, _encoding, done) => done(null, bytes),
    flush: (done) => done(null, cipher.getAuthTag()),
  });
  const output = createWriteStream(target, { flags: 'wx', mode: 0o600, flush: true });
  output.write(Buffer.concat([magic, ephemeralPublicKey, iv]));
  await pipeline(createReadStream(source), cipher, frame, output);
}

/**
 * Decrypts a sealed file. Rejects if the key is wrong or the file is corrupt, in which case `target` must not
 * be used.
 */
export async function unsealFile(source: string, target: string, key: string): Promise<void> {
  const { size } = await stat(source);
  const file = await open(source, 'r');
  const [head, tag] = [Buffer.alloc(headSize), Buffer.alloc(tagSize)];
  try {
    await file.read(head, 0, headSize, 0);
    await file.read(tag, 0, tagSize, size - tagSize);
  } finally {
    await file.close();
  }
  if (size < headSize + tagSize || !head.subarray(0, magic.length).equals(magic))
    throw new RyokanError('parameter', msg`[recovery.notSealed] '${source}' is no copy of a node`);
  const ephemeralPublicKey = head.subarray(magic.length, magic.length + keySize);
  const shared = diffieHellman({
    privateKey: privateKey(decodeSecret(key)),
    publicKey: publicKeyObject(ephemeralPublicKey),
  });
  const decipher = createDecipheriv(
    'aes-256-gcm',
    contentKey(shared, ephemeralPublicKey),
    head.subarray(-ivSize),
  );
  decipher.setAuthTag(tag);
  const content = createReadStream(source, { start: headSize, end: size - tagSize - 1 });
  await pipeline(content, decipher, createWriteStream(target, { flags: 'wx', mode: 0o600 })).catch(
    (cause: unknown) => {
      throw new RyokanError(
        'parameter',
        msg`[recovery.wrongKey] '${source}' cannot be decrypted: the node recovery key is another one, or the file is damaged`,
        { cause },
      );
    },
  );
}

const contentKey = (shared: Buffer, salt: Buffer): Buffer =>
  Buffer.from(hkdfSync('sha256', shared, salt, 'ryokan node copy', 32));

const privateKey = (secret: Buffer): KeyObject =>
  createPrivateKey({ key: Buffer.concat([privatePrefix, secret]), format: 'der', type: 'pkcs8' });

const publicKeyObject = (raw: Buffer): KeyObject =>
  createPublicKey({ key: Buffer.concat([publicPrefix, raw]), format: 'der', type: 'spki' });

const rawOf = (key: KeyObject): Buffer =>
  key.export({ format: 'der', type: 'spki' }).subarray(publicPrefix.length);

const publicOf = (key: KeyObject): Buffer => rawOf(createPublicKey(key));

function encodeSecret(secret: Buffer): string {
  let [text, bits, value] = ['', 0, 0];
  for (const byte of [...secret, 0]) {
    value = (value << 8) | byte;
    bits += 8;
    for (; bits >= 5; bits -= 5) text += base32Alphabet[(value >> (bits - 5)) & 31];
    value &= (1 << bits) - 1;
  }
  return text.slice(0, 52).replaceAll(/(.{4})(?=.)/g, '$1-');
}

function decodeSecret(text: string): Buffer {
  const plain = text.toUpperCase().replaceAll(/[\s-]/g, '');
  const values = [...plain].map((letter) => base32Alphabet.indexOf(letter));
  if (plain.length !== 52 || values.includes(-1))
    throw new RyokanError(
      'parameter',
      msg`[recovery.noKey] this is not a node recovery key, which has 52 letters and digits`,
    );
  const secret = Buffer.alloc(keySize);
  let [place, bits, value] = [0, 0, 0];
  for (const digit of values) {
    value = (value << 5) | digit;
    bits += 5;
    if (bits < 8) continue;
    bits -= 8;
    if (place < keySize) secret[place++] = value >> bits;
    value &= (1 << bits) - 1;
  }
  return secret;
}

/**
 * Encodes and decodes datastore blobs. A blob holds a chunk, config or manifest, prefixed with a magic number
 * and a CRC-32. The format is defined in pbs-datastore/src/data_blob.rs of Proxmox Backup Server.
 */
import { createDecipheriv, randomBytes, webcrypto } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { compress, decompress } from '../../host/native/zstd.ts';
import { withPooledBuffer } from '../../util/buffer-pool.ts';
import { DamageError } from './damage.ts';
import type { DataKey } from './data-key.ts';

const magics = {
  plain: Buffer.from('42ab3807be8370a1', 'hex'),
  packed: Buffer.from('31b958426fb6a37f', 'hex'),
  sealed: Buffer.from('7b6785be222d4cf0', 'hex'),
  packedAndSealed: Buffer.from('e6591bbf0bbfd80b', 'hex'),
};
type Kind = keyof typeof magics;
const kinds = Object.keys(magics) as Kind[];

/** Size of the magic number plus the checksum, in bytes. */
const headerSize = 12;
export const minBlobBytes = headerSize;
const ivSize = 16;
const tagSize = 16;

/**
 * Encodes data as a blob. The data is compressed unless that would make it larger, then encrypted if a key is
 * given.
 */
export const encodeBlob = (data: Buffer, key?: DataKey): Promise<Buffer> =>
  withPooledBuffer(async (memory) => Buffer.concat(await blobParts(data, memory, key)));

/**
 * Like `encodeBlob`, but returns the parts separately so that the caller can write them without a copy. The
 * compressed data may point into `memory`.
 */
export async function blobParts(data: Buffer, memory: Buffer, key?: DataKey): Promise<readonly Buffer[]> {
  const packed = await compress(data, memory);
  const isCompressed = packed !== undefined;
  const content = packed ?? data;
  if (!key) return blobOf(isCompressed ? 'packed' : 'plain', content);
  const iv = randomBytes(ivSize);
  // Web Crypto encrypts off the main thread and returns the ciphertext followed by the tag.
  const sealed = Buffer.from(
    await webcrypto.subtle.encrypt({ name: 'AES-GCM', iv }, await importKey(key), content),
  );
  const end = sealed.length - tagSize;
  return blobOf(
    isCompressed ? 'packedAndSealed' : 'sealed',
    sealed.subarray(0, end),
    iv,
    sealed.subarray(end),
  );
}

function blobOf(kind: Kind, content: Buffer, ...extra: readonly Buffer[]): readonly Buffer[] {
  const checksum = Buffer.alloc(4);
  checksum.writeUInt32LE(crc32(content));
  return [Buffer.concat([magics[kind], checksum, ...extra]), content];
}

const imported = new WeakMap<DataKey, Promise<webcrypto.CryptoKey>>();

function importKey(key: DataKey): Promise<webcrypto.CryptoKey> {
  const known =
    imported.get(key) ?? webcrypto.subtle.importKey('raw', key.bytes, 'AES-GCM', false, ['encrypt']);
  imported.set(key, known);
  return known;
}

const kindOf = (blob: Buffer): Kind | undefined =>
  kinds.find((kind) => magics[kind].equals(blob.subarray(0, 8)));

export const isEncryptedBlob = (blob: Buffer): boolean => /sealed/i.test(kindOf(blob) ?? '');

/**
 * Decodes a blob. Rejects with 'failed' if the blob is corrupt, and with 'unsupported' if it is encrypted and
 * the key is missing or wrong. The content is written to `memory` if it fits. The result can point into
 * `blob` only if `memory` is omitted.
 */
export async function decodeBlob(blob: Buffer, key?: DataKey, memory?: Buffer): Promise<Buffer> {
  const kind = kindOf(blob);
  if (kind === undefined || blob.length < headerSize) throw corruptBlobError();
  const sealed = isEncryptedBlob(blob);
  const begin = sealed ? headerSize + ivSize + tagSize : headerSize;
  if (blob.length < begin || crc32(blob.subarray(begin)) !== blob.readUInt32LE(8)) throw corruptBlobError();
  const content = sealed ? decryptBlob(blob, key) : blob.subarray(begin);
  if (kind === 'plain' || kind === 'sealed') return memory ? copyInto(content, memory) : content;
  // The checksum matched, so a failure here (out of memory, for example) does not prove that the stored blob is corrupt.
  return decompress(content, memory).catch((cause: unknown) =>
    Promise.reject(new RyokanError('failed', damagedText, { cause })),
  );
}

const copyInto = (content: Buffer, memory: Buffer): Buffer =>
  memory.length < content.length ? Buffer.from(content) : memory.subarray(0, content.copy(memory));

function decryptBlob(blob: Buffer, key: DataKey | undefined): Buffer {
  if (!key) throw missingKeyError();
  const [iv, tag, content] = [
    blob.subarray(headerSize, headerSize + ivSize),
    blob.subarray(headerSize + ivSize, headerSize + ivSize + tagSize),
    blob.subarray(headerSize + ivSize + tagSize),
  ];
  const cipher = createDecipheriv('aes-256-gcm', key.bytes, iv).setAuthTag(tag);
  const data = cipher.update(content);
  try {
    cipher.final();
  } catch (cause) {
    // The CRC was valid, so the key must be wrong.
    throw missingKeyError(cause);
  }
  return data;
}

export const missingKeyError = (cause?: unknown) =>
  new RyokanError(
    'unsupported',
    msg(
      'backup.encrypted',
    )`The backup is encrypted with a key that the storage does not have. Set it with 'pvesm set STORAGE --encryption-key', then try again`,
    { cause },
  );

const damagedText = msg('backup.blobDamaged')`A part of the backup is damaged. Restore another backup`;
const corruptBlobError = () => new DamageError(damagedText);

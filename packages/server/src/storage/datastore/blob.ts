/**
 * Encodes and decodes datastore blobs. A blob holds a chunk, config or manifest, prefixed with a magic number
 * and a CRC-32. The format is defined in pbs-datastore/src/data_blob.rs of Proxmox Backup Server.
 */
import { randomBytes } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { decrypt, encrypt, tagSize } from '../../host/native/aes-gcm.ts';
import { withPooledBuffer } from '../../host/native/buffer-pool.ts';
import { crc32OnThread } from '../../host/native/crc32.ts';
import { compress, decompress } from '../../host/native/zstd.ts';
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
  const [iv, tag] = [randomBytes(ivSize), Buffer.alloc(tagSize)];
  const sealed = packed ?? bufferOf(data.length, memory);
  await encrypt(content, sealed, { key: key.bytes, iv, tag });
  return blobOf(isCompressed ? 'packedAndSealed' : 'sealed', sealed, iv, tag);
}

async function blobOf(kind: Kind, content: Buffer, ...extra: readonly Buffer[]): Promise<readonly Buffer[]> {
  const checksum = Buffer.alloc(4);
  checksum.writeUInt32LE(await crc32OnThread(content));
  return [Buffer.concat([magics[kind], checksum, ...extra]), content];
}

/** Returns a buffer of exactly `length` bytes, in `memory` if it fits. */
const bufferOf = (length: number, memory: Buffer | undefined): Buffer =>
  memory && memory.length >= length ? memory.subarray(0, length) : Buffer.allocUnsafe(length);

const kindOf = (blob: Buffer): Kind | undefined =>
  kinds.find((kind) => magics[kind].equals(blob.subarray(0, 8)));

export const isEncryptedBlob = (blob: Buffer): boolean => /sealed/i.test(kindOf(blob) ?? '');

const contentStart = (blob: Buffer): number => headerSize + (isEncryptedBlob(blob) ? ivSize + tagSize : 0);

/** Checks the header and the CRC, which needs no key. */
export const isIntactBlob = async (blob: Buffer): Promise<boolean> =>
  kindOf(blob) !== undefined &&
  blob.length >= contentStart(blob) &&
  (await crc32OnThread(blob.subarray(contentStart(blob)))) === blob.readUInt32LE(8);

/**
 * Decodes a blob. Rejects with 'failed' if the blob is corrupt, and with 'unsupported' if it is encrypted and
 * the key is missing or wrong. The content is written to `memory` if it fits. The result can point into
 * `blob` only if `memory` is omitted.
 */
export async function decodeBlob(blob: Buffer, key?: DataKey, memory?: Buffer): Promise<Buffer> {
  if (!(await isIntactBlob(blob))) throw corruptBlobError();
  const [kind, content] = [kindOf(blob), blob.subarray(contentStart(blob))];
  if (kind === 'plain') return memory ? copyInto(content, memory) : content;
  if (kind === 'sealed') return decryptBlob(blob, key, memory);
  if (kind === 'packed') return unpack(content, memory);
  return withPooledBuffer(async (scratch) => unpack(await decryptBlob(blob, key, scratch), memory));
}

/** The checksum has matched, so a failure here (out of memory, for example) does not prove that the blob is corrupt. */
const unpack = (content: Buffer, memory: Buffer | undefined): Promise<Buffer> =>
  decompress(content, memory).catch((cause: unknown) =>
    Promise.reject(new RyokanError('failed', damagedText, { cause })),
  );

function copyInto(content: Buffer, memory: Buffer): Buffer {
  const target = bufferOf(content.length, memory);
  content.copy(target);
  return target;
}

async function decryptBlob(
  blob: Buffer,
  key: DataKey | undefined,
  memory: Buffer | undefined,
): Promise<Buffer> {
  if (!key) throw missingKeyError();
  const [iv, tag, content] = [
    blob.subarray(headerSize, headerSize + ivSize),
    blob.subarray(headerSize + ivSize, headerSize + ivSize + tagSize),
    blob.subarray(headerSize + ivSize + tagSize),
  ];
  const data = bufferOf(content.length, memory);
  // The CRC was valid, so the key must be wrong.
  if (!(await decrypt(content, data, { key: key.bytes, iv, tag }))) throw missingKeyError();
  return data;
}

export const missingKeyError = (cause?: unknown) =>
  new RyokanError(
    'unsupported',
    msg`[backup.encrypted] the backup is encrypted with a key that the storage does not have. Set it with 'pvesm set STORAGE --encryption-key', then try again`,
    { cause },
  );

const damagedText = msg`[backup.blobDamaged] a part of the backup is damaged. Restore another backup`;
const corruptBlobError = () => new DamageError(damagedText);

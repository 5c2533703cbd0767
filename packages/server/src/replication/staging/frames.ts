/**
 * A segment is a sequence of frames, each holding whole parts of an increment. A frame has a big-endian length (4 bytes), an
 * AES-GCM tag (16) and the encrypted parts. The tag tells a frame from a torn write, and from the old content of a thick
 * volume. The encryption keeps the plain data of encrypted disks off their storage.
 */
import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto';
import type { NbdClient } from '../../storage/images/nbd/client.ts';
import { maxRecordBytes } from '../../transfer/increment/format.ts';

const algorithm = 'aes-256-gcm';
const lengthBytes = 4;
const headerBytes = lengthBytes + 16;
/** Frames share no sector, so that a torn write cannot damage an earlier frame. */
const sectorBytes = 4096;

export const maxPayloadBytes = maxRecordBytes + sectorBytes - headerBytes;

export const frameBytes = (payloadBytes: number): number =>
  Math.ceil((headerBytes + payloadBytes) / sectorBytes) * sectorBytes;

/** Each segment needs a key of its own, because the offset of a frame is its nonce. */
export const newFrameKey = (): string => randomBytes(32).toString('hex');

function nonceAt(offset: number): Buffer {
  const nonce = Buffer.alloc(12);
  nonce.writeBigUInt64BE(BigInt(offset));
  return nonce;
}

export function encodeFrame(key: string, offset: number, payload: Buffer): Buffer {
  const cipher = createCipheriv(algorithm, Buffer.from(key, 'hex'), nonceAt(offset));
  const encrypted = [cipher.update(payload), cipher.final()];
  const length = Buffer.alloc(lengthBytes);
  length.writeUInt32BE(payload.length);
  return Buffer.concat([length, cipher.getAuthTag(), ...encrypted], frameBytes(payload.length));
}

/** Returns the payload, or undefined if there is no valid frame at `offset`. */
export async function readFrame(
  disk: Pick<NbdClient, 'size' | 'read'>,
  key: string,
  offset: number,
): Promise<Buffer | undefined> {
  if (offset + sectorBytes > disk.size) return undefined;
  const header = Buffer.alloc(headerBytes);
  await disk.read(offset, header);
  const length = header.readUInt32BE();
  if (length === 0 || length > maxPayloadBytes || offset + frameBytes(length) > disk.size) return undefined;
  const encrypted = Buffer.allocUnsafe(length);
  await disk.read(offset + headerBytes, encrypted);
  const decipher = createDecipheriv(algorithm, Buffer.from(key, 'hex'), nonceAt(offset));
  const payload = decipher.setAuthTag(header.subarray(lengthBytes)).update(encrypted);
  try {
    decipher.final();
    return payload;
  } catch {
    return undefined;
  }
}

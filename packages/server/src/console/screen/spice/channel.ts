/** The handshake and message framing of one SPICE connection. See spice.proto in spice-common. */

import { constants, generateKeyPairSync, privateDecrypt, timingSafeEqual } from 'node:crypto';
import type { Duplex } from 'node:stream';
import { backoffMs } from '@ryokan/api/util/backoff.ts';
import { ByteReader } from '../../../util/byte-reader.ts';

/** The viewer violated the protocol or sent a wrong password. */
export class SpiceError extends Error {}

const magic = 0x51444552; // "REDQ", little-endian
const capability = { authSelection: 1, passwordAuth: 2, miniHeader: 8 } as const;
const linkResult = { ok: 0, permissionDenied: 7 } as const;
/** The protocol fixes the key size. TLS protects the connection. */
const keyBits = 1024;
const linkMessageBytes = 18;
const maxMessageBytes = 4096;
const pingMessage = 4;
const pingBackoff = { firstMs: 20, maxMs: 5000 };

/** Encodes 32-bit little-endian numbers. */
export function words(...values: number[]): Buffer {
  const bytes = Buffer.alloc(values.length * 4);
  for (const [index, value] of values.entries()) bytes.writeUInt32LE(value, index * 4);
  return bytes;
}

function readBody(reader: ByteReader, length: number, minLength = 0): Promise<Buffer> {
  if (length < minLength || length > maxMessageBytes) throw new SpiceError(`a message has ${length} bytes`);
  return reader.readExactly(length);
}

export class SpiceChannel {
  #serial = 0n;
  #pingTimer: NodeJS.Timeout | undefined;

  private constructor(
    readonly type: number,
    private readonly stream: Duplex,
    private readonly reader: ByteReader,
    private readonly hasMiniHeader: boolean,
  ) {}

  /** Resolves once the viewer has sent the correct password. */
  static async accept(stream: Duplex, password: string): Promise<SpiceChannel> {
    const reader = new ByteReader(stream);
    const header = await reader.readExactly(16);
    if (header.readUInt32LE(0) !== magic) throw new SpiceError('the client is not a SPICE viewer');
    const link = await readBody(reader, header.readUInt32LE(12), linkMessageBytes);
    const capsOffset = link.readUInt32LE(14);
    const hasCaps = link.readUInt32LE(6) > 0 && capsOffset + 4 <= link.length;
    const caps = hasCaps ? link.readUInt32LE(capsOffset) : 0;

    const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: keyBits });
    const key = publicKey.export({ format: 'der', type: 'spki' });
    const ownCaps = capability.authSelection | capability.passwordAuth | capability.miniHeader;
    // The key is followed by the numbers of common and channel capability words, their offset, and the words.
    const reply = Buffer.concat([words(linkResult.ok), key, words(1, 0, key.length + 16, ownCaps)]);
    stream.write(Buffer.concat([words(magic, 2, 2, reply.length), reply]));

    if (caps & capability.authSelection) await reader.skip(4);
    const encrypted = await reader.readExactly(keyBits / 8);
    const isCorrect = matches(password, () =>
      privateDecrypt({ key: privateKey, padding: constants.RSA_PKCS1_OAEP_PADDING }, encrypted),
    );
    await write(stream, words(isCorrect ? linkResult.ok : linkResult.permissionDenied));
    if (!isCorrect) throw new SpiceError('the password is wrong');
    return new SpiceChannel(link.readUInt8(4), stream, reader, (caps & capability.miniHeader) !== 0);
  }

  async receive(): Promise<{ type: number; body: Buffer }> {
    const header = await this.reader.readExactly(this.hasMiniHeader ? 6 : 18);
    const start = this.hasMiniHeader ? 0 : 8;
    const body = await readBody(this.reader, header.readUInt32LE(start + 2));
    return { type: header.readUInt16LE(start), body };
  }

  /** Resolves once the message has been flushed, so that a slow viewer applies backpressure. */
  send(type: number, body: Buffer = Buffer.alloc(0)): Promise<void> {
    this.#schedulePing(0);
    return this.#write(type, body);
  }

  /**
   * The gateway may put several messages into one TLS record. spice-gtk 0.42 then handles only the first of
   * them until more data arrives, so pings follow the last message at growing intervals.
   */
  #schedulePing(earlierPings: number): void {
    clearTimeout(this.#pingTimer);
    this.#pingTimer = setTimeout(
      () => {
        this.#schedulePing(earlierPings + 1);
        // A ping has an ID and a timestamp, which the viewer only echoes.
        this.#write(pingMessage, Buffer.alloc(12)).catch(() => this.stream.destroy());
      },
      backoffMs(pingBackoff, earlierPings),
    ).unref();
  }

  #write(type: number, body: Buffer): Promise<void> {
    const header = Buffer.alloc(this.hasMiniHeader ? 6 : 18);
    const start = this.hasMiniHeader ? 0 : header.writeBigUInt64LE(++this.#serial);
    header.writeUInt16LE(type, start);
    header.writeUInt32LE(body.length, start + 2);
    return write(this.stream, Buffer.concat([header, body]));
  }
}

function matches(password: string, decrypt: () => Buffer): boolean {
  try {
    return timingSafeEqual(decrypt(), Buffer.from(`${password}\0`));
  } catch {
    // The data cannot be decrypted, or has another length.
    return false;
  }
}

const write = (stream: Duplex, bytes: Buffer): Promise<void> =>
  new Promise((resolve, reject) => void stream.write(bytes, (error) => (error ? reject(error) : resolve())));

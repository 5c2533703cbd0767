/**
 * Performs the RFB handshake, which consists of version negotiation, VNC authentication, ClientInit and
 * ServerInit (RFC 6143, 7.1 to 7.3).
 */
import { createCipheriv, randomBytes, timingSafeEqual } from 'node:crypto';
import type { Writable } from 'node:stream';
import type { ByteReader } from '../../../util/byte-reader.ts';
import { serverPixelFormat, writePixelFormat } from './pixel-format.ts';
import { RfbError } from './rfb-error.ts';

/** Security type 2, VNC authentication. */
const vncAuthentication = 2;
const passwordLength = 8;

interface HandshakeOptions {
  /** VNC password. Only the first 8 bytes are used. */
  readonly password: string;
  /** Title of the viewer window. */
  readonly name: string;
  readonly width: number;
  readonly height: number;
}

/**
 * Resolves when the handshake is complete and the client may send messages. Rejects with `RfbError` if the
 * password is wrong.
 */
export async function performHandshake(
  reader: ByteReader,
  output: Writable,
  options: HandshakeOptions,
): Promise<void> {
  output.write('RFB 003.008\n');
  const minor = minorVersion((await reader.readExactly(12)).toString('latin1'));
  await chooseSecurity(reader, output, minor);
  const challenge = randomBytes(16);
  output.write(challenge);
  const response = await reader.readExactly(16);
  if (!timingSafeEqual(response, vncResponse(options.password, challenge))) {
    output.write(Buffer.concat([uint32(1), minor >= 8 ? text('wrong password') : Buffer.alloc(0)]));
    throw new RfbError('wrong password');
  }
  output.write(uint32(0));
  // Ignore the shared flag in ClientInit, because each client has its own terminal.
  await reader.readExactly(1);
  output.write(serverInit(options));
}

/**
 * Returns the minor protocol version (3, 7 or 8). Any other 3.x version is treated as 3.3 (RFC 6143, 7.1.1).
 */
function minorVersion(line: string): number {
  const match = /^RFB 003\.(\d{3})\n$/.exec(line);
  if (!match) throw new RfbError(`${JSON.stringify(line)} is not a supported RFB version`);
  const minor = Number(match[1]);
  return minor === 7 || minor === 8 ? minor : 3;
}

async function chooseSecurity(reader: ByteReader, output: Writable, minor: number): Promise<void> {
  if (minor === 3) {
    output.write(uint32(vncAuthentication));
    return;
  }
  output.write(Buffer.from([1, vncAuthentication]));
  const chosen = (await reader.readExactly(1)).readUInt8(0);
  if (chosen !== vncAuthentication) throw new RfbError(`security type ${chosen} was not offered`);
}

function serverInit({ width, height, name }: HandshakeOptions): Buffer {
  const size = Buffer.alloc(4);
  size.writeUInt16BE(width, 0);
  size.writeUInt16BE(height, 2);
  return Buffer.concat([size, writePixelFormat(serverPixelFormat), text(name)]);
}

/**
 * Encrypts the challenge with DES. The key is the password with the bits of each byte reversed (RFC 6143,
 * 7.2.2). OpenSSL 3 does not provide single DES, so this uses triple DES with the same key three times, which
 * is equivalent.
 */
export function vncResponse(password: string, challenge: Buffer): Buffer {
  const key = Buffer.alloc(passwordLength);
  Buffer.from(password).copy(key);
  for (const [index, byte] of key.entries()) key[index] = reverseBits(byte);
  const cipher = createCipheriv('des-ede3-ecb', Buffer.concat([key, key, key]), null);
  cipher.setAutoPadding(false);
  return Buffer.concat([cipher.update(challenge), cipher.final()]);
}

function reverseBits(byte: number): number {
  let result = 0;
  for (let bit = 0; bit < 8; bit++) if (byte & (1 << bit)) result |= 0x80 >> bit;
  return result;
}

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

function text(value: string): Buffer {
  const bytes = Buffer.from(value);
  return Buffer.concat([uint32(bytes.length), bytes]);
}

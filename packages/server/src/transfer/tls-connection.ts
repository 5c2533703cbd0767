/** A TLS 1.3 connection between two nodes that is authenticated by a pre-shared key. */
import { connect, createServer, type Server, type TLSSocket } from 'node:tls';
import { streamTruncatedError } from '../storage/copy/streams/format.ts';
import type { StreamAddress } from '../storage/copy/streams/node-stream.ts';
import { ByteReader } from '../util/byte-reader.ts';

/** Long enough for a switch to reboot during the handshake. */
export const handshakeTimeoutMs = 90_000;

const identity = 'tunnel';
/** An AES-GCM key may protect less data than a large disk has (RFC 8446, section 5.5), and Node.js cannot renew it. */
const cipher = { ciphers: 'TLS_CHACHA20_POLY1305_SHA256', minVersion: 'TLSv1.3' } as const;

/** The server has no certificate, so only a peer with the hex key can complete a handshake. */
export const createTlsServer = (key: string): Server =>
  createServer({
    ...cipher,
    handshakeTimeout: handshakeTimeoutMs,
    noDelay: true,
    pskCallback: (_socket, name) => (name === identity ? Buffer.from(key, 'hex') : null),
  });

export const connectTls = ({ host, port, key }: StreamAddress): TLSSocket =>
  connect({
    ...cipher,
    host,
    port,
    pskCallback: () => ({ identity, psk: Buffer.from(key, 'hex') }),
    // No authority is trusted, so a server cannot present a certificate in place of the key.
    ca: [],
    checkServerIdentity: () => undefined,
  }).setNoDelay();

/** Calls run one after the other. After a failure, all later calls fail too. */
export class TlsConnection {
  private last: Promise<void> = Promise.resolve();
  private readonly reader: ByteReader;

  constructor(private readonly socket: TLSSocket) {
    // The next call reports the failure.
    socket.on('error', () => {});
    this.reader = new ByteReader(socket);
  }

  /** Sends or fills `data`. */
  transfer(call: 'send' | 'receive', data: Buffer): Promise<void> {
    this.last = this.last
      .then(() => (call === 'send' ? this.send(data) : this.reader.fillExactly(data)))
      .catch(() => Promise.reject(streamTruncatedError()));
    return this.last;
  }

  /** Fails the calls in progress, and resolves when none of them uses its buffer. */
  async close(): Promise<void> {
    this.socket.destroy();
    await this.last.catch(() => {});
  }

  private send(data: Buffer): Promise<void> {
    return new Promise((resolve, reject) => {
      // Node.js reports no error for a write that `destroy` has canceled.
      this.socket.write(data, (error) => (error || this.socket.destroyed ? reject(error) : resolve()));
    });
  }
}

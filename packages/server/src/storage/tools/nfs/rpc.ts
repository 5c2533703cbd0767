/** ONC RPC client over TCP (RFC 5531) that sends the UID-based credentials that NFS servers expect. */
import { connect, type Socket } from 'node:net';
import { hostname } from 'node:os';
import { XdrReader, XdrWriter } from './xdr.ts';

/** Range of source ports. Servers accept root credentials only from privileged ports. */
const privilegedPorts = { first: 665, last: 1023 };
/** Maximum response size in bytes. No valid response to this client's requests is larger. */
const maxResponseBytes = 8 * 1024 ** 2;

export interface RpcProgram {
  readonly program: number;
  readonly version: number;
}

interface PendingCall {
  resolve(answer: XdrReader): void;
  reject(error: Error): void;
}

export class RpcConnection {
  private readonly waiting = new Map<number, PendingCall>();
  private received = Buffer.alloc(0);
  private parts: Buffer[] = [];
  private xid = Math.floor(Math.random() * 2 ** 31);

  private constructor(
    private readonly socket: Socket,
    /** Timeout for each response in ms. */
    private readonly timeoutMs: number,
  ) {
    socket.unref();
    socket.on('data', (bytes: Buffer) => this.handleData(bytes));
    socket.on('error', (error) => this.fail(error));
    socket.on('close', () => this.fail(new Error('the server has closed the connection')));
  }

  static async open(host: string, port: number, timeoutMs: number): Promise<RpcConnection> {
    const begin =
      privilegedPorts.first + Math.floor(Math.random() * (privilegedPorts.last - privilegedPorts.first));
    const count = privilegedPorts.last - privilegedPorts.first + 1;
    for (let tried = 0; ; tried++) {
      const localPort = privilegedPorts.first + ((begin + tried) % count);
      try {
        return new RpcConnection(await dial(host, port, localPort, timeoutMs), timeoutMs);
      } catch (error) {
        const isTaken = /EADDRINUSE|EADDRNOTAVAIL/.test(String(error));
        if (!isTaken || tried >= 50) throw error;
      }
    }
  }

  get isOpen(): boolean {
    return !this.socket.destroyed;
  }

  /** Sends a call. Rejects if the server denies it or does not respond in time. */
  call({ program, version }: RpcProgram, procedure: number, args: XdrWriter): Promise<XdrReader> {
    this.xid = (this.xid + 1) >>> 0;
    const { xid } = this;
    const credentials = new XdrWriter().u32(0).text(hostname()).u32(0).u32(0).u32(0).bytes();
    const message = new XdrWriter();
    for (const value of [xid, 0, 2, program, version, procedure]) message.u32(value);
    message.u32(1).opaque(credentials).u32(0).u32(0);
    const body = Buffer.concat([message.bytes(), args.bytes()]);
    const head = new XdrWriter().u32((0x80000000 | body.length) >>> 0).bytes();
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => this.socket.destroy(new Error('no answer')), this.timeoutMs);
      this.waiting.set(xid, {
        resolve: (answer) => {
          clearTimeout(timer);
          resolve(answer);
        },
        reject: (error) => {
          clearTimeout(timer);
          reject(error);
        },
      });
      this.socket.write(Buffer.concat([head, body]));
    });
  }

  close(): void {
    this.socket.destroy();
  }

  /**
   * Reassembles messages from fragments. Each fragment has a length prefix whose highest bit marks the last
   * fragment.
   */
  private handleData(bytes: Buffer): void {
    this.received = Buffer.concat([this.received, bytes]);
    while (this.received.length >= 4) {
      const head = this.received.readUInt32BE(0);
      const length = head & 0x7fffffff;
      if (length > maxResponseBytes) return void this.socket.destroy(new Error('the answer is too long'));
      if (this.received.length < 4 + length) return;
      this.parts.push(this.received.subarray(4, 4 + length));
      this.received = this.received.subarray(4 + length);
      if (head < 0x80000000) continue;
      const message = Buffer.concat(this.parts);
      this.parts = [];
      this.handleResponse(message);
    }
  }

  private handleResponse(message: Buffer): void {
    const reader = new XdrReader(message);
    let waiting: PendingCall | undefined;
    try {
      const xid = reader.u32();
      waiting = this.waiting.get(xid);
      this.waiting.delete(xid);
      const [, refused] = [reader.u32(), reader.u32()];
      if (refused === 0) {
        reader.u32();
        reader.opaque();
      }
      const status = reader.u32();
      if (refused !== 0 || status !== 0)
        throw new Error(`the server refuses the call (${refused}, ${status})`);
      waiting?.resolve(reader);
    } catch (error) {
      waiting?.reject(error as Error);
    }
  }

  private fail(error: Error): void {
    for (const { reject } of this.waiting.values()) reject(error);
    this.waiting.clear();
  }
}

function dial(host: string, port: number, localPort: number, timeout: number): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host, port, localPort }, () => {
      socket.off('error', reject);
      clearTimeout(timer);
      resolve(socket);
    });
    const timer = setTimeout(() => socket.destroy(new Error('no answer')), timeout);
    socket.once('error', (error) => {
      clearTimeout(timer);
      reject(error);
    });
  });
}

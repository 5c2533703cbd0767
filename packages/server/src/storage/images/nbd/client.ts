/**
 * NBD client over a Unix socket, for accessing images that QEMU's tools export, regardless of format or
 * location. Supports concurrent requests. See
 * https://github.com/NetworkBlockDevice/nbd/blob/master/doc/proto.md
 */

import type { Socket } from 'node:net';
import { connectWithParser, nextBytes, type Parser } from '../../../util/parsing-socket.ts';
import { errorInChunk, NbdRequestError } from './errors.ts';

const magics = { server: 'NBDMAGIC', option: 'IHAVEOPT' };
const optionReply = 0x3e889045565a9n;
const options = { go: 7, structuredReply: 8, setMetaContext: 10 } as const;
const optionReplies = { ack: 1, info: 3, metaContext: 4 } as const;
const commands = {
  read: 0,
  write: 1,
  disconnect: 2,
  flush: 3,
  trim: 4,
  writeZeroes: 6,
  blockStatus: 7,
} as const;
const requestMagic = 0x25609513;
const simpleReply = 0x67446698;
const structuredReply = 0x668e33ef;
const chunkTypes = { data: 1, hole: 2, blockStatus: 5, error: 0x8001 } as const;
const lastChunk = 1;
const isZero = 2;
const isDirty = 1;
const allocationContext = 'base:allocation';

/** Larger reads are split, because QEMU allocates fresh memory from the kernel for each large read. */
const readSize = 256 * 1024;
/** Maximum size of a reply other than read data. No real server comes close to it. */
const maxMessageBytes = 1024 ** 2;
/** Maximum length of the range in a single request. It is a multiple of every format's cluster size. */
export const maxNbdRangeBytes = 1024 ** 3;

/** A range of an image that either reads as zeros or may contain data. */
export interface Extent {
  readonly length: number;
  readonly zero: boolean;
}

export interface NbdOptions {
  /**
   * Name of a dirty bitmap that QEMU exports with the image. If set, an extent's `zero` means that the range
   * is unchanged.
   */
  readonly bitmap?: string;
}

interface Pending {
  /** Destination buffer of a read request. */
  readonly target?: Buffer;
  /** Number of bytes of `target` that the server has sent. */
  filled: number;
  readonly offset: number;
  readonly extents: Extent[];
  problem?: NbdRequestError;
  resolve(): void;
  reject(error: Error): void;
}

export class NbdClient {
  /** Size of the export in bytes. */
  size = 0;
  private readonly pending = new Map<bigint, Pending>();
  private lastCookie = 0n;
  private ended: Error | undefined;
  private supportsBlockStatus = false;
  private readonly errors = new WeakSet<Error>();
  private readonly socket: Socket;
  private readonly negotiated: Promise<void>;

  private constructor(
    path: string,
    name: string,
    private readonly bitmap: string | undefined,
  ) {
    let onReady = () => {};
    this.socket = connectWithParser(
      path,
      this.receive(name, () => onReady()),
    );
    this.negotiated = new Promise((resolve, reject) => {
      onReady = resolve;
      const onEnd = (cause?: Error) => {
        reject(cause ?? closedError());
        this.failPending(cause);
      };
      this.socket.on('error', onEnd);
      for (const event of ['end', 'close']) this.socket.on(event, () => onEnd());
    });
  }

  /** Rejects if the connection fails or the server has no such export. */
  static async connect(path: string, name = '', { bitmap }: NbdOptions = {}): Promise<NbdClient> {
    const client = new NbdClient(path, name, bitmap);
    await client.negotiated;
    return client;
  }

  async read(offset: number, target: Buffer): Promise<void> {
    const parts: Promise<Pending>[] = [];
    for (let done = 0; done < target.length; done += readSize) {
      const part = target.subarray(done, done + readSize);
      parts.push(this.request(commands.read, offset + done, part.length, { target: part }));
    }
    await Promise.all(parts);
  }

  async write(offset: number, data: Buffer): Promise<void> {
    await this.request(commands.write, offset, data.length, { data });
  }

  async writeZeroes(offset: number, length: number): Promise<void> {
    await this.request(commands.writeZeroes, offset, length, {});
  }

  async flush(): Promise<void> {
    await this.request(commands.flush, 0, 0, {});
  }

  /**
   * Returns the extents of a range. They start at `offset` and cover at least one byte, but not necessarily
   * the whole range.
   */
  async extents(offset: number, length: number): Promise<readonly Extent[]> {
    if (!this.supportsBlockStatus) return [{ length, zero: false }];
    const { extents } = await this.request(commands.blockStatus, offset, length, {});
    if (extents.length === 0)
      throw this.own(new Error('the NBD server said nothing about a part of the image'));
    return extents;
  }

  /** Returns true if a request of this client has failed with the error. */
  hasRaised(error: unknown): boolean {
    return error instanceof Error && this.errors.has(error);
  }

  close(): void {
    if (!this.ended) this.socket.end(encodeRequest(commands.disconnect, 0n, 0, 0));
    this.socket.destroySoon();
  }

  private own<Failure>(error: Failure): Failure {
    if (error instanceof Error) this.errors.add(error);
    return error;
  }

  private *negotiate(name: string): Parser {
    const greeting = yield* nextBytes(18);
    if (greeting.toString('latin1', 0, 16) !== magics.server + magics.option)
      throw new Error('this is no NBD server that knows options');
    const noZeroes = greeting.readUInt16BE(16) & 2;
    // Client flags: fixed newstyle negotiation, with no zero padding after the options.
    this.socket.write(encodeUint32s(1 | noZeroes));
    if (yield* this.option(options.structuredReply, Buffer.alloc(0))) {
      const context = encodeString(
        this.bitmap === undefined ? allocationContext : `qemu:dirty-bitmap:${this.bitmap}`,
      );
      this.supportsBlockStatus = yield* this.option(
        options.setMetaContext,
        Buffer.concat([encodeString(name), encodeUint32s(1), context]),
      );
    }
    if (!(yield* this.option(options.go, Buffer.concat([encodeString(name), Buffer.alloc(2)]))))
      throw new Error(`the NBD server has no export '${name}'`);
  }

  /** Sends an option and returns true if the server accepted it. */
  private *option(option: number, data: Buffer): Parser<boolean> {
    this.socket.write(Buffer.concat([Buffer.from(magics.option), encodeUint32s(option, data.length), data]));
    for (let contexts = 0; ;) {
      const head = yield* nextBytes(20);
      if (head.readBigUInt64BE(0) !== optionReply)
        throw new Error('the NBD server does not keep to the protocol');
      const [type, length] = [head.readUInt32BE(12), head.readUInt32BE(16)];
      if (length > maxMessageBytes) throw new Error('the NBD server does not keep to the protocol');
      const payload = yield* nextBytes(length);
      if (type === optionReplies.metaContext) contexts++;
      else if (type === optionReplies.info && payload.readUInt16BE(0) === 0)
        this.size = Number(payload.readBigUInt64BE(2));
      else if (type === optionReplies.ack) return option !== options.setMetaContext || contexts > 0;
      else if (type !== optionReplies.info) return false;
    }
  }

  private request(
    command: number,
    offset: number,
    length: number,
    { target, data }: { readonly target?: Buffer; readonly data?: Buffer },
  ): Promise<Pending> {
    return new Promise((resolve, reject) => {
      if (this.ended) return reject(this.ended);
      const cookie = ++this.lastCookie;
      const pending: Pending = {
        ...(target ? { target } : {}),
        filled: 0,
        offset,
        extents: [],
        resolve: () => resolve(pending),
        reject,
      };
      this.pending.set(cookie, pending);
      this.socket.cork();
      this.socket.write(encodeRequest(command, cookie, offset, length));
      if (data) this.socket.write(data);
      this.socket.uncork();
    });
  }

  /** Negotiates the export, and then dispatches the replies to the pending requests. */
  private *receive(name: string, onReady: () => void): Parser<never> {
    yield* this.negotiate(name);
    onReady();
    const head = Buffer.alloc(20);
    const [common, rest] = [head.subarray(0, 16), head.subarray(16)];
    for (;;) {
      yield common;
      const [magic, cookie] = [head.readUInt32BE(0), head.readBigUInt64BE(8)];
      if (magic === simpleReply) yield* this.readSimpleReply(cookie, head.readUInt32BE(4));
      else if (magic === structuredReply) {
        yield rest;
        yield* this.readChunk(this.pendingRequest(cookie), head.readUInt16BE(6), head.readUInt32BE(16));
        if (head.readUInt16BE(4) & lastChunk) this.settle(cookie);
      } else throw new Error('the NBD server does not keep to the protocol');
    }
  }

  private failPending(cause: Error | undefined): void {
    this.ended ??= this.own(
      cause
        ? new Error(`the connection to the NBD server broke: ${cause.message}`, { cause })
        : closedError(),
    );
    this.socket.destroy();
    for (const pending of this.pending.values()) pending.reject(this.ended);
    this.pending.clear();
  }

  private *readSimpleReply(cookie: bigint, error: number): Parser {
    const pending = this.pendingRequest(cookie);
    if (error !== 0) pending.problem = new NbdRequestError(error);
    else if (pending.target) yield this.claimPart(pending, 0, pending.target.length);
    this.settle(cookie);
  }

  private *readChunk(pending: Pending, type: number, length: number): Parser {
    if (type === chunkTypes.data) {
      const begin = Number((yield* nextBytes(8)).readBigUInt64BE(0)) - pending.offset;
      return yield this.claimPart(pending, begin, length - 8);
    }
    if (length > maxMessageBytes) throw new Error('an answer is too long');
    const data = yield* nextBytes(length);
    if (type === chunkTypes.hole) {
      const begin = Number(data.readBigUInt64BE(0)) - pending.offset;
      this.claimPart(pending, begin, data.readUInt32BE(8)).fill(0);
    } else if (type === chunkTypes.blockStatus) {
      for (let place = 4; place + 8 <= length; place += 8)
        pending.extents.push({
          length: data.readUInt32BE(place),
          zero: this.isUnset(data.readUInt32BE(place + 4)),
        });
    } else if (type >= chunkTypes.error) {
      pending.problem = errorInChunk(data);
    }
  }

  private isUnset(flags: number): boolean {
    return this.bitmap === undefined ? (flags & isZero) !== 0 : (flags & isDirty) === 0;
  }

  /** Returns the part of a read that a reply fills. The server runs a guest and is untrusted. */
  private claimPart(pending: Pending, begin: number, length: number): Buffer {
    const { target } = pending;
    if (!target || begin < 0 || length < 0 || begin + length > target.length)
      throw new Error('an answer does not fit its question');
    pending.filled += length;
    return target.subarray(begin, begin + length);
  }

  private pendingRequest(cookie: bigint): Pending {
    const pending = this.pending.get(cookie);
    if (!pending) throw new Error('an answer has no question');
    return pending;
  }

  private settle(cookie: bigint): void {
    const pending = this.pendingRequest(cookie);
    // A range without a reply would keep the previous contents of the buffer.
    if (!pending.problem && pending.filled !== (pending.target?.length ?? 0))
      throw new Error('an answer does not fit its question');
    this.pending.delete(cookie);
    if (pending.problem === undefined) pending.resolve();
    else pending.reject(this.own(pending.problem));
  }
}

const closedError = () => new Error('the NBD server has closed the connection');

function encodeRequest(command: number, cookie: bigint, offset: number, length: number): Buffer {
  const head = Buffer.alloc(28);
  head.writeUInt32BE(requestMagic, 0);
  head.writeUInt16BE(command, 6);
  head.writeBigUInt64BE(cookie, 8);
  head.writeBigUInt64BE(BigInt(offset), 16);
  head.writeUInt32BE(length, 24);
  return head;
}

function encodeUint32s(...values: readonly number[]): Buffer {
  const data = Buffer.alloc(values.length * 4);
  for (const [index, value] of values.entries()) data.writeUInt32BE(value, index * 4);
  return data;
}

const encodeString = (value: string): Buffer =>
  Buffer.concat([encodeUint32s(Buffer.byteLength(value)), Buffer.from(value)]);

/**
 * NBD server on a Unix socket. It lets QEMU's tools read disks that this process provides without a
 * backing file. See https://github.com/NetworkBlockDevice/nbd/blob/master/doc/proto.md
 */
import { chmodSync, rmSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { messageOf } from '@ryokan/api/errors.ts';
import { guarded } from '../../../host/unexpected-errors.ts';
import { ByteReader } from '../../../util/byte-reader.ts';
import type { Extent } from './client.ts';

export interface ServedDisk {
  /** Size in bytes. */
  readonly size: number;
  read(offset: number, length: number): Promise<Buffer>;
  /** Returns at least one extent, starting at `offset` and ending no later than `offset + length`. */
  extents(offset: number, length: number): readonly Extent[];
  /** Makes the disk writable. */
  write?(offset: number, data: Buffer): Promise<void>;
  /** Without this, requests to write zeros are ignored, so each range may be written only once. */
  writeZeroes?(offset: number, length: number): Promise<void>;
}

const optionMagic = 'IHAVEOPT';
const optionReply = 0x3e889045565a9n;
const options = { abort: 2, info: 6, go: 7, structuredReply: 8, setMetaContext: 10 } as const;
const replies = { ack: 1, info: 3, metaContext: 4, unsupported: 0x80000001, unknown: 0x80000006 } as const;
const commands = { read: 0, write: 1, disconnect: 2, flush: 3, writeZeroes: 6, blockStatus: 7 } as const;
const requestMagic = 0x25609513;
const structured = 0x668e33ef;
const chunks = { none: 0, data: 1, blockStatus: 5, error: 0x8001 } as const;
const done = 1;
/** NBD_FLAG_HAS_FLAGS, NBD_FLAG_READ_ONLY, NBD_FLAG_SEND_FLUSH and NBD_FLAG_CAN_MULTI_CONN. */
const exportFlags = 1 | 2 | 4 | 256;
/** NBD_FLAG_HAS_FLAGS and NBD_FLAG_SEND_WRITE_ZEROES. */
const writableFlags = 1 | 64;
const contextId = 1;
const [hole, zero] = [1, 2];
const notPermitted = 1;
const ioError = 5;
const maxReadBytes = 32 * 1024 ** 2;

export class NbdServer {
  private readonly sockets = new Set<Socket>();

  private constructor(
    private readonly server: Server,
    private readonly path: string,
  ) {}

  /** Exports each disk under its name. Any process with access to the socket can read the disks. */
  static async listen(path: string, disks: ReadonlyMap<string, ServedDisk>): Promise<NbdServer> {
    rmSync(path, { force: true });
    const server = createServer();
    const instance = new NbdServer(server, path);
    server.on(
      'connection',
      guarded('a connection to a served disk', (socket: Socket) => {
        instance.sockets.add(socket);
        socket.on('error', () => {});
        socket.on('close', () => instance.sockets.delete(socket));
        new Connection(socket, disks).serve().catch(() => socket.destroy());
      }),
    );
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject).listen(path, resolve);
    });
    // The permissions of the parent directory control access.
    chmodSync(path, 0o666);
    return instance;
  }

  close(): void {
    this.server.close();
    for (const socket of this.sockets) socket.destroy();
    rmSync(this.path, { force: true });
  }
}

class Connection {
  private readonly bytes: ByteReader;

  constructor(
    private readonly socket: Socket,
    private readonly disks: ReadonlyMap<string, ServedDisk>,
  ) {
    this.bytes = new ByteReader(socket);
  }

  async serve(): Promise<void> {
    // Handshake flags: fixed newstyle negotiation, with no zero padding after the options.
    this.socket.write(Buffer.concat([Buffer.from(`NBDMAGIC${optionMagic}`), Buffer.from([0, 3])]));
    await this.bytes.readExactly(4);
    const disk = await this.negotiate();
    if (!disk) return void this.socket.end();
    for (;;) {
      const head = await this.bytes.readExactly(28);
      if (head.readUInt32BE(0) !== requestMagic) throw new Error('no request');
      const request = {
        type: head.readUInt16BE(6),
        cookie: head.subarray(8, 16),
        offset: Number(head.readBigUInt64BE(16)),
        length: head.readUInt32BE(24),
      };
      if (request.type === commands.disconnect) return void this.socket.end();
      const isWrite = request.type === commands.write;
      if (isWrite && request.length > maxReadBytes) throw new Error('a write request is too long');
      const data = isWrite ? await this.bytes.readExactly(request.length) : undefined;
      // Handle requests concurrently. The client matches replies by cookie.
      this.handleRequest(disk, request, data).catch((error: unknown) =>
        this.reply(chunks.error, request.cookie, encodeError(ioError, messageOf(error))),
      );
    }
  }

  /** Negotiates options and returns the disk that the client selects, or undefined if the client aborts. */
  private async negotiate(): Promise<ServedDisk | undefined> {
    for (;;) {
      const head = await this.bytes.readExactly(16);
      if (head.toString('latin1', 0, 8) !== optionMagic) throw new Error('no option');
      const [option, length] = [head.readUInt32BE(8), head.readUInt32BE(12)];
      if (length > 64 * 1024) throw new Error('an option is too long');
      const data = await this.bytes.readExactly(length);
      const sendOptionReply = (type: number, text: Buffer = Buffer.alloc(0)) => {
        const header = Buffer.alloc(20);
        header.writeBigUInt64BE(optionReply, 0);
        for (const [index, value] of [option, type, text.length].entries())
          header.writeUInt32BE(value, 8 + index * 4);
        this.socket.write(Buffer.concat([header, text]));
      };
      if (option === options.abort) {
        sendOptionReply(replies.ack);
        return undefined;
      }
      if (option === options.structuredReply) sendOptionReply(replies.ack);
      else if (option === options.setMetaContext) {
        const id = Buffer.alloc(4);
        id.writeUInt32BE(contextId);
        sendOptionReply(replies.metaContext, Buffer.concat([id, Buffer.from('base:allocation')]));
        sendOptionReply(replies.ack);
      } else if (option === options.go || option === options.info) {
        const disk = this.disks.get(data.toString('utf8', 4, 4 + data.readUInt32BE(0)));
        if (!disk) {
          sendOptionReply(replies.unknown);
          continue;
        }
        const info = Buffer.alloc(12);
        info.writeBigUInt64BE(BigInt(disk.size), 2);
        info.writeUInt16BE(disk.write ? writableFlags : exportFlags, 10);
        sendOptionReply(replies.info, info);
        sendOptionReply(replies.ack);
        if (option === options.go) return disk;
      } else sendOptionReply(replies.unsupported);
    }
  }

  private async handleRequest(
    disk: ServedDisk,
    request: {
      readonly type: number;
      readonly cookie: Buffer;
      readonly offset: number;
      readonly length: number;
    },
    data: Buffer | undefined,
  ): Promise<void> {
    const { type, cookie, offset, length } = request;
    if (offset + length > disk.size || (type === commands.read && length > maxReadBytes))
      return this.reply(chunks.error, cookie, encodeError(22, 'outside of the disk'));
    if (type === commands.read) {
      const place = Buffer.alloc(8);
      place.writeBigUInt64BE(BigInt(offset));
      return this.reply(chunks.data, cookie, place, await disk.read(offset, length));
    }
    if (disk.write && (data || type === commands.writeZeroes)) {
      if (data) await disk.write(offset, data);
      else await disk.writeZeroes?.(offset, length);
      return this.reply(chunks.none, cookie);
    }
    if (type === commands.flush) return this.reply(chunks.none, cookie);
    if (type !== commands.blockStatus)
      return this.reply(chunks.error, cookie, encodeError(notPermitted, 'the disk is read-only'));
    const extents = disk.extents(offset, length);
    const status = Buffer.alloc(4 + extents.length * 8);
    status.writeUInt32BE(contextId, 0);
    for (const [index, extent] of extents.entries()) {
      status.writeUInt32BE(extent.length, 4 + index * 8);
      status.writeUInt32BE(extent.zero ? hole | zero : 0, 8 + index * 8);
    }
    this.reply(chunks.blockStatus, cookie, status);
  }

  private reply(type: number, cookie: Buffer, ...payload: readonly Buffer[]): void {
    const head = Buffer.alloc(20);
    head.writeUInt32BE(structured, 0);
    head.writeUInt16BE(done, 4);
    head.writeUInt16BE(type, 6);
    cookie.copy(head, 8);
    head.writeUInt32BE(
      payload.reduce((sum, buffer) => sum + buffer.length, 0),
      16,
    );
    this.socket.cork();
    for (const part of [head, ...payload]) this.socket.write(part);
    this.socket.uncork();
  }
}

function encodeError(code: number, text: string): Buffer {
  const message = Buffer.from(text);
  const data = Buffer.alloc(6);
  data.writeUInt32BE(code, 0);
  data.writeUInt16BE(message.length, 4);
  return Buffer.concat([data, message]);
}

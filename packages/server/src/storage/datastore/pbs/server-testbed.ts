/**
 * In-memory backup server for tests that rejects the same requests as Proxmox Backup Server. It is written
 * from the protocol description, independently of the client in this directory, and shares only the zstd code
 * with it.
 */
import { createHash, randomBytes, X509Certificate } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { performServerHandshake } from 'node:http2';
import { createServer, type Server } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { crc32 } from 'node:zlib';
import { decompress } from '../../../host/native/zstd.ts';

const mib = 1024 ** 2;
const chunkSize = 4 * mib;

interface Snapshot {
  readonly type: string;
  readonly id: string;
  readonly time: number;
  readonly files: Map<string, Buffer>;
  finished: boolean;
  protected: boolean;
}

interface Writer {
  readonly name: string;
  readonly size: number | undefined;
  /** Chunks by start offset. */
  readonly entries: Map<number, { digest: string; length: number }>;
  readonly lengths: Map<string, number>;
  shortChunkCount: number;
}

class HttpError extends Error {
  constructor(
    readonly status: number,
    text: string,
  ) {
    super(text);
  }
}

const assertRequest: (condition: unknown, text: string, status?: number) => asserts condition = (
  condition,
  text,
  status = 400,
) => {
  if (!condition) throw new HttpError(status, text);
};
const sha256 = (...parts: readonly Buffer[]): Buffer => {
  const hash = createHash('sha256');
  for (const part of parts) hash.update(part);
  return hash.digest();
};

export interface TestCredentials {
  readonly cert: string;
  readonly key: string;
}

export class TestBackupServer {
  readonly snapshots: Snapshot[] = [];
  readonly chunks = new Map<string, Buffer>();
  /** Number of chunks uploaded by clients, including chunks that the server already had. */
  uploads = 0;
  /** Number of upcoming chunk downloads whose connection ends halfway through the response. */
  cutOffDownloads = 0;
  readonly token = 'backup@pbs!ryokan';
  readonly secret = 'a token: with / signs';
  readonly user = 'backup@pbs';
  readonly password = 'password';
  private readonly sockets = new Set<Socket>();
  private readonly tickets = new Set<string>();

  private constructor(
    private readonly server: Server,
    readonly fingerprint: string,
  ) {}

  /** Serves the datastore `store` on the loopback interface. */
  static async start({ cert, key }: TestCredentials): Promise<TestBackupServer> {
    const server = createServer({ cert, key });
    const instance = new TestBackupServer(server, new X509Certificate(cert).fingerprint256.toLowerCase());
    server.on('connection', (socket: Socket) => {
      instance.sockets.add(socket.on('close', () => instance.sockets.delete(socket)));
    });
    server.on('request', (request, response) => void instance.handleRequest(request, response));
    server.on('upgrade', (request, socket, head) => instance.upgrade(request, socket, head));
    await new Promise<void>((resolve) => {
      server.listen(0, '127.0.0.1', resolve);
    });
    return instance;
  }

  get port(): number {
    return (this.server.address() as AddressInfo).port;
  }

  async close(): Promise<void> {
    this.dropConnections();
    await new Promise((resolve) => this.server.close(resolve));
  }

  dropConnections(): void {
    for (const socket of this.sockets) socket.destroy();
  }

  private assertAuthenticated({ headers }: IncomingMessage, changes: boolean): void {
    const { authorization = '', cookie = '' } = headers;
    const token = `${this.token}:${encodeURIComponent(this.secret)}`;
    if ([`PBSAPIToken=${token}`, `PBSAPIToken ${token}`].includes(authorization)) return;
    const ticket = /PBSAuthCookie=([^;]+)/.exec(cookie)?.[1];
    assertRequest(ticket && this.tickets.has(decodeURIComponent(ticket)), 'authentication failed', 401);
    assertRequest(!changes || headers.csrfpreventiontoken === 'csrf', 'missing CSRF token', 401);
  }

  private async handleRequest(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { pathname, searchParams } = new URL(request.url ?? '', 'https://server');
    const parts: Buffer[] = [];
    for await (const part of request) parts.push(part as Buffer);
    const body = Buffer.concat(parts);
    const isForm = request.headers['content-type'] === 'application/x-www-form-urlencoded';
    const values = isForm ? new URLSearchParams(body.toString()) : searchParams;
    try {
      const path = pathname.replace('/api2/json', '');
      if (path === '/access/ticket') return reply(response, this.logIn(values));
      this.assertAuthenticated(request, request.method !== 'GET');
      reply(response, this.manage(`${request.method} ${path}`, values, body));
    } catch (error) {
      replyWithError(response, error);
    }
  }

  private logIn(values: URLSearchParams): object {
    const isValid = values.get('username') === this.user && values.get('password') === this.password;
    assertRequest(isValid, 'authentication failed', 401);
    const ticket = `PBS:${this.user}:${randomBytes(8).toString('hex')}::a+b=`;
    this.tickets.add(ticket);
    return { ticket, CSRFPreventionToken: 'csrf', username: this.user };
  }

  private manage(call: string, values: URLSearchParams, body: Buffer): unknown {
    if (call === 'GET /admin/datastore') return [{ store: 'store', comment: 'for tests' }];
    const [, verb, store, endpoint] = /^(\w+) \/admin\/datastore\/([^/]+)\/([\w-]+)$/.exec(call) ?? [];
    assertRequest(store === 'store', `no such datastore '${store}'`, 404);
    if (endpoint === 'status') return { total: 1e12, used: 1e9, avail: 9e11 };
    if (endpoint === 'snapshots' && verb === 'GET') {
      const id = values.get('backup-id');
      return this.snapshots.filter((candidate) => id === null || candidate.id === id).map(toListEntry);
    }
    const snapshot = this.find(values);
    assertRequest(snapshot, 'snapshot does not exist', 404);
    if (endpoint === 'notes' && verb === 'GET') return notes.get(snapshot) ?? '';
    if (endpoint === 'snapshots') {
      assertRequest(!snapshot.protected, 'snapshot is protected');
      this.snapshots.splice(this.snapshots.indexOf(snapshot), 1);
    } else if (endpoint === 'protected') snapshot.protected = values.get('protected') === '1';
    else if (endpoint === 'notes') changeManifest(snapshot, { notes: values.get('notes') });
    else if (endpoint === 'upload-backup-log') {
      assertRequest(!snapshot.files.has('client.log.blob'), 'backup already contains a log');
      snapshot.files.set('client.log.blob', checkedBlob(body));
    } else throw new HttpError(404, `no such path '${call}'`);
    return null;
  }

  private find(values: URLSearchParams): Snapshot | undefined {
    const [type, id, time] = ['backup-type', 'backup-id', 'backup-time'].map((key) => values.get(key));
    return this.snapshots.find(
      (snapshot) => snapshot.type === type && snapshot.id === id && snapshot.time === Number(time),
    );
  }

  private upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    const { pathname, searchParams } = new URL(request.url ?? '', 'https://server');
    const refuseWith = (status: number, text: string) =>
      socket.end(`HTTP/1.1 ${status} no\r\nContent-Length: ${Buffer.byteLength(text)}\r\n\r\n${text}`);
    try {
      this.assertAuthenticated(request, false);
      assertRequest(searchParams.get('store') === 'store', 'no such datastore', 404);
      const kind = pathname === '/api2/json/backup' ? 'backup' : 'reader';
      const protocol = `proxmox-backup-${kind === 'backup' ? '' : 'reader-'}protocol-v1`;
      assertRequest(request.headers.upgrade === protocol, 'wrong protocol');
      const session = kind === 'backup' ? this.beginBackup(searchParams) : this.beginReading(searchParams);
      const answer = `HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: ${protocol}\r\n\r\n`;
      if (head.length > 0) socket.unshift(head);
      socket.write(answer, () => setImmediate(() => serve(socket, session, this)));
    } catch (error) {
      refuseWith(error instanceof HttpError ? error.status : 500, (error as Error).message);
    }
  }

  private beginBackup(query: URLSearchParams): Session {
    const [type = '', id = ''] = [query.get('backup-type') ?? '', query.get('backup-id') ?? ''];
    const time = Number(query.get('backup-time'));
    const group = this.snapshots.filter((existing) => existing.type === type && existing.id === id);
    assertRequest(!group.some((existing) => !existing.finished), 'backup group is locked by another backup');
    const last = group.at(-1);
    assertRequest(time > (last?.time ?? 0), 'backup is not newer than the last one');
    const snapshot = { type, id, time, files: new Map(), finished: false, protected: false };
    this.snapshots.push(snapshot);
    return new BackupSession(this, snapshot, last);
  }

  private beginReading(query: URLSearchParams): Session {
    const snapshot = this.find(query);
    assertRequest(snapshot?.finished, 'snapshot does not exist', 404);
    const allowed = new Set<string>();
    return {
      end: () => {},
      call: async (name, values) => {
        if (name === 'GET download') {
          const file = snapshot.files.get(values.get('file-name') ?? '');
          assertRequest(file, 'no such file', 404);
          for (const digest of digestsOf(file, values.get('file-name') ?? '')) allowed.add(digest);
          return file;
        }
        const digest = values.get('digest') ?? '';
        assertRequest(name === 'GET chunk', `no such path '${name}'`, 404);
        assertRequest(allowed.has(digest), 'chunk is not in an index that was downloaded', 401);
        const chunk = this.chunks.get(digest);
        assertRequest(chunk, 'no such chunk', 404);
        return chunk;
      },
    };
  }
}

function serve(socket: Duplex, session: Session, server: TestBackupServer): void {
  const http = performServerHandshake(socket, {
    maxSessionMemory: 1000,
    settings: { initialWindowSize: 32 * mib },
  });
  http.on('error', () => {});
  http.on('close', () => session.end());
  http.on('stream', (stream, headers) => {
    const parts: Buffer[] = [];
    stream.on('error', () => {});
    stream.on('data', (part: Buffer) => parts.push(part));
    stream.on('end', () => {
      const url = new URL(String(headers[':path']), 'https://server');
      const body = Buffer.concat(parts);
      const isJson = headers['content-type'] === 'application/json';
      if (isJson && body.length >= 64 * 1024) {
        // This is the limit of versions before 3.4.
        stream.respond({ ':status': 400 });
        return void stream.end('Request body too large');
      }
      session
        .call(
          `${headers[':method']} ${url.pathname.slice(1)}`,
          url.searchParams,
          isJson ? jsonOf(body) : body,
        )
        .then((answer) => {
          stream.respond({ ':status': 200 });
          if (url.pathname === '/chunk' && server.cutOffDownloads > 0) {
            server.cutOffDownloads--;
            return void stream.write((answer as Buffer).subarray(0, 14), () =>
              setTimeout(() => server.dropConnections(), 20),
            );
          }
          stream.end(Buffer.isBuffer(answer) ? answer : JSON.stringify({ data: answer ?? null }));
        })
        .catch((error: unknown) => {
          if (stream.destroyed) return;
          stream.respond({ ':status': error instanceof HttpError ? error.status : 500 });
          stream.end(String((error as Error).message));
        });
    });
  });
}

interface Session {
  call(name: string, values: URLSearchParams, body: Buffer | Record<string, unknown>): Promise<unknown>;
  /** Called when the connection closes. */
  end(): void;
}

class BackupSession implements Session {
  private readonly writers: (Writer | undefined)[] = [];
  private readonly known = new Set<string>();

  constructor(
    private readonly server: TestBackupServer,
    private readonly snapshot: Snapshot,
    private readonly last: Snapshot | undefined,
  ) {}

  end(): void {
    const { snapshots } = this.server;
    if (!this.snapshot.finished) snapshots.splice(snapshots.indexOf(this.snapshot), 1);
  }

  async call(
    name: string,
    values: URLSearchParams,
    body: Buffer | Record<string, unknown>,
  ): Promise<unknown> {
    const { files } = this.snapshot;
    const archive = values.get('archive-name') ?? '';
    if (name === 'GET previous') {
      const file = this.last?.files.get(archive);
      assertRequest(file, 'no valid previous backup');
      for (const digest of digestsOf(file, archive)) this.known.add(digest);
      return file;
    }
    if (name === 'POST blob') {
      const blob = checkedBlob(body as Buffer);
      assertRequest(blob.length === Number(values.get('encoded-size')), 'wrong size of a blob');
      files.set(values.get('file-name') ?? '', blob);
      return null;
    }
    const index = /^(POST|PUT) (fixed|dynamic)_(index|chunk|close)$/.exec(name);
    if (index) return this.index(index[1] as string, index[2] === 'fixed', index[3] as string, values, body);
    assertRequest(name === 'POST finish', `no such path '${name}'`, 404);
    assertRequest(!this.writers.some(Boolean), 'an index is still open');
    const manifest = JSON.parse((await contentOf(files.get('index.json.blob'))).toString()) as {
      files: { filename: string; size: number; csum: string }[];
      unprotected?: { 'key-fingerprint'?: string };
    };
    for (const { filename, csum, size } of manifest.files) {
      const file = files.get(filename);
      assertRequest(file, `the manifest names '${filename}', which is missing`);
      const found = filename.endsWith('.blob') ? sha256(file) : file.subarray(32, 64);
      assertRequest(found.toString('hex') === csum, `wrong checksum of '${filename}'`);
      assertRequest(!filename.endsWith('.blob') || size === file.length, `wrong size of '${filename}'`);
    }
    keys.set(this.snapshot, manifest.unprotected?.['key-fingerprint']);
    this.snapshot.finished = true;
    return null;
  }

  private async index(
    verb: string,
    isFixed: boolean,
    endpoint: string,
    values: URLSearchParams,
    body: Buffer | Record<string, unknown>,
  ): Promise<unknown> {
    if (verb === 'POST' && endpoint === 'index') {
      const size = values.get('size');
      assertRequest(!isFixed || size !== null, 'size is missing');
      const name = values.get('archive-name') ?? '';
      assertRequest(name.endsWith(isFixed ? '.fidx' : '.didx'), 'wrong ending');
      const writer = { name, entries: new Map(), lengths: new Map(), shortChunkCount: 0 };
      return this.writers.push({ ...writer, size: size === null ? undefined : Number(size) });
    }
    const json = Buffer.isBuffer(body) ? undefined : body;
    const wid = Number(json?.wid ?? values.get('wid'));
    const writer = this.writers[wid - 1];
    assertRequest(writer, 'no such writer');
    if (endpoint === 'chunk') return this.chunk(writer, isFixed, values, body as Buffer);
    if (endpoint === 'index') {
      const [digests, offsets] = [json?.['digest-list'] as string[], json?.['offset-list'] as number[]];
      assertRequest(digests.length === offsets.length, 'lists of different length');
      for (const [place, digest] of digests.entries())
        this.append(writer, isFixed, digest, offsets[place] ?? -1);
      return null;
    }
    const file = indexFile(writer, this.snapshot.time, values);
    this.snapshot.files.set(writer.name, file);
    this.writers[wid - 1] = undefined;
    return null;
  }

  private async chunk(
    writer: Writer,
    isFixed: boolean,
    values: URLSearchParams,
    body: Buffer,
  ): Promise<string> {
    const [digest = '', size] = [values.get('digest') ?? '', Number(values.get('size'))];
    assertRequest(body.length === Number(values.get('encoded-size')), 'wrong size of a chunk');
    assertRequest(size > 0 && size <= (isFixed ? chunkSize : 16 * mib), 'impossible size of a chunk');
    if (isFixed && size < chunkSize) assertRequest(++writer.shortChunkCount === 1, 'a second short chunk');
    checkedBlob(body);
    if (!isEncrypted(body)) {
      const content = await contentOf(body);
      assertRequest(
        content.length === size && sha256(content).toString('hex') === digest,
        'wrong digest of a chunk',
      );
    }
    writer.lengths.set(digest, size);
    this.server.uploads++;
    this.server.chunks.set(digest, body);
    this.known.add(digest);
    return digest;
  }

  private append(writer: Writer, isFixed: boolean, digest: string, offset: number): void {
    assertRequest(this.known.has(digest), `chunk '${digest}' is not known in this session`);
    if (isFixed) {
      assertRequest(offset % chunkSize === 0 && offset < (writer.size ?? 0), 'impossible offset');
      assertRequest(!writer.entries.has(offset), 'a place is taken twice');
    } else {
      const end = [...writer.entries].reduce((sum, [, { length }]) => sum + length, 0);
      assertRequest(offset === end, 'chunks do not follow each other');
    }
    // If the chunk was not uploaded for this index, look up its length in the previous backup.
    const length = writer.lengths.get(digest) ?? this.lengthOf(digest);
    writer.entries.set(offset, { digest, length });
  }

  private lengthOf(digest: string): number {
    for (const [name, file] of this.last?.files ?? []) {
      if (!name.endsWith('.didx')) continue;
      let begin = 0;
      for (let place = 4096; place < file.length; place += 40) {
        const end = Number(file.readBigUInt64LE(place));
        if (file.toString('hex', place + 8, place + 40) === digest) return end - begin;
        begin = end;
      }
    }
    return 0;
  }
}

function indexFile({ size, entries }: Writer, time: number, values: URLSearchParams): Buffer {
  const isFixed = size !== undefined;
  const total = Number(values.get('size'));
  const sorted = [...entries].sort(([a], [b]) => a - b);
  assertRequest(sorted.length === Number(values.get('chunk-count')), 'wrong number of chunks');
  if (isFixed)
    assertRequest(sorted.length === Math.ceil(size / chunkSize) && total === size, 'incomplete index');
  let end = 0;
  const parts = sorted.map(([, { digest, length }]) => {
    end += length;
    const place = Buffer.alloc(8);
    place.writeBigUInt64LE(BigInt(end));
    return Buffer.concat([isFixed ? Buffer.alloc(0) : place, Buffer.from(digest, 'hex')]);
  });
  assertRequest(isFixed || end === total, 'wrong size of a stream');
  const checksum = sha256(...parts);
  assertRequest(checksum.toString('hex') === values.get('csum'), 'wrong checksum of an index');
  const header = Buffer.alloc(4096);
  header.write(isFixed ? '2f7f41ed91fd0fcd' : '1c914ea519bab3cd', 'hex');
  randomBytes(16).copy(header, 8);
  header.writeBigInt64LE(BigInt(time), 24);
  checksum.copy(header, 32);
  if (isFixed) {
    header.writeBigUInt64LE(BigInt(size), 64);
    header.writeBigUInt64LE(BigInt(chunkSize), 72);
  }
  return Buffer.concat([header, ...parts]);
}

function* digestsOf(file: Buffer, name: string): Generator<string> {
  const step = name.endsWith('.fidx') ? 32 : name.endsWith('.didx') ? 40 : 0;
  if (step > 0)
    for (let place = 4096 + step; place <= file.length; place += step)
      yield file.toString('hex', place - 32, place);
}

const isEncrypted = (blob: Buffer): boolean =>
  ['7b6785be222d4cf0', 'e6591bbf0bbfd80b'].includes(blob.toString('hex', 0, 8));

function checkedBlob(blob: Buffer): Buffer {
  const begin = isEncrypted(blob) ? 44 : 12;
  assertRequest(
    blob.length >= begin && crc32(blob.subarray(begin)) === blob.readUInt32LE(8),
    'wrong CRC of a blob',
  );
  assertRequest(blob.length <= 16 * mib + 44, 'a blob is too large');
  return blob;
}

async function contentOf(blob: Buffer | undefined): Promise<Buffer> {
  assertRequest(blob, 'a file is missing');
  const isCompressed = blob.toString('hex', 0, 8) === '31b958426fb6a37f';
  return isCompressed ? decompress(blob.subarray(12)) : blob.subarray(12);
}

const jsonOf = (body: Buffer) => JSON.parse(body.toString()) as Record<string, unknown>;

/** Mutable snapshot metadata, which a real server stores in the manifest. */
const notes = new WeakMap<Snapshot, unknown>();
const keys = new WeakMap<Snapshot, string | undefined>();
const changeManifest = (snapshot: Snapshot, updates: { notes: unknown }) =>
  void notes.set(snapshot, updates.notes);

const toListEntry = (snapshot: Snapshot) => ({
  'backup-type': snapshot.type,
  'backup-id': snapshot.id,
  'backup-time': snapshot.time,
  protected: snapshot.protected,
  ...(snapshot.finished
    ? { size: [...snapshot.files.values()].reduce((sum, file) => sum + file.length, 0) }
    : {}),
  ...(notes.has(snapshot) ? { comment: String(notes.get(snapshot)).split('\n')[0] } : {}),
  ...(keys.get(snapshot) === undefined ? {} : { fingerprint: keys.get(snapshot) }),
  files: [...snapshot.files.keys()].map((filename) => ({ filename })),
});

function reply(response: ServerResponse, data: unknown): void {
  response.setHeader('content-type', 'application/json');
  response.end(JSON.stringify({ data }));
}

function replyWithError(response: ServerResponse, error: unknown): void {
  response.statusCode = error instanceof HttpError ? error.status : 500;
  response.end((error as Error).message);
}

/**
 * In-memory backup server for tests that rejects the same requests as Proxmox Backup Server. It is written
 * from the protocol description, independently of the client in this directory, and shares only the zstd code
 * with it.
 */
import { randomBytes, X509Certificate } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { performServerHandshake } from 'node:http2';
import { createServer, type Server } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { BackupSession } from './backup-session-testbed.ts';
import {
  assertRequest,
  checkedBlob,
  contentOf,
  digestsOf,
  HttpError,
  keys,
  mib,
  type Session,
  type Snapshot,
} from './protocol-testbed.ts';

const noSuchFile = 'No such file or directory (os error 2)';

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
  /** False gives the user the role DatastoreBackup instead of DatastorePowerUser. */
  mayDelete = true;
  /** The operating system's error for every read of a chunk. */
  chunkReadError: string | undefined;
  /** The namespaces that exist. They all show the same snapshots. */
  readonly namespaces = new Set(['']);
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

  /** Loses all sessions without removing their unfinished snapshots. */
  crash(): void {
    for (const snapshot of this.snapshots) snapshot.locked = false;
    this.dropConnections();
  }

  /** Returns the snapshots that a sync job with `encrypted-only` copies. */
  async syncEncryptedOnly(): Promise<Snapshot[]> {
    const copied: Snapshot[] = [];
    for (const snapshot of this.snapshots) {
      const { files } = jsonOf(await contentOf(snapshot.files.get('index.json.blob')));
      if ((files as Record<string, unknown>[]).every((file) => file['crypt-mode'] === 'encrypt'))
        copied.push(snapshot);
    }
    return copied;
  }

  /** Returns the verification state that the server lists for a manifest. It ignores a record that it cannot parse. */
  static async verificationIn(manifest: Buffer): Promise<string | undefined> {
    const { unprotected } = jsonOf(await contentOf(manifest));
    const record = (unprotected as { verify_state?: { state: string; upid: string } }).verify_state;
    const upid =
      /^UPID:[a-z\d-]+:[\da-f]{8}:[\da-f]{8,9}:[\da-f]{8,16}:[\da-f]{8}:[^:\s]+:[^:\s]*:[^:\s]+:$/i;
    return record && upid.test(record.upid) ? record.state : undefined;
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
    if (call === 'GET /access/permissions')
      return {
        [values.get('path') ?? '/']: {
          'Datastore.Backup': true,
          ...(this.mayDelete ? { 'Datastore.Prune': false } : {}),
        },
      };
    const [, verb, store, endpoint] = /^(\w+) \/admin\/datastore\/([^/]+)\/([\w-]+)$/.exec(call) ?? [];
    assertRequest(store === 'store', `no such datastore '${store}'`, 404);
    if (endpoint === 'status') return { total: 1e12, used: 1e9, avail: 9e11 };
    if (endpoint === 'namespace') return [...this.namespaces].map((ns) => ({ ns }));
    if (endpoint === 'snapshots' && verb === 'GET') {
      const id = values.get('backup-id');
      assertRequest(
        id !== null || this.namespaces.has(values.get('ns') ?? ''),
        'ENOENT: No such file or directory',
      );
      return this.snapshots.filter((candidate) => id === null || candidate.id === id).map(toListEntry);
    }
    const snapshot = this.find(values);
    assertRequest(snapshot, 'snapshot does not exist', 404);
    if (endpoint === 'notes' && verb === 'GET') return notes.get(snapshot) ?? '';
    if (endpoint === 'snapshots') {
      assertRequest(
        this.mayDelete,
        'permission check failed - missing Datastore.Modify|Datastore.Prune',
        403,
      );
      assertRequest(!snapshot.locked, 'unable to acquire snapshot lock');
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
    assertRequest(!group.some((existing) => existing.locked), 'backup group is locked by another backup');
    assertRequest(this.namespaces.has(query.get('ns') ?? ''), 'namespace not found', 404);
    assertRequest(!this.find(query), 'backup directory already exists');
    const last = group.findLast((existing) => existing.finished);
    assertRequest(time > (last?.time ?? 0), 'backup is not newer than the last one');
    const snapshot = { type, id, time, files: new Map(), finished: false, locked: true, protected: false };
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
          if (values.get('file-name')?.endsWith('idx'))
            assertRequest(file, `Unable to open index - ${noSuchFile}`);
          assertRequest(file, 'open file failed - not found', 404);
          for (const digest of digestsOf(file, values.get('file-name') ?? '')) allowed.add(digest);
          return file;
        }
        const digest = values.get('digest') ?? '';
        assertRequest(name === 'GET chunk', `no such path '${name}'`, 404);
        assertRequest(allowed.has(digest), 'chunk is not in an index that was downloaded', 401);
        const chunk = this.chunks.get(digest);
        const path = `/store/.chunks/${digest.slice(0, 4)}/${digest}`;
        assertRequest(
          chunk && !this.chunkReadError,
          `reading file "${path}" failed: ${this.chunkReadError ?? noSuchFile}`,
        );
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

const jsonOf = (body: Buffer) => JSON.parse(body.toString()) as Record<string, unknown>;

/** Mutable snapshot metadata, which a real server stores in the manifest. */
const notes = new WeakMap<Snapshot, unknown>();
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

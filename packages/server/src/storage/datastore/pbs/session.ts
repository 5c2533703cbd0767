/**
 * The protocol in which a Proxmox Backup Server takes and gives backups: HTTP/2 on a connection that began as an HTTP/1.1 request.
 * https://pbs.proxmox.com/docs/backup-protocol.html
 */
import { type ClientHttp2Session, connect, constants } from 'node:http2';
import { type BackupServerApi, dataOf, queryOf, ServerRefusal, serverError } from './api.ts';

const protocols = {
  backup: 'proxmox-backup-protocol-v1',
  reader: 'proxmox-backup-reader-protocol-v1',
} as const;

/** What may be under way to us: several chunks. */
const windowSize = 64 * 1024 ** 2;
/** Milliseconds without a byte. */
const answerWithin = 120_000;
const longestAnswer = 1024 ** 3;

export type SessionQuery = Readonly<Record<string, string | number | undefined>>;

interface SessionCall {
  readonly query?: SessionQuery;
  readonly body?: Buffer;
  /** Parameters that are too many for a query. */
  readonly json?: object;
}

export class ServerSession {
  private constructor(
    private readonly api: BackupServerApi,
    private readonly http: ClientHttp2Session,
  ) {}

  /** Rejects with what the server has against it: another backup of the guest, a missing right. */
  static async open(
    api: BackupServerApi,
    kind: keyof typeof protocols,
    query: SessionQuery,
  ): Promise<ServerSession> {
    try {
      const socket = await api.upgrade(`/${kind}${queryOf(query)}`, protocols[kind]);
      const http = connect(`https://${api.target.server}`, {
        createConnection: () => socket,
        settings: { initialWindowSize: windowSize, enablePush: false },
      });
      // What ends it is told by the requests.
      http.on('error', () => {});
      http.once('remoteSettings', () => {
        if (!http.destroyed) http.setLocalWindowSize(windowSize);
      });
      return new ServerSession(api, http);
    } catch (cause) {
      throw serverError(api.target, cause);
    }
  }

  get isClosed(): boolean {
    return this.http.closed || this.http.destroyed;
  }

  async get(name: string, query: SessionQuery): Promise<Buffer> {
    return this.send('GET', name, { query });
  }

  /** The `data` of the answer. */
  async change<T>(method: 'POST' | 'PUT', name: string, call: SessionCall = {}): Promise<T> {
    return dataOf<T>((await this.send(method, name, call)).toString('utf8'));
  }

  /** The server gives up a backup that is not finished. */
  close(): void {
    this.http.destroy();
  }

  private send(method: string, name: string, { query = {}, body, json }: SessionCall): Promise<Buffer> {
    const content = json ? Buffer.from(JSON.stringify(json)) : body;
    return new Promise<Buffer>((resolve, reject) => {
      const type = json ? 'application/json' : 'application/octet-stream';
      const stream = this.http.request(
        {
          ':method': method,
          ':path': `/${name}${queryOf(query)}`,
          ...(content ? { 'content-type': type, 'content-length': content.length } : {}),
        },
        { endStream: content === undefined },
      );
      let status = 0;
      let length = 0;
      const parts: Buffer[] = [];
      stream.setTimeout(answerWithin, () => stream.close(constants.NGHTTP2_CANCEL));
      stream.on('response', (headers) => {
        status = Number(headers[':status']);
      });
      stream.on('data', (part: Buffer) => {
        length += part.length;
        if (length > longestAnswer) return stream.destroy(new Error('its answer is too long'));
        parts.push(part);
      });
      stream.on('error', reject);
      let isWhole = false;
      stream.on('end', () => {
        isWhole = true;
      });
      stream.on('close', () => {
        const answer = Buffer.concat(parts);
        if (status === 200 && isWhole) resolve(answer);
        else if (status === 0) reject(new Error('the connection ended before an answer'));
        else reject(new ServerRefusal(status, answer.toString('utf8', 0, 1000)));
      });
      if (content) stream.end(content);
    }).catch((cause: unknown) => Promise.reject(serverError(this.api.target, cause)));
  }
}

/**
 * Serves a datastore directory to another cluster node over HTTP. Connections require the stream key (see
 * streams/node-stream.ts). The other node treats the directory like an S3 bucket and requests only the chunks
 * that it lacks.
 */
import { readdir, readFile, stat } from 'node:fs/promises';
import { Agent, createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import type { TLSSocket } from 'node:tls';
import { RyokanError } from '@ryokan/api/errors.ts';
import { guarded } from '../../host/unexpected-errors.ts';
import { listenForNode, openStream, type StreamAddress } from '../copy/streams/node-stream.ts';
import { ChunkStore } from './chunk-store.ts';
import { ignoreMissing } from './damage.ts';
import { DamageRecorder, type SuspectRecords } from './integrity/suspect-chunks.ts';
import type { ObjectStore } from './s3/client.ts';
import type { StoredObject } from './s3/responses.ts';
import { parseSnapshotName, snapshotFolders } from './snapshots.ts';

const maxConnections = 4;
const maxObjectBytes = 64 * 1024 ** 2;

export interface ServedFolder {
  readonly address: StreamAddress;
  close(): void;
}

/** Starts serving the datastore at `root`. `host` is the cluster address of this node. */
export async function serveFolder(
  root: string,
  host: string,
  suspects?: SuspectRecords,
): Promise<ServedFolder> {
  const damage = new DamageRecorder(suspects);
  const { server, address } = await listenForNode(host);
  const http = createServer(
    guarded('a request for backups', (incoming: IncomingMessage, response: ServerResponse) => {
      respond(root, damage, incoming.url ?? '/', response).catch((error: unknown) =>
        response.destroy(error as Error),
      );
    }),
  );
  const open = new Set<TLSSocket>();
  server.on(
    'secureConnection',
    guarded('a connection for backups', (socket: TLSSocket) => {
      open.add(socket);
      socket.on('error', () => {});
      socket.on('close', () => open.delete(socket));
      http.emit('connection', socket);
    }),
  );
  return {
    address,
    close() {
      server.close();
      for (const socket of open) socket.destroy();
    },
  };
}

async function respond(
  root: string,
  damage: DamageRecorder,
  url: string,
  response: ServerResponse,
): Promise<void> {
  const { pathname, searchParams } = new URL(url, 'http://node');
  const prefix = searchParams.get('prefix');
  const data =
    prefix === null
      ? await readObject(root, damage, decodeURIComponent(pathname.slice(1)))
      : Buffer.from(JSON.stringify(await listObjects(root, prefix)));
  response.writeHead(data ? 200 : 404, { 'Content-Length': data?.length ?? 0 }).end(data);
}

/** Reads a chunk or a backup file. Returns undefined for any other path in the directory. */
async function readObject(root: string, damage: DamageRecorder, key: string): Promise<Buffer | undefined> {
  const digest = /^\.chunks\/[0-9a-f]{4}\/([0-9a-f]{64})$/.exec(key)?.[1];
  if (digest) return damage.stored(digest, new ChunkStore(root).blob(digest));
  const [, backup = '', file] = /^(.+)\/(\.?[A-Za-z0-9][A-Za-z0-9._-]*)$/.exec(key) ?? [];
  if (!parseSnapshotName(backup)) return undefined;
  return readFile(`${root}/${backup}/${file}`).catch(ignoreMissing);
}

async function listObjects(root: string, prefix: string): Promise<StoredObject[]> {
  const found: StoredObject[] = [];
  for (const name of await snapshotFolders(root)) {
    if (!`${name}/`.startsWith(prefix)) continue;
    for (const file of (await readdir(`${root}/${name}`).catch(ignoreMissing)) ?? []) {
      const info = await stat(`${root}/${name}/${file}`).catch(ignoreMissing);
      if (info?.isFile()) found.push({ key: `${name}/${file}`, size: info.size });
    }
  }
  return found;
}

/** Read-only client for a datastore directory served by another node. */
export class NodeFolder implements ObjectStore {
  private readonly agent: Agent;

  constructor(address: StreamAddress, signal: AbortSignal) {
    this.agent = new NodeAgent(address, signal);
  }

  get(key: string): Promise<Buffer | undefined> {
    return this.fetchPath(`/${encodeURIComponent(key)}`);
  }

  async has(key: string, minBytes = 0): Promise<boolean> {
    return ((await this.get(key))?.length ?? -1) >= minBytes;
  }

  async list(prefix: string): Promise<StoredObject[]> {
    const response = await this.fetchPath(`/?${new URLSearchParams({ prefix })}`);
    return JSON.parse(response?.toString('utf8') ?? '[]') as StoredObject[];
  }

  async *listPages(prefix: string): AsyncGenerator<StoredObject[]> {
    yield await this.list(prefix);
  }

  put = this.refuse;
  remove = this.refuse;

  close(): void {
    this.agent.destroy();
  }

  private fetchPath(path: string): Promise<Buffer | undefined> {
    return new Promise((resolve, reject) => {
      const outgoing = request({ path, agent: this.agent }, (response) => {
        const parts: Buffer[] = [];
        let length = 0;
        response.on('data', (part: Buffer) => {
          length += part.length;
          if (length > maxObjectBytes) response.destroy(new Error('the answer is too long'));
          parts.push(part);
        });
        response.on('error', reject);
        response.on('end', () => resolve(response.statusCode === 200 ? Buffer.concat(parts) : undefined));
      });
      outgoing.on('error', reject).end();
    });
  }

  private async refuse(): Promise<never> {
    throw new RyokanError('unsupported', 'the backups of another node are only read');
  }
}

class NodeAgent extends Agent {
  constructor(
    private readonly address: StreamAddress,
    private readonly signal: AbortSignal,
  ) {
    super({ keepAlive: true, maxSockets: maxConnections });
  }

  override createConnection(
    _options: unknown,
    done?: (error: Error | null, stream: Duplex) => void,
  ): undefined {
    openStream(this.address, this.signal).then(
      (socket) => done?.(null, socket),
      (error: Error) => done?.(error, undefined as unknown as Duplex),
    );
  }
}

/**
 * An S3 bucket in memory, with just the requests that Ryokan and rclone send. It checks no signatures. A real service on
 * the same machine needs several times as much CPU time as the clients, so a benchmark would measure the service.
 */
import { createHash } from 'node:crypto';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { ObjectStore } from '@ryokan/server/storage/datastore/s3/client.ts';
import type { StoredObject } from '@ryokan/server/storage/datastore/s3/responses.ts';

const keysPerPage = 1000;
/** Larger objects have no MD5 as their ETag, because hashing them would take CPU time from the client. */
const maxHashedBytes = 16 * 1024;

type Metadata = Record<string, string>;

interface MemoryObject extends StoredObject {
  readonly modifiedMs: number;
  readonly etag: string;
  readonly pieces: readonly Buffer[];
  readonly metadata: Metadata;
}

/** The methods of `ObjectStore` give direct access, for preparing and checking data. */
export class MemoryBucket implements ObjectStore {
  /** Number of HTTP requests so far. */
  requests = 0;
  /** Sorted by key. */
  private readonly objects: MemoryObject[] = [];
  private readonly uploads = new Map<string, { readonly metadata: Metadata; readonly parts: Buffer[][] }>();

  async get(key: string): Promise<Buffer | undefined> {
    const object = this.find(key);
    return object && Buffer.concat(object.pieces);
  }

  async has(key: string, minBytes = 0): Promise<boolean> {
    return (this.find(key)?.size ?? -1) >= minBytes;
  }

  async put(key: string, data: Buffer): Promise<void> {
    this.store(key, [data], {});
  }

  async remove(key: string): Promise<void> {
    if (this.find(key)) this.objects.splice(this.indexOf(key), 1);
  }

  async list(prefix: string, firstKey = prefix): Promise<MemoryObject[]> {
    return this.objects.slice(this.indexOf(firstKey), this.indexOf(`${prefix}\uffff`));
  }

  async *listPages(prefix: string): AsyncGenerator<StoredObject[]> {
    yield await this.list(prefix);
  }

  createServer(): Server {
    return createServer({ keepAliveTimeout: 600_000 }, (request, response) => {
      this.requests++;
      const body: Buffer[] = [];
      request.on('data', (piece: Buffer) => body.push(piece));
      request.on('end', async () => response.end(await this.respond(request, body, response)));
    });
  }

  /** Returns the XML body of the response, if it has one. */
  private async respond(request: IncomingMessage, body: Buffer[], response: ServerResponse): Promise<string> {
    const { pathname, searchParams: query } = new URL(request.url ?? '', 'http://bucket');
    const key = decodeURIComponent(pathname).split('/').slice(2).join('/');
    const upload = query.has('uploadId') ? this.uploads.get(key) : undefined;
    response.setHeader('ETag', '"none"');
    if (key === '') return request.method === 'GET' ? this.listPage(query) : '';
    if (query.has('uploads')) {
      this.uploads.set(key, { metadata: metadataOf(request), parts: [] });
      return element('InitiateMultipartUploadResult', element('UploadId', 1));
    }
    if (upload && request.method === 'POST') {
      this.store(key, upload.parts.flat(), upload.metadata);
      this.uploads.delete(key);
      return element('CompleteMultipartUploadResult', element('Key', key));
    }
    if (upload) upload.parts[Number(query.get('partNumber'))] = body;
    else if (request.method === 'PUT') this.store(key, body, metadataOf(request));
    else if (request.method === 'DELETE') await this.remove(key);
    else sendObject(this.find(key), request.headers.range, response);
    return '';
  }

  private async listPage(query: URLSearchParams): Promise<string> {
    const found = await this.list(query.get('prefix') ?? '', query.get('continuation-token') ?? undefined);
    const next = found[keysPerPage]?.key;
    const contents = found
      .slice(0, keysPerPage)
      .map(({ key, size, modifiedMs, etag }) =>
        element(
          'Contents',
          element('Key', key),
          element('Size', size),
          element('ETag', `&quot;${etag}&quot;`),
          element('LastModified', new Date(modifiedMs).toISOString()),
        ),
      );
    const token = next === undefined ? '' : element('NextContinuationToken', next);
    return element('ListBucketResult', element('IsTruncated', next !== undefined), token, ...contents);
  }

  private store(key: string, pieces: readonly Buffer[], metadata: Metadata): void {
    const size = pieces.reduce((sum, { length }) => sum + length, 0);
    const etag =
      size > maxHashedBytes ? 'none' : createHash('md5').update(Buffer.concat(pieces)).digest('hex');
    const object = { key, size, etag, modifiedMs: Date.now(), pieces, metadata };
    this.objects.splice(this.indexOf(key), this.find(key) ? 1 : 0, object);
  }

  private find(key: string): MemoryObject | undefined {
    const object = this.objects[this.indexOf(key)];
    return object?.key === key ? object : undefined;
  }

  /** Returns the number of objects that sort before `key`. */
  private indexOf(key: string): number {
    let [low, high] = [0, this.objects.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.objects[middle] as MemoryObject).key < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

const element = (name: string, ...content: readonly unknown[]): string =>
  `<${name}>${content.join('')}</${name}>`;

/** rclone stores a checksum in the metadata, and verifies it after a download. */
const metadataOf = ({ headers }: IncomingMessage): Metadata =>
  Object.fromEntries(
    Object.entries(headers)
      .filter(([name]) => name.startsWith('x-amz-meta-'))
      .map(([name, value]) => [name, String(value)]),
  );

function sendObject(
  object: MemoryObject | undefined,
  range: string | undefined,
  response: ServerResponse,
): void {
  if (!object) {
    response.writeHead(404, { 'Content-Length': 0 });
    return;
  }
  const [first, last] = range?.slice('bytes='.length).split('-') ?? [];
  const [start, end] = [Number(first ?? 0), last ? Math.min(Number(last) + 1, object.size) : object.size];
  response.writeHead(range ? 206 : 200, {
    ...object.metadata,
    ...(range ? { 'Content-Range': `bytes ${start}-${end - 1}/${object.size}` } : {}),
    'Content-Length': end - start,
    'Last-Modified': new Date(object.modifiedMs).toUTCString(),
  });
  let offset = 0;
  for (const piece of object.pieces) {
    if (offset + piece.length > start && offset < end)
      response.write(piece.subarray(Math.max(0, start - offset), end - offset));
    offset += piece.length;
  }
}

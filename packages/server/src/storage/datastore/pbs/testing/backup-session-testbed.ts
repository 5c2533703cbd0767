/** The session in which the test backup server (server-testbed.ts) receives one backup. */
import { randomBytes } from 'node:crypto';
import {
  assertRequest,
  checkedBlob,
  chunkSize,
  contentOf,
  digestsOf,
  isEncrypted,
  keys,
  mib,
  type Session,
  type Snapshot,
  sha256,
} from './protocol-testbed.ts';

/** The state of the server that a backup changes. */
interface ServerState {
  readonly snapshots: Snapshot[];
  readonly chunks: Map<string, Buffer>;
  uploads: number;
}

interface Writer {
  readonly name: string;
  readonly size: number | undefined;
  /** Chunks by start offset. */
  readonly entries: Map<number, { digest: string; length: number }>;
  readonly lengths: Map<string, number>;
  shortChunkCount: number;
}

export class BackupSession implements Session {
  private readonly writers: (Writer | undefined)[] = [];
  private readonly known = new Set<string>();

  constructor(
    private readonly server: ServerState,
    private readonly snapshot: Snapshot,
    private readonly last: Snapshot | undefined,
  ) {}

  end(): void {
    const { snapshots } = this.server;
    if (this.snapshot.locked) snapshots.splice(snapshots.indexOf(this.snapshot), 1);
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
    this.snapshot.locked = false;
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
    // The server does not read an existing chunk of the same size, so an upload does not repair it.
    if (this.server.chunks.get(digest)?.length !== body.length) this.server.chunks.set(digest, body);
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

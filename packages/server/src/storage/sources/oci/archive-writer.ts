/** Turns the folder that `skopeo copy dir:` has filled into an OCI archive. */
import { constants } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import { compressionOf } from '../../../host/archive-compression.ts';
import { encodePaxRecords, encodeTarHeader, tarEnd, tarPadding, tarPaddingBytes } from '../../../util/tar.ts';
import { type Blob, decompress, readBlob, wholeFile } from './blob.ts';
import { damaged } from './errors.ts';
import { privateAnnotation, referenceAnnotation } from './image.ts';
import {
  artifactProblem,
  assertRunnable,
  blobPath,
  diffIdsOf,
  digestOf,
  listOf,
  maxDocumentBytes,
  nodeArchitectures,
  objectOf,
  parseJson,
  requireDigest,
} from './manifest.ts';

export interface ArchiveOptions {
  readonly reference: string;
  readonly isPrivate?: boolean;
  /** Stores the layers uncompressed, so that each later use saves that work. */
  readonly decompresses: boolean;
  /** Called before each write, and rejects if there is no space for it. */
  readonly takeSpace: (bytes: number) => Promise<void>;
  readonly signal: AbortSignal;
  readonly onProgress: (fraction: number) => void;
}

type Write = (bytes: Buffer) => Promise<void>;

class TarFile {
  private position = 0;

  constructor(
    private readonly file: FileHandle,
    private readonly takeSpace: ArchiveOptions['takeSpace'],
  ) {}

  private async write(bytes: Buffer, position: number): Promise<void> {
    await this.takeSpace(bytes.length);
    for (let done = 0; done < bytes.length;)
      done += (await this.file.write(bytes, done, bytes.length - done, position + done)).bytesWritten;
  }

  /** Adds a file and returns its size. The header has a fixed length, and is written once the size is known. */
  async add(path: string, fill: (write: Write) => Promise<void>): Promise<number> {
    const start = this.position + headerOf(path, 0).length;
    let size = 0;
    await fill(async (bytes) => {
      await this.write(bytes, start + size);
      size += bytes.length;
    });
    await this.write(headerOf(path, size), this.position);
    this.position = start + size + tarPaddingBytes(size);
    return size;
  }

  end = (): Promise<void> => this.write(tarEnd, this.position);
}

/** The pax records hold what a ustar header cannot: a SHA-512 name, and a size of 8 GiB or more. */
function headerOf(name: string, size: number): Buffer {
  const records = encodePaxRecords([
    ['path', name],
    ['size', String(size)],
  ]);
  return Buffer.concat([
    encodeTarHeader({ name: 'header', type: 'x', mode: 0o644, size: records.length }),
    records,
    tarPadding(records.length),
    encodeTarHeader({ name, type: '0', mode: 0o644, size }),
  ]);
}

/** skopeo is sandboxed because it talks to the registry, so its output is as untrusted as the image. */
async function withFile<T>(folder: string, name: string, work: (blob: Blob) => Promise<T>): Promise<T> {
  const file = await open(
    join(folder, name),
    constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK,
  );
  try {
    return await work(await wholeFile(file));
  } finally {
    await file.close();
  }
}

const readDocument = (folder: string, name: string): Promise<Buffer> =>
  withFile(folder, name, (blob) => {
    if (blob.size > maxDocumentBytes) throw damaged(`${name} is too large`);
    return readBlob(blob);
  });

const mediaType = (name: string): string => `application/vnd.oci.image.${name}`;
const layerSuffixes: Readonly<Record<string, string>> = { gz: '+gzip', zst: '+zstd' };
const fileOf = (digest: string): string => digest.slice(digest.indexOf(':') + 1);

/** Returns the digest of the manifest that was downloaded. Throws ImageProblem. */
export async function writeArchive(folder: string, target: string, options: ArchiveOptions): Promise<string> {
  const manifestBytes = await readDocument(folder, 'manifest.json');
  const manifest = objectOf(parseJson(manifestBytes, 'the manifest'));
  const problem = artifactProblem(manifest);
  if (problem) throw problem;
  const configBytes = await readDocument(folder, fileOf(requireDigest(objectOf(manifest.config).digest)));
  const config = objectOf(parseJson(configBytes, 'the configuration'));
  assertRunnable(config, nodeArchitectures());
  const digests = listOf(manifest.layers).map((layer) => requireDigest(objectOf(layer).digest));
  const diffIds = diffIdsOf(config, digests.length);
  const file = await open(target, 'wx', 0o644);
  try {
    const tar = new TarFile(file, options.takeSpace);
    const json = (value: object) => Buffer.from(JSON.stringify(value));
    const add = (path: string, bytes: Buffer) => tar.add(path, (write) => write(bytes));
    const addBlob = async (type: string, bytes: Buffer) => ({
      mediaType: mediaType(type),
      digest: digestOf(bytes),
      size: await add(blobPath(digestOf(bytes)), bytes),
    });
    await add('oci-layout', json({ imageLayoutVersion: '1.0.0' }));
    const layers = new Map<string, object>();
    for (const [index, layer] of digests.entries()) {
      options.onProgress(index / digests.length);
      if (!layers.has(layer))
        layers.set(layer, await addLayer(tar, folder, layer, diffIds[index] ?? '', options));
    }
    const image = {
      schemaVersion: 2,
      mediaType: mediaType('manifest.v1+json'),
      config: await addBlob('config.v1+json', configBytes),
      layers: digests.map((layer) => layers.get(layer)),
    };
    const annotations = {
      'org.opencontainers.image.ref.name': 'latest',
      [referenceAnnotation]: options.reference,
      ...(options.isPrivate ? { [privateAnnotation]: 'true' } : {}),
    };
    const entry = { ...(await addBlob('manifest.v1+json', json(image))), annotations };
    await add('index.json', json({ schemaVersion: 2, manifests: [entry] }));
    await tar.end();
  } finally {
    await file.close();
  }
  return digestOf(manifestBytes);
}

function addLayer(
  tar: TarFile,
  folder: string,
  layerDigest: string,
  diffId: string,
  options: ArchiveOptions,
) {
  return withFile(folder, fileOf(layerDigest), async (blob) => {
    // Some builders declare another compression than they use.
    const compression = await compressionOf(blob.file);
    const suffix = options.decompresses ? undefined : layerSuffixes[compression ?? ''];
    const digest = suffix ? layerDigest : diffId;
    const size = await tar.add(blobPath(digest), (write) =>
      decompress(blob, suffix ? undefined : compression, write, options.signal),
    );
    return { mediaType: mediaType(`layer.v1.tar${suffix ?? ''}`), digest, size };
  });
}

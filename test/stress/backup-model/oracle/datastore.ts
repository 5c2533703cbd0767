/** Reads deduplicated backups in the format of Proxmox Backup Server, from a directory or from a bucket. */
import { createDecipheriv } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Content, Contents } from '../model.ts';
import { diskContent } from './disk-content.ts';
import { readPxar } from './pxar.ts';
import { cachedByFile, runTool } from './tools.ts';

export interface DatastoreFiles {
  /** Returns the paths of at least all manifests. */
  paths(): Iterable<string>;
  /** Returns the same buffer for as long as the file is unchanged. */
  read(path: string): Buffer | undefined;
}

export const bucketFiles = (objects: ReadonlyMap<string, Buffer>): DatastoreFiles => ({
  paths: () => objects.keys(),
  read: (path) => objects.get(path),
});

export function directoryFiles(root: string): DatastoreFiles {
  const below = (path: string, recursive = false): string[] =>
    existsSync(join(root, path))
      ? readdirSync(join(root, path), { recursive, encoding: 'utf8' }).map((name) => `${path}/${name}`)
      : [];
  const readFile = cachedByFile((path) => readFileSync(path));
  return {
    paths: () => [...below('vm', true), ...below('ct', true)],
    read(path) {
      // A chunk in the trash of an unfinished garbage collection still belongs to the datastore.
      const trashed = () => below('.trash').map((folder) => `${folder}/${path.split('/').at(-1)}`);
      const exists = (candidate: string) => existsSync(join(root, candidate));
      const found = exists(path) ? path : trashed().find(exists);
      return found === undefined ? undefined : readFile(join(root, found));
    },
  };
}

interface DecodedBackup {
  readonly contents: Contents;
  /** The encryption key, if any. */
  readonly key: Buffer | undefined;
  /** The files that the backup was decoded from, by path. */
  readonly sources: ReadonlyMap<string, Buffer>;
}

const manifestName = 'index.json.blob';

const blobKinds: Readonly<Record<string, { isCompressed: boolean; isEncrypted: boolean }>> = {
  '42ab3807be8370a1': { isCompressed: false, isEncrypted: false },
  '31b958426fb6a37f': { isCompressed: true, isEncrypted: false },
  '7b6785be222d4cf0': { isCompressed: false, isEncrypted: true },
  e6591bbf0bbfd80b: { isCompressed: true, isEncrypted: true },
};

export class DatastoreReader {
  private readonly decoded = new Map<string, DecodedBackup>();

  constructor(
    private readonly files: DatastoreFiles,
    private readonly keys: readonly Buffer[],
  ) {}

  list(): string[] {
    const manifests = [...this.files.paths()].filter((path) =>
      /^(vm|ct)\/.*Z\/index\.json\.blob$/.test(path),
    );
    const names = manifests.map((path) => path.slice(0, -manifestName.length - 1));
    for (const name of this.decoded.keys()) if (!names.includes(name)) this.decoded.delete(name);
    return names;
  }

  /** Throws if any part of the backup is missing or cannot be decoded. */
  read(name: string): DecodedBackup {
    const known = this.decoded.get(name);
    const isUnchanged = ([path, bytes]: [string, Buffer]) => {
      const current = this.files.read(path);
      return current === bytes || current?.equals(bytes);
    };
    if (known && [...known.sources].every(isUnchanged)) return known;
    const backup = this.decode(name);
    this.decoded.set(name, backup);
    return backup;
  }

  private decode(name: string): DecodedBackup {
    const sources = new Map<string, Buffer>();
    let key: Buffer | undefined;
    const load = (path: string): Buffer => {
      const bytes = this.files.read(path);
      if (!bytes) throw new Error(`${path} is missing`);
      sources.set(path, bytes);
      return bytes;
    };
    const loadBlob = (path: string): Buffer => {
      const blob = load(path);
      const kind = blobKinds[blob.toString('hex', 0, 8)];
      if (!kind) throw new Error(`${path} is not a blob`);
      let input = blob.subarray(12);
      // All parts of a backup must use the same key.
      if (kind.isEncrypted) [input, key] = decrypt(path, input, key ? [key] : this.keys);
      return kind.isCompressed ? runTool('zstd', ['-dc'], { input }) : input;
    };
    const manifest = JSON.parse(loadBlob(`${name}/${manifestName}`).toString()) as {
      files: { filename: string }[];
    };
    const contents: Record<string, Content> = {};
    for (const { filename } of manifest.files) {
      const path = `${name}/${filename}`;
      const data = filename.endsWith('.blob')
        ? loadBlob(path)
        : Buffer.concat(chunkPaths(filename, load(path)).map(loadBlob));
      const disk = /^drive-(\w+)\.img\.fidx$/.exec(filename)?.[1];
      if (disk) contents[disk] = diskContent(data);
      if (filename === 'root.pxar.didx') Object.assign(contents, readPxar(data));
    }
    return { contents, key, sources };
  }
}

/** After its header, a fixed index has only digests. A dynamic index has an 8-byte offset before each digest. */
function chunkPaths(filename: string, index: Buffer): string[] {
  const entrySize = filename.endsWith('.fidx') ? 32 : 40;
  const paths: string[] = [];
  for (let end = 4096 + entrySize; end <= index.length; end += entrySize) {
    const digest = index.toString('hex', end - 32, end);
    paths.push(`.chunks/${digest.slice(0, 4)}/${digest}`);
  }
  return paths;
}

/** `sealed` holds the IV, the tag and the ciphertext. Returns the plaintext and the key that fits. */
function decrypt(path: string, sealed: Buffer, keys: readonly Buffer[]): [Buffer, Buffer] {
  for (const key of keys.toReversed()) {
    const cipher = createDecipheriv('aes-256-gcm', key, sealed.subarray(0, 16));
    const data = cipher.setAuthTag(sealed.subarray(16, 32)).update(sealed.subarray(32));
    try {
      cipher.final();
      return [data, key];
    } catch {
      // The tag does not match, so try the next key.
    }
  }
  throw new Error(`no key decrypts ${path}`);
}

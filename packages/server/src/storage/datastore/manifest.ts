/**
 * `index.json.blob`: names the files of a backup with their checksums. It comes last: a folder without it is not a backup yet, or
 * not any more. It is never encrypted, so that a backup can be listed without its key.
 */
import { msg } from '@ryokan/api/text.ts';
import { decodeBlob, encodeBlob } from './blob.ts';
import { DamageError } from './damage.ts';
import type { DataKey } from './data-key.ts';

export const manifestFile = 'index.json.blob';

export type SnapshotType = 'vm' | 'ct';

export interface ManifestEntry {
  readonly filename: string;
  /** Of an index: bytes of the disk or stream. Of a blob: bytes of the file. */
  readonly size: number;
  /** Hexadecimal SHA-256. */
  readonly csum: string;
  readonly 'crypt-mode': 'none' | 'sign-only' | 'encrypt';
}

export interface Manifest {
  readonly 'backup-type': string;
  readonly 'backup-id': string;
  /** Seconds since the epoch. */
  readonly 'backup-time': number;
  readonly files: readonly ManifestEntry[];
  readonly signature: string | null;
  /** What may be changed later: notes, the result of a verification; and the fingerprint of the key. */
  readonly unprotected?: Readonly<Record<string, unknown>>;
}

export interface ManifestOf {
  /** `host` for what belongs to a node; its id is a name. */
  readonly type: SnapshotType | 'host';
  readonly vmid: number | string;
  readonly time: number;
  readonly files: readonly ManifestEntry[];
  readonly key?: DataKey | undefined;
  readonly unprotected?: Readonly<Record<string, unknown>>;
}

/** The copy of the data key for the owner of the master key: the one file of an encrypted backup that has no need of it. */
export const masterBlob = 'rsa-encrypted.key';

/** The key that a file of a backup is encrypted with. */
export const keyFor = (name: string, key: DataKey | undefined): DataKey | undefined =>
  name.startsWith(masterBlob) ? undefined : key;

/** Adds that copy, where there is a master key. */
export async function addMasterBlob(
  backup: { addBlob(name: string, data: Buffer): Promise<void> },
  key: DataKey | undefined,
): Promise<void> {
  const data = key?.forMaster();
  if (data) await backup.addBlob(masterBlob, data);
}

export const entryOf = (
  filename: string,
  size: number,
  csum: string,
  key: DataKey | undefined,
): ManifestEntry => ({ filename, size, csum, 'crypt-mode': keyFor(filename, key) ? 'encrypt' : 'none' });

/** The manifest of a new backup, signed where there is a key. */
export function newManifest({ type, vmid, time, files, key, unprotected }: ManifestOf): Manifest {
  const content = { 'backup-type': type, 'backup-id': String(vmid), 'backup-time': time, files };
  return {
    ...content,
    signature: key ? key.sign(canonical(content)) : null,
    unprotected: { ...unprotected, ...(key ? { 'key-fingerprint': key.fingerprint } : {}) },
  };
}

export const encodeManifest = (manifest: Manifest): Promise<Buffer> =>
  encodeBlob(Buffer.from(JSON.stringify(manifest)));

/** Rejects when it is damaged, or was changed by somebody without the key. */
export async function decodeManifest(blob: Buffer, key?: DataKey): Promise<Manifest> {
  const manifest = JSON.parse((await decodeBlob(blob)).toString('utf8')) as Manifest;
  const { signature, unprotected, ...content } = manifest;
  const isOurs = key !== undefined && unprotected?.['key-fingerprint'] === key.fingerprint;
  if (isOurs && signature && signature !== key.sign(canonical(content)))
    throw new DamageError(
      msg(
        'backup.signature',
      )`The list of the backup's files does not match its signature. Restore another backup`,
    );
  return manifest;
}

/** One text for one value: keys in order, nothing between them. */
function canonical(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(canonical).join(',')}]`;
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  const entries = Object.entries(value).filter(([, one]) => one !== null && one !== undefined);
  const parts = entries
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, one]) => `"${key}":${canonical(one)}`);
  return `{${parts.join(',')}}`;
}

/** The file's entry, when its checksum is that of the index. */
export function demandIndex(
  files: readonly ManifestEntry[],
  filename: string,
  file: Buffer | undefined,
): Buffer {
  const entry = files.find((one) => one.filename === filename);
  if (entry && file?.subarray(32, 64).toString('hex') === entry.csum) return file;
  throw new DamageError(
    msg('backup.indexMissing')`The backup is damaged: '${filename}' is missing. Restore another backup`,
  );
}

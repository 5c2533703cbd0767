/**
 * The backup manifest (`index.json.blob`), which lists the files of a backup with their checksums. It is
 * written last, so a directory without a manifest is a backup that is unfinished or being removed. The
 * manifest is never encrypted, so that backups can be listed without their key.
 */
import { msg } from '@ryokan/api/text.ts';
import { decodeBlob, encodeBlob } from './blob.ts';
import { DamageError } from './damage.ts';
import type { DataKey, DatastoreKeys } from './data-key.ts';
import { sha256, sizeInHeader } from './index-file.ts';

export const manifestFile = 'index.json.blob';

export type SnapshotType = 'vm' | 'ct';

export interface ManifestEntry {
  readonly filename: string;
  /** Size in bytes of the disk or stream (for an index) or of the file itself (for a blob). */
  readonly size: number;
  /** SHA-256 checksum in hex. */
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
  /**
   * Unsigned metadata. Holds the key fingerprint and the fields that may change later, such as notes and the
   * verification result.
   */
  readonly unprotected?: Readonly<Record<string, unknown>>;
}

export interface ManifestInput {
  /** Backups of a node use the type `host`, and their `vmid` is a name. */
  readonly type: SnapshotType | 'host';
  readonly vmid: number | string;
  readonly time: number;
  readonly files: readonly ManifestEntry[];
  readonly key?: DataKey | undefined;
  readonly unprotected?: Readonly<Record<string, unknown>>;
}

/**
 * Blob that holds the data key encrypted with the master key. It is the only data blob of an encrypted backup
 * that can be read without the data key.
 */
export const masterBlob = 'rsa-encrypted.key';

/** Returns the key with which a file of a backup is encrypted, if any. */
export const keyFor = (name: string, key: DataKey | undefined): DataKey | undefined =>
  name.startsWith(masterBlob) ? undefined : key;

/** Adds the encrypted copy of the data key to a backup, if a master key is configured. */
export async function addMasterBlob(
  backup: { addBlob(name: string, data: Buffer): Promise<void> },
  key: DataKey | undefined,
): Promise<void> {
  const data = key?.encryptWithMasterKey();
  if (data) await backup.addBlob(masterBlob, data);
}

/**
 * The master key blob is marked as encrypted too, as proxmox-backup-client does. An `encrypted-only` sync job skips a
 * backup with any other entry.
 */
export const entryOf = (
  filename: string,
  size: number,
  csum: string,
  key: DataKey | undefined,
): ManifestEntry => ({ filename, size, csum, 'crypt-mode': key ? 'encrypt' : 'none' });

/** Builds the manifest of a new backup and signs it if a key is given. */
export function newManifest({ type, vmid, time, files, key, unprotected }: ManifestInput): Manifest {
  const content = { 'backup-type': type, 'backup-id': String(vmid), 'backup-time': time, files };
  return {
    ...content,
    signature: key ? key.sign(canonicalJson(content)) : null,
    unprotected: { ...unprotected, ...(key ? { 'key-fingerprint': key.fingerprint } : {}) },
  };
}

/** Unsigned field that marks a backup whose data is incomplete. See integrity/lost-data.ts. */
export const lostDataField = 'ryokan-lost-data';

/**
 * Returns the unsigned field for the result of a verification. Proxmox Backup Server ignores the result unless the
 * UPID has its own format, with a task number before the start time.
 */
export const verificationRecord = (state: 'ok' | 'failed', upid: string) => ({
  [lostDataField]: undefined,
  verify_state: { state, upid: upid.replace(/^(?:[^:]+:){4}/, (start) => `${start}00000000:`) },
});

export const isVerificationFailed = ({ unprotected }: Manifest): boolean =>
  (unprotected?.verify_state as { readonly state?: string } | undefined)?.state === 'failed';

export const encodeManifest = (manifest: Manifest): Promise<Buffer> =>
  encodeBlob(Buffer.from(JSON.stringify(manifest)));

/** Parses a manifest without checking its signature. Rejects if it is corrupt. */
export async function decodeManifest(blob: Buffer): Promise<Manifest> {
  return JSON.parse((await decodeBlob(blob)).toString('utf8')) as Manifest;
}

export interface OpenedManifest {
  readonly manifest: Manifest;
  /** The key that signed the backup. Undefined if the backup is not signed or the key is not available. */
  readonly key: DataKey | undefined;
}

/** Parses a manifest and selects its key. Rejects if it is corrupt or lacks a valid signature of that key. */
export async function openManifest(blob: Buffer, keys: DatastoreKeys): Promise<OpenedManifest> {
  const manifest = await decodeManifest(blob);
  const { signature, unprotected, ...content } = manifest;
  const isSignedWith = (key: DataKey | undefined) => key?.sign(canonicalJson(content)) === signature;
  const fingerprint = unprotected?.['key-fingerprint'];
  // Early versions of Proxmox Backup Server did not record the fingerprint.
  if (typeof fingerprint !== 'string')
    return { manifest, key: isSignedWith(keys.key) ? keys.key : undefined };
  const key = fingerprint === keys.key?.fingerprint ? keys.key : keys.findKey?.(fingerprint);
  if (!key || isSignedWith(key)) return { manifest, key };
  throw new DamageError(
    msg`[backup.signature] the list of the backup's files does not match its signature. Restore another backup`,
  );
}

/** Serializes a value as canonical JSON, with sorted keys and no whitespace. */
function canonicalJson(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(canonicalJson).join(',')}]`;
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  const entries = Object.entries(value).filter(
    ([, fieldValue]) => fieldValue !== null && fieldValue !== undefined,
  );
  const parts = entries
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, fieldValue]) => `"${key}":${canonicalJson(fieldValue)}`);
  return `{${parts.join(',')}}`;
}

/** Returns the index file if it matches its manifest entry. Throws if the file is missing or does not match. */
export function requireValidIndex(
  files: readonly ManifestEntry[],
  filename: string,
  file: Buffer | undefined,
): Buffer {
  const entry = files.find((candidate) => candidate.filename === filename);
  if (!entry || !file) throw missingFile(filename);
  // The checksum of a fixed index does not cover the disk size.
  const hasSize = !filename.endsWith('.fidx') || sizeInHeader(file) === entry.size;
  if (hasSize && file.subarray(32, 64).toString('hex') === entry.csum) return file;
  throw mismatchedFile(filename);
}

/**
 * Returns the content of a blob, or undefined if the manifest does not list it. Rejects if the file that
 * `load` returns is missing or is not the one in the manifest.
 */
export async function readBlob(
  { files, key }: { readonly files: readonly ManifestEntry[]; readonly key?: DataKey | undefined },
  name: string,
  load: (filename: string) => Promise<Buffer | undefined>,
): Promise<Buffer | undefined> {
  const entry = files.find(({ filename }) => filename === `${name}.blob`);
  if (!entry) return undefined;
  const blob = await load(entry.filename);
  if (!blob) throw missingFile(entry.filename);
  // Some third-party clients leave the checksum of a blob empty.
  if (entry.csum && sha256(blob).toString('hex') !== entry.csum) throw mismatchedFile(entry.filename);
  return decodeBlob(blob, key);
}

const missingFile = (filename: string) =>
  new DamageError(
    msg`[backup.indexMissing] the backup is damaged: '${filename}' is missing. Restore another backup`,
  );

const mismatchedFile = (filename: string) =>
  new DamageError(
    msg`[backup.fileMismatch] the backup is damaged: '${filename}' does not match the manifest. Restore another backup`,
  );

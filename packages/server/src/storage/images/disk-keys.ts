/**
 * Per-guest keys for encrypted disks. The keys are encrypted with a cluster key and kept in the config store,
 * so that every node can open a guest's disks. Deleting a guest does not delete its key, because the disks
 * may remain or be restored from a backup of the storage.
 */

import { createCipheriv, createDecipheriv, createHmac, randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { type ConfigStore, update, type Write } from '../../config-store/store.ts';
import { ensureDir, readTextIfPresent, writeFileAtomic } from '../../host/files.ts';
import type { KeyFile } from '../core/driver.ts';
import { DataKey } from '../datastore/data-key.ts';

const clusterKeyPath = catalog.diskMasterKey.path();
const pathOf = (vmid: number): string => catalog.diskKey.path(vmid);
const [ivSize, tagSize] = [12, 16];

export interface DiskKeyContext {
  readonly store: ConfigStore;
  readonly paths: { readonly root: string };
  readonly node: string;
}

/** Returns a guest's disk key in base64, generating it on first use. */
export async function diskKey(context: DiskKeyContext, vmid: number): Promise<string> {
  const clusterKey = await readOrCreate(context, clusterKeyPath, () => randomBytes(32));
  const sealed = await readOrCreate(context, pathOf(vmid), () => seal(clusterKey, randomBytes(32), vmid));
  return unseal(clusterKey, sealed, vmid).toString('base64');
}

export const haveSameKey = async (context: DiskKeyContext, a: number, b: number): Promise<boolean> =>
  a === b || (await diskKey(context, a)) === (await diskKey(context, b));

export const hasDiskKey = (store: Pick<ConfigStore, 'get'>, vmid: number): boolean =>
  store.get(pathOf(vmid)) !== undefined;

/** Gives `to` the key of `from`, unless it has one. The snapshots of a disk open only with the key of their time. */
export async function shareDiskKey(context: DiskKeyContext, from: number, to: number): Promise<void> {
  const key = Buffer.from(await diskKey(context, from), 'base64');
  const clusterKey = await readOrCreate(context, clusterKeyPath, () => randomBytes(32));
  await readOrCreate(context, pathOf(to), () => seal(clusterKey, key, to));
}

/**
 * Returns the key for the backups of encrypted disks on a storage without a key, or undefined if no disk was ever
 * encrypted. Each storage has its own, because a second site gets the keys of the storages that are shared with it.
 */
export function automaticBackupKey(store: Pick<ConfigStore, 'get'>, storage: string): DataKey | undefined {
  const clusterKey = store.get(clusterKeyPath)?.text;
  if (clusterKey === undefined) return undefined;
  const hmac = createHmac('sha256', Buffer.from(clusterKey, 'base64'));
  return new DataKey(hmac.update(`backups on ${storage}`).digest());
}

/** Returns the ID of the key in QEMU. */
export const keyId = (vmid: number): string => `disk-key-${vmid}`;

/** Writes the key to a file that only root can read, for use by programs that run as root. */
export async function keyFile(context: DiskKeyContext, vmid: number): Promise<KeyFile> {
  const folder = join(context.paths.root, 'run', 'disk-keys');
  const path = join(folder, String(vmid));
  const key = await diskKey(context, vmid);
  if (readTextIfPresent(path) !== key) {
    await ensureDir(folder, { mode: 0o700 });
    await writeFileAtomic(path, key, { mode: 0o600 });
  }
  return { id: keyId(vmid), path };
}

/**
 * Returns the writes that add the keys of one config store to another, encrypted with the cluster key of the
 * target. `conflicts` lists the VMIDs for which the target has a different key. These keys are not written.
 */
export function importDiskKeys(
  source: Pick<ConfigStore, 'get' | 'list'>,
  target: Pick<ConfigStore, 'get'>,
): { writes: Write[]; conflicts: number[] } {
  const bytes = (text: string) => Buffer.from(text, 'base64');
  const sourceKey = source.get(clusterKeyPath)?.text;
  if (sourceKey === undefined) return { writes: [], conflicts: [] };
  const targetKey = target.get(clusterKeyPath)?.text ?? sourceKey;
  const writes: Write[] = [{ path: clusterKeyPath, text: targetKey }];
  const conflicts: number[] = [];
  for (const { path, text } of source.list('priv/disk-keys/')) {
    const vmid = Number(/\/(\d+)\.key$/.exec(path)?.[1]);
    if (!vmid) continue;
    const key = unseal(bytes(sourceKey), bytes(text), vmid);
    const present = target.get(path)?.text;
    if (present === undefined)
      writes.push({ path, text: seal(bytes(targetKey), key, vmid).toString('base64') });
    else if (!unseal(bytes(targetKey), bytes(present), vmid).equals(key)) conflicts.push(vmid);
  }
  return { writes, conflicts };
}

async function readOrCreate(
  { store, node }: DiskKeyContext,
  path: string,
  make: () => Buffer,
): Promise<Buffer> {
  if (!store.get(path))
    await update(store, path, (text) => text ?? make().toString('base64'), { author: node });
  return Buffer.from(store.get(path)?.text ?? '', 'base64');
}

/**
 * Encrypts a key with AES-256-GCM and returns the IV, tag and ciphertext. The VMID is authenticated as
 * additional data.
 */
function seal(clusterKey: Buffer, key: Buffer, vmid: number): Buffer {
  const iv = randomBytes(ivSize);
  const cipher = createCipheriv('aes-256-gcm', clusterKey, iv).setAAD(Buffer.from(String(vmid)));
  const sealed = Buffer.concat([cipher.update(key), cipher.final()]);
  return Buffer.concat([iv, cipher.getAuthTag(), sealed]);
}

function unseal(clusterKey: Buffer, sealed: Buffer, vmid: number): Buffer {
  try {
    const decipher = createDecipheriv('aes-256-gcm', clusterKey, sealed.subarray(0, ivSize))
      .setAAD(Buffer.from(String(vmid)))
      .setAuthTag(sealed.subarray(ivSize, ivSize + tagSize));
    return Buffer.concat([decipher.update(sealed.subarray(ivSize + tagSize)), decipher.final()]);
  } catch (cause) {
    throw new RyokanError(
      'failed',
      msg`[storage.diskKeyDamaged] the key of the encrypted disks of guest ${vmid} is damaged. Restore the configuration from a copy`,
      { cause },
    );
  }
}

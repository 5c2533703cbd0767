/**
 * Keeps real copies of Ceph's configuration and keys in /etc/ceph, so that Ceph starts without Ryokan and etcd.
 * Files that Ryokan did not write are never replaced.
 */

import { existsSync, lstatSync, readlinkSync } from 'node:fs';
import { rename, rm } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { skipInDryRun } from '../../config-store/dry-run.ts';
import { update } from '../../config-store/store.ts';
import { ensureDir, readTextIfPresent, type WriteOptions, writeFileAtomic } from '../../host/files.ts';
import { managesMachine } from '../../host/process/systemd.ts';
import { findUser } from '../../host/process/users.ts';
import { managedConfHeader as header } from '../../storage/tools/managed-ceph.ts';
import { KeyedQueue } from '../../util/keyed-queue.ts';
import type { CephServices } from '../ceph-services.ts';
import { localDaemons } from '../daemons/daemon.ts';
import { assertCephInstalled, isCephInstalled } from '../version.ts';
import { CephConf } from './ceph-conf.ts';
import { cephDocuments, fsidOf, hasMonitors, isCephManaged, isPurged, readCephConf } from './documents.ts';

export type ConfigServices = Pick<CephServices, 'store' | 'paths'>;

export const localCephFiles = {
  conf: '/etc/ceph/ceph.conf',
  adminKeyring: '/etc/ceph/ceph.client.admin.keyring',
  crashKeyring: '/etc/ceph/ceph.client.crash.keyring',
} as const;

/**
 * Returns false for a node that shares /etc/ceph with the machine's other nodes, as in a development checkout. A lab
 * node has its own folders mounted there.
 */
export const ownsCephFolders = ({ paths }: Pick<CephServices, 'paths'>): boolean =>
  managesMachine(paths) ||
  ['/etc/ceph', '/var/lib/ceph'].every((folder) =>
    (readTextIfPresent('/proc/self/mountinfo') ?? '')
      .split('\n')
      .some((line) => line.split(' ')[4] === folder),
  );

export function assertOwnsCephFolders(services: Pick<CephServices, 'paths'>): void {
  if (ownsCephFolders(services)) return;
  throw new RyokanError(
    'state',
    msg`[ceph.sharedMachine] this node shares its machine with others (its data is not in the usual folder), so it does not manage Ceph there. Use an installed node or 'ryokan lab up --ceph'`,
  );
}

/** Returns the content of /etc/ceph/ceph.conf if Ryokan wrote it. */
export function readLocalCopy(): CephConf | undefined {
  if (!lstatSync(localCephFiles.conf, { throwIfNoEntry: false })?.isFile()) return undefined;
  const text = readTextIfPresent(localCephFiles.conf);
  return text?.startsWith(header) ? new CephConf(text.slice(header.length)) : undefined;
}

/**
 * Returns true if /etc/ceph is in use for something other than the cluster `fsid`: the administrator or cephadm wrote
 * the files, or daemons of an earlier cluster depend on them.
 */
export function hasForeignFiles(services: ConfigServices, fsid: string | undefined): boolean {
  const copy = readLocalCopy();
  if (copy) return fsidOf(copy) !== fsid && localDaemons().length > 0;
  const file = lstatSync(localCephFiles.conf, { throwIfNoEntry: false });
  const isStoreLink = file?.isSymbolicLink() && readlinkSync(localCephFiles.conf) === '/etc/pve/ceph.conf';
  if (file && !(isStoreLink && isCephManaged(services.store))) return true;
  const keyring = readTextIfPresent(localCephFiles.adminKeyring);
  return keyring !== undefined && keyring !== services.store.get(cephDocuments.adminKeyring)?.text;
}

/**
 * Returns true if `conf` has no monitors although this node's copy of it has some, as after the restore of an early
 * backup. The copy is then the only way to reach the cluster.
 */
export function hasLostMonitors(conf: CephConf): boolean {
  const copy = hasMonitors(conf) ? undefined : readLocalCopy();
  return copy !== undefined && hasMonitors(copy) && fsidOf(copy) === fsidOf(conf);
}

export function assertNoForeignFiles(services: ConfigServices, fsid: string | undefined): void {
  if (!hasForeignFiles(services, fsid)) return;
  const copy = readLocalCopy();
  if (copy && isPurged(services.store, fsidOf(copy)))
    throw new RyokanError(
      'state',
      msg`[ceph.purgedLeftovers] this node still has daemons of a Ceph cluster that was purged. Run 'pveceph purge' on it`,
    );
  throw copy && fsid === undefined ? configurationLostError() : foreignFilesError();
}

export const configurationLostError = (): RyokanError =>
  new RyokanError(
    'state',
    msg`[ceph.configurationLost] this node has daemons of a Ceph cluster that is missing from /etc/pve, as after the restore of an older configuration. Run 'pveceph init' on it to recover that cluster`,
  );

export const foreignFilesError = (): RyokanError =>
  new RyokanError(
    'state',
    msg`[ceph.foreignConfig] /etc/ceph on this node belongs to a Ceph cluster that is not managed here. If nothing uses ceph.conf and ceph.client.admin.keyring in it any more, move them away and try again`,
  );

/** Returns the configuration. Throws unless Ceph is installed and initialized and this node can use it. */
export function requireCeph(services: ConfigServices): CephConf {
  assertCephInstalled();
  const conf = readCephConf(services.store);
  // Clients match on the start of the message.
  if (!conf || !isCephManaged(services.store))
    throw new RyokanError(
      'state',
      msg`[ceph.notInitialized] pveceph configuration not initialized. Run 'pveceph setup' or 'pveceph init'`,
    );
  assertOwnsCephFolders(services);
  assertNoForeignFiles(services, fsidOf(conf));
  return conf;
}

/** Edits ceph.conf in the config store and updates this node's copy. `edit` runs again after a conflict. */
export async function updateCephConf(
  services: ConfigServices,
  author: string,
  edit: (conf: CephConf) => void,
): Promise<void> {
  const editText = (text: string | undefined) => {
    const conf = text === undefined ? requireCeph(services) : new CephConf(text);
    edit(conf);
    return conf.toString();
  };
  await update(services.store, cephDocuments.conf, editText, { author });
  await syncLocalFiles(services);
}

const queue = new KeyedQueue();

/**
 * Updates the copies from the config store. Does nothing if Ceph is not installed or not managed, or if /etc/ceph is
 * foreign. Copies stay when their documents disappear, because running daemons may still need them.
 */
export async function syncLocalFiles(services: ConfigServices): Promise<void> {
  if (!isCephManaged(services.store) || !isCephInstalled('ceph') || !ownsCephFolders(services)) return;
  if (skipInDryRun('updates the files in /etc/ceph')) return;
  await queue.run(['files'], async () => {
    // The daemon and a worker can write concurrently. Checking again keeps an older text from winning.
    while (await writeCopies(services));
  });
}

/** Returns true if it changed a file. */
async function writeCopies(services: ConfigServices): Promise<boolean> {
  const { store } = services;
  const conf = readCephConf(store);
  const fsid = conf && fsidOf(conf);
  if (!conf || !fsid || hasForeignFiles(services, fsid) || hasLostMonitors(conf)) return false;
  if (!existsSync('/etc/ceph')) await ensureDir('/etc/ceph');
  const previous = readLocalCopy();
  if (previous && fsidOf(previous) !== fsid) await setAsideCopies();
  const owner = findUser('ceph');
  const changed = [
    await writeIfChanged(localCephFiles.conf, header + conf.toString(), { mode: 0o644 }),
    await writeIfChanged(localCephFiles.adminKeyring, store.get(cephDocuments.adminKeyring)?.text, {
      mode: 0o600,
    }),
    await writeIfChanged(localCephFiles.crashKeyring, store.get(cephDocuments.crashKeyring)?.text, {
      mode: 0o600,
      ...(owner ? { owner } : {}),
    }),
  ];
  return changed.includes(true);
}

async function writeIfChanged(
  path: string,
  text: string | undefined,
  options: WriteOptions,
): Promise<boolean> {
  if (text === undefined) return false;
  // A link into /etc/pve is replaced without reading it, because this process may be serving that file system.
  if (lstatSync(path, { throwIfNoEntry: false })?.isFile() && readTextIfPresent(path) === text) return false;
  await writeFileAtomic(path, text, options);
  return true;
}

/** ceph.conf comes last, because its header marks the keyrings as copies too. */
const removalOrder = [localCephFiles.crashKeyring, localCephFiles.adminKeyring, localCephFiles.conf];

/** The copies of an earlier cluster may hold the only key to it, so they are renamed. */
async function setAsideCopies(): Promise<void> {
  const suffix = `replaced-${Date.now()}`;
  for (const path of removalOrder) if (existsSync(path)) await rename(path, `${path}.${suffix}`);
}

/** Removes the copies for a purge. Foreign files stay. */
export async function removeLocalFiles(services: ConfigServices): Promise<void> {
  if (!ownsCephFolders(services) || !readLocalCopy() || skipInDryRun('removes the files in /etc/ceph'))
    return;
  await queue.run(['files'], async () => {
    for (const path of removalOrder) await rm(path, { force: true });
  });
}

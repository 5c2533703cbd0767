/**
 * Mounts and unmounts network storages, builds their mount options, and write-protects mount points while
 * nothing is mounted.
 */

import { rmdir } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { urlHost } from '@ryokan/api/host-port.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { broadContentType } from '@ryokan/api/schema/storage-types.ts';
import { msg } from '@ryokan/api/text.ts';
import { ensureDir, makePublicFolders, writeFileAtomic } from '../../../host/files.ts';
import { type Mount, readMounts } from '../../../host/mount-table.ts';
import { assertNotUsedByConfined } from '../../../host/process/confine.ts';
import { ExecError, run } from '../../../host/process/exec.ts';
import { runTool } from '../../../host/process/tools.ts';
import { findUser, guestUser } from '../../../host/process/users.ts';
import { deadline } from '../../../util/deadline.ts';
import { mountPointOf } from '../../core/config/storage-config.ts';
import type { DriverHost, StorageConfig } from '../../core/driver.ts';
import { serverUnreachableError } from '../../core/errors.ts';

/** Timeouts for connecting to the server and for mounting. */
const connectTimeout = deadline(3000, 'load');
export const mountTimeout = deadline(30_000, 'load');

interface MountDescription {
  readonly storage: string;
  /** Mount source, for messages. */
  readonly source: string;
  readonly point: string;
  /** Returns true if this entry of the mount table is the storage's file system. */
  readonly isOwn: (mount: Mount) => boolean;
  /** Runs if the file system is already mounted. Rejects if that mount does not match the settings. */
  readonly assertCurrent?: () => Promise<void>;
  /** Runs before each mount. Rejects if the server does not respond. */
  readonly assertReachable: () => Promise<void>;
  /** Runs the mount program. */
  readonly attach: () => Promise<unknown>;
}

/** A file system on a single server, with a mount helper of the usual form. */
interface ShareDescription {
  readonly storage: string;
  readonly server: string;
  readonly port: number;
  /** Mount source as shown in the mount table, such as `server:/export` or `//server/share`. */
  readonly source: string;
  readonly point: string;
  readonly program: 'mount.nfs' | 'mount.cifs';
  /** Returns the mount options. Called before each mount. */
  readonly options: () => Promise<readonly string[]>;
}

function shareMount({
  storage,
  server,
  port,
  source,
  point,
  program,
  options,
}: ShareDescription): NetworkMount {
  return new NetworkMount({
    storage,
    source,
    point,
    isOwn: (mount) => mount.source === source,
    assertReachable: () =>
      canConnect(server, port).catch((cause: unknown) => {
        throw serverUnreachableError({ storage, server, port }, cause);
      }),
    attach: async () =>
      runTool(program, [source, point, '-o', (await options()).join(',')], { timeout: mountTimeout }),
  });
}

export const trimTrailingSlashes = (path: string): string => path.replace(/(?<!\/)\/+$/, '');

const portIn = (options: readonly string[], defaultPort: number): number =>
  Number(options.find((option) => option.startsWith('port='))?.slice(5) ?? defaultPort);

const holdsDisks = ({ properties }: StorageConfig): boolean =>
  splitList(properties.content ?? 'images')
    .map(broadContentType)
    .some((content) => content === 'images' || content === 'rootdir');

export function nfsMount(config: StorageConfig): NetworkMount {
  const { server = '', export: folder = '', options = '' } = config.properties;
  const userOptions = options.split(',').filter(Boolean);
  // Use a hard mount for disks, because a guest treats an I/O error as a disk failure. For content such as
  // ISO images, an error is better than blocking forever.
  const retryOptions = holdsDisks(config) ? ['hard'] : ['soft', 'timeo=100'];
  const host = urlHost(server);
  return shareMount({
    storage: config.storage,
    server,
    port: portIn(userOptions, 2049),
    source: `${host}:${trimTrailingSlashes(folder) || '/'}`,
    point: mountPointOf(config),
    program: 'mount.nfs',
    options: async () => [...retryOptions, 'retry=0', 'nosuid', 'nodev', ...userOptions],
  });
}

export function cifsMount(config: StorageConfig, host: DriverHost): NetworkMount {
  const {
    server = '',
    share = '',
    subdir = '',
    username,
    domain,
    smbversion,
    options = '',
  } = config.properties;
  const userOptions = options.split(',').filter(Boolean);
  assertNoCredentialOptions(userOptions);
  return shareMount({
    storage: config.storage,
    server,
    port: portIn(userOptions, 445),
    source: `//${server}/${share}${trimTrailingSlashes(subdir)}`,
    point: mountPointOf(config),
    program: 'mount.cifs',
    async options() {
      const owner = findUser(guestUser) ?? { uid: 0, gid: 0 };
      const ownership = [`uid=${owner.uid}`, `gid=${owner.gid}`, 'file_mode=0600', 'dir_mode=0711'];
      const version =
        smbversion === undefined || smbversion === 'default' ? [] : [`vers=${versionOf(smbversion)}`];
      const login =
        username === undefined
          ? ['guest']
          : [`credentials=${await writeCredentials(host, username, domain)}`];
      // The kernel detects a dead server after two echo intervals, and the default interval is one minute.
      // `nobrl` is needed because QEMU writes to byte ranges that it has locked, which an SMB server rejects.
      // This is safe, since a guest never runs on two nodes.
      // Without `closetimeo=0`, the kernel defers each close, and another hard link cannot be opened meanwhile.
      return [
        ...ownership,
        'closetimeo=0',
        'echo_interval=10',
        'nobrl',
        'nosuid',
        'nodev',
        ...version,
        ...userOptions,
        ...login,
      ];
    },
  });
}

/**
 * Rejects mount options that specify credentials. Such an option could name any file, which would be read as
 * root and sent to the server.
 */
function assertNoCredentialOptions(options: readonly string[]): void {
  const login = options.find((option) => /^(cred|pass|user|dom)/i.test(option));
  if (login === undefined) return;
  throw new RyokanError(
    'parameter',
    msg`[storage.loginOption] the mount option '${login.replace(/=.*/, '')}' is not allowed. Use the properties username, password and domain`,
  );
}

/** Converts an SMB version to the name that the kernel uses. */
const versionOf = (version: string): string => (version === '3.11' ? '3.1.1' : version);

/**
 * Writes the credentials to a file and returns its path. Credentials passed as mount options would be visible
 * in the process list.
 */
async function writeCredentials(host: DriverHost, username: string, domain?: string): Promise<string> {
  const lines = [`username=${username}`, `password=${host.secret('password') ?? ''}`];
  if (domain !== undefined) lines.push(`domain=${domain}`);
  const path = join(host.runFolder, 'credentials');
  await ensureDir(host.runFolder, { mode: 0o711 });
  await writeFileAtomic(path, `${lines.join('\n')}\n`, { mode: 0o400 });
  return path;
}

export class NetworkMount {
  constructor(private readonly description: MountDescription) {}

  get point(): string {
    return this.description.point;
  }

  /**
   * Mounts the share unless it is already mounted. Rejects with 'state' if the server does not respond or
   * something else is mounted there.
   */
  async mount(): Promise<void> {
    const { source, point, storage, isOwn, assertReachable, attach } = this.description;
    const present = await this.mounted();
    if (present !== undefined) {
      if (isOwn(present)) return this.description.assertCurrent?.();
      throw new RyokanError(
        'state',
        msg`[storage.otherMount] storage '${storage}' is offline: '${present.source}' is mounted at ${point}, not '${source}'`,
      );
    }
    await assertReachable();
    await makePublicFolders(point);
    await setImmutable(point, true);
    try {
      await attach();
    } catch (error) {
      // Another process mounted the share concurrently.
      const concurrent = await this.mounted();
      if (concurrent && isOwn(concurrent)) return;
      throw error instanceof ExecError ? this.failed(error) : error;
    }
  }

  async unmount(): Promise<void> {
    const { point } = this.description;
    const mount = await this.mounted();
    if (mount) await assertNotUsedByConfined(mount);
    // Pass the path as is. Resolving it would block if the server is down.
    if (mount) await run('umount', [point], { timeout: mountTimeout });
    await setImmutable(point, false);
    await rmdir(point).catch(() => {});
  }

  /** Unmounts a FUSE file system whose process has died, and returns true if it did. */
  async detachIfDisconnected(): Promise<boolean> {
    const { point, isOwn } = this.description;
    const present = await this.mounted();
    if (!present?.type.startsWith('fuse') || !isOwn(present)) return false;
    const isDisconnected = await run('stat', ['--file-system', point], { timeout: connectTimeout }).then(
      () => false,
      (error: unknown) => error instanceof ExecError && error.stderr.includes('not connected'),
    );
    if (isDisconnected)
      await run('umount', ['--lazy', '--no-canonicalize', point], { timeout: mountTimeout });
    return isDisconnected;
  }

  private mounted(): Promise<Mount | undefined> {
    return mountAt(this.description.point);
  }

  private failed(cause: ExecError): RyokanError {
    const { storage, source } = this.description;
    const reason = cause.stderr.trim().split('\n').at(-1) ?? cause.message;
    return new RyokanError(
      'state',
      msg`[storage.mountFailed] storage '${storage}' is offline: '${source}' cannot be mounted (${reason})`,
      { cause },
    );
  }
}

/** Reads the kernel's mount table and does not contact the server. */
export const mountAt = async (path: string): Promise<Mount | undefined> =>
  (await readMounts()).findLast(({ point }) => point === path);

/** Rejects if the server does not accept a connection in time. */
function canConnect(host: string, port: number): Promise<void> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host, port, timeout: connectTimeout.ms() }, () => {
      socket.destroy();
      resolve();
    });
    socket.on('timeout', () => socket.destroy(new Error('no answer')));
    socket.on('error', reject);
  });
}

/**
 * Sets or clears the immutable attribute on a mount point. While nothing is mounted, the attribute stops even
 * root from writing to the directory, so backups cannot fill the node's local disk. Errors are ignored
 * because not every file system supports the attribute.
 */
async function setImmutable(point: string, on: boolean): Promise<void> {
  await run('chattr', [on ? '+i' : '-i', point]).catch(() => {});
}

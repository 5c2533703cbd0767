/**
 * Inspects paths that may be on a network file system. Each access to a hung mount takes one of the few threads that
 * all file I/O of this process shares, and never returns it.
 */

import { readlink, realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readMounts } from '../../../host/mount-table.ts';
import { ExecError, run } from '../../../host/process/exec.ts';
import { deadline } from '../../../util/deadline.ts';
import { isWithin } from '../config/relative-paths.ts';

/** File systems that wait for a server, for other nodes or for a FUSE process. `autofs` may turn into any of them. */
const networkType =
  /^(?:nfs4?|cifs|smb3|ceph|9p|virtiofs|lustre|beegfs|gpfs|gfs2|ocfs2|autofs|fuse(?:\..+)?)$/;
const maxLinks = 40;

/** Leaves a NAS the time to spin up its disks. */
export const foreignMountTimeoutMs = 30_000;

/** Returns the type of the network file system that an absolute path leads to, if any. Never accesses that file system. */
export async function networkFileSystemOf(path: string): Promise<string | undefined> {
  return (await locate(path))?.type;
}

/** `mountPoint` is set if the path leads to the mount point itself. */
async function locate(path: string): Promise<{ type: string; mountPoint: string | undefined } | undefined> {
  const types = new Map((await readMounts()).map(({ point, type }) => [point, type]));
  const names = path.split('/').filter(Boolean);
  let current = '/';
  let links = 0;
  while (names.length > 0 && links <= maxLinks) {
    const next = join(current, names.shift() ?? '');
    if (networkType.test(types.get(next) ?? '')) {
      // An automounter has its mounts below its own directory.
      const above = [...types.keys()].filter((point) => isWithin(join(next, ...names), point));
      const type = types.get(above.sort((a, b) => b.length - a.length)[0] ?? next) ?? '';
      const mountPoint = names.length === 0 ? next : undefined;
      return networkType.test(type) ? { type, mountPoint } : undefined;
    }
    const target = await readlink(next).catch(() => undefined);
    if (target === undefined) current = next;
    else {
      links++;
      names.unshift(...target.split('/').filter(Boolean));
      if (target.startsWith('/')) current = '/';
    }
  }
  return undefined;
}

/** Callers share a lookup until its process has exited, so that unkillable processes do not pile up. */
const lookups = new Map<string, Promise<string>>();

/** Like `realpath`, but resolves a path on a network file system in another process, with a timeout. */
export async function realPathWithoutBlocking(path: string): Promise<string> {
  const found = await locate(path);
  if (!found) return realpath(path);
  // Every storage resolves /mnt and /srv, so a share that is mounted there must not be accessed.
  if (found.mountPoint !== undefined) return found.mountPoint;
  const lookup = lookups.get(path) ?? lookUp(path);
  lookups.set(path, lookup);
  return lookup;
}

function lookUp(path: string): Promise<string> {
  const timeout = deadline(foreignMountTimeoutMs, 'load').ms();
  return new Promise((resolve, reject) => {
    const text = msg`[storage.mountSilent] the file system of '${path}' does not respond. Check its server`;
    const timer = setTimeout(() => reject(new RyokanError('state', text)), timeout);
    const onError = (error: unknown) => {
      const isMissing = error instanceof ExecError && error.stderr.endsWith('No such file or directory\n');
      reject(isMissing ? Object.assign(new Error(`'${path}' does not exist`), { code: 'ENOENT' }) : error);
    };
    run('realpath', ['--canonicalize-existing', '--zero', '--', path], { timeout, waitForExitOnAbort: true })
      .finally(() => {
        clearTimeout(timer);
        lookups.delete(path);
      })
      .then(({ stdout }) => resolve(stdout.slice(0, -1)), onError);
  });
}

/** Detects a file system that no longer accepts writes. A healthy disk gets no I/O, so it can stay asleep. */
import { constants } from 'node:fs';
import { access, open, readFile, readlink, stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { errorCode } from '../files.ts';

/** O_TMPFILE, which Node.js does not define. The file has no name, so a crash leaves nothing behind. */
const unnamedFile = 0o20000000 | constants.O_DIRECTORY;
/** EACCES comes from a file server whose export is read-only, and EPERM from an immutable folder. */
const refusals: readonly string[] = ['EROFS', 'EIO', 'EACCES', 'EPERM'];

/** The error state in which each folder last accepted a write. An ext4 counts old errors until the next fsck. */
const passedStates = new Map<string, string>();

/** Returns false for a folder that is missing or merely full. */
export async function refusesWrites(folder: string): Promise<boolean> {
  try {
    await access(folder, constants.W_OK);
    // An XFS that has shut down fails here.
    const state = await errorState((await stat(folder)).dev);
    if (state === undefined || passedStates.get(folder) === state) return false;
    await (await open(folder, unnamedFile | constants.O_WRONLY, 0o600)).close();
    passedStates.set(folder, state);
    return false;
  } catch (error) {
    return refusals.includes(errorCode(error));
  }
}

/**
 * Since Linux 6.12, a failed ext4 stays mounted as `rw`, and only a write reveals the failure. Returns undefined
 * unless there is a reason to try one: the file system has counted an error or shut down, or its device is gone.
 */
async function errorState(device: number): Promise<string | undefined> {
  // The encoding of makedev(3). Major number 0 means that there is no single block device.
  const [major, minor] = [(device >>> 8) & 0xfff, (device & 0xff) | ((device >>> 12) & 0xfff00)];
  if (major === 0) return undefined;
  const link = await readlink(`/sys/dev/block/${major}:${minor}`).catch(() => undefined);
  if (link === undefined) return 'no device';
  const read = (name: string) => readFile(`/sys/fs/ext4/${basename(link)}/${name}`, 'utf8').catch(() => '0');
  // Linux 6.15 and later list this option after a shutdown, which need not count as an error.
  const options = await readFile(`/proc/fs/ext4/${basename(link)}/options`, 'utf8').catch(() => '');
  if (/^shutdown$/m.test(options)) return 'shutdown';
  const count = Number(await read('errors_count'));
  return count === 0 ? undefined : `${count} ${await read('last_error_time')}`;
}

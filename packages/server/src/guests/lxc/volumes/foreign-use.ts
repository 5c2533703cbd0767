/**
 * Detects images that are mounted by a container of another node on the same machine. This can happen when
 * both nodes share a storage. QEMU locks its images, but the kernel does not prevent an image from being
 * mounted twice.
 */
import { readdirSync, realpathSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readTextIfPresent } from '../../../host/files.ts';
import { readMounts } from '../../../host/mount-table.ts';
import { whileFlushing } from '../../../host/process/activity.ts';
import { commandLine } from '../../../host/process/procfs.ts';
import { isHeldExclusively } from '../../../storage/hardware/disks/read.ts';
import { waitUntil } from '../../../util/wait-until.ts';

/**
 * Throws 'state' if the image at `path` is used by a container outside `lxcPath`. `lxcPath` is the directory
 * of this node's containers.
 */
export async function assertNotMountedByOtherNode(path: string, lxcPath: string): Promise<void> {
  const devices = loopDevicesOf(path);
  if (devices.length === 0) return;
  for (const { pid, folder, name } of monitors()) {
    if (folder === lxcPath) continue;
    // The monitor process can exit at any time.
    const mounts = await readMounts(pid).catch(() => []);
    if (!mounts.some(({ source }) => devices.includes(source))) continue;
    throw new RyokanError(
      'state',
      msg`[lxc.imageInUse] container ${name} of another node (${folder}) is using the image '${path}'. Stop that container first`,
    );
  }
}

/**
 * Timeout for the kernel to unmount a container's images. The unmount can happen shortly after the last
 * process exits, and data is not fully flushed until then.
 */
const releaseTimeoutMs = 15_000;

/**
 * Waits until an image file or device is no longer mounted, so that another node can mount it. Rejects with
 * 'state' on timeout.
 */
export async function waitForImageUnmount(path: string): Promise<void> {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (!stats || stats.isDirectory()) return;
  const isMounted = async () => (stats.isFile() ? loopDevicesOf(path).length > 0 : isHeldExclusively(path));
  const polling = { intervalMs: 10, timeoutMs: releaseTimeoutMs, keepsWaiting: whileFlushing(5000) };
  if (await waitUntil(async () => !(await isMounted()), polling)) return;
  throw new RyokanError(
    'state',
    msg`[lxc.imageStillInUse] the image '${path}' is still mounted on this node`,
  );
}

/** Compares an image file only by its name, because access to a network file system could block the daemon. */
export async function mayBeMounted(path: string): Promise<boolean> {
  if (path.startsWith('/dev/') && (await isHeldExclusively(path))) return true;
  return findLoopDevices((file) => basename(file) === basename(path)).length > 0;
}

export function loopDevicesOf(path: string): string[] {
  const real = realpathSync(path);
  return findLoopDevices((file) => file === real);
}

function findLoopDevices(matches: (backingFile: string) => boolean): string[] {
  return readdirSync('/sys/block')
    .filter((name) => name.startsWith('loop'))
    .filter((name) => matches(readTextIfPresent(`/sys/block/${name}/loop/backing_file`)?.trimEnd() ?? ''))
    .map((name) => `/dev/${name}`);
}

interface Monitor {
  readonly pid: number;
  readonly folder: string;
  readonly name: string;
}

/**
 * Returns the LXC monitor processes of all containers on this machine, identified by a title such as
 * `[lxc monitor] /var/lib/lxc 100`.
 */
function monitors(): Monitor[] {
  return readdirSync('/proc').flatMap((pid) => {
    if (!/^\d+$/.test(pid)) return [];
    const title = commandLine(Number(pid)).join(' ');
    const [, folder, name] = /^\[lxc monitor\] (\/.*) (\S+)$/.exec(title) ?? [];
    return folder === undefined || name === undefined ? [] : [{ pid: Number(pid), folder, name }];
  });
}

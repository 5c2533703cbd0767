/**
 * Images that a container of another node on this machine has mounted, which happens with a storage that both nodes use.
 * QEMU locks the images of its guests; the kernel mounts one twice without a word.
 */
import { readdirSync, realpathSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readTextIfPresent } from '../../../host/files.ts';
import { readMounts } from '../../../host/mount-table.ts';
import { commandLine } from '../../../host/process/procfs.ts';

/** Throws 'state' when a container outside `lxcPath`, the folder of this node's containers, uses the image at `path`. */
export async function demandNotForeign(path: string, lxcPath: string): Promise<void> {
  const devices = loopDevicesOf(path);
  if (devices.length === 0) return;
  for (const { pid, folder, name } of monitors()) {
    if (folder === lxcPath) continue;
    // It may end at any moment.
    const mounts = await readMounts(pid).catch(() => []);
    if (!mounts.some(({ source }) => devices.includes(source))) continue;
    throw new RyokanError(
      'state',
      msg(
        'lxc.imageInUse',
      )`Container ${name} of another node (${folder}) is using the image '${path}'. Stop that container first.`,
    );
  }
}

/** The kernel may unmount a container's images a moment after its last process: only then all is written out. */
const releasePatience = 15_000;

/** Waits until no container has this image mounted any more: another node is about to. Rejects with 'state' after some time. */
export async function untilReleased(path: string): Promise<void> {
  for (const end = Date.now() + releasePatience; loopDevicesOf(path).length > 0; await sleep(10))
    if (Date.now() > end)
      throw new RyokanError(
        'state',
        msg('lxc.imageStillInUse')`The image '${path}' is still mounted on this node`,
      );
}

function loopDevicesOf(path: string): string[] {
  const real = realpathSync(path);
  return readdirSync('/sys/block')
    .filter((name) => name.startsWith('loop'))
    .filter((name) => readTextIfPresent(`/sys/block/${name}/loop/backing_file`)?.trimEnd() === real)
    .map((name) => `/dev/${name}`);
}

interface Monitor {
  readonly pid: number;
  readonly folder: string;
  readonly name: string;
}

/** LXC's monitors of all containers on this machine: `[lxc monitor] /var/lib/lxc 100`. */
function monitors(): Monitor[] {
  return readdirSync('/proc').flatMap((pid) => {
    if (!/^\d+$/.test(pid)) return [];
    const title = commandLine(Number(pid)).join(' ');
    const [, folder, name] = /^\[lxc monitor\] (\/.*) (\S+)$/.exec(title) ?? [];
    return folder === undefined || name === undefined ? [] : [{ pid: Number(pid), folder, name }];
  });
}

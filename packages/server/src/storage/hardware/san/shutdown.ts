/**
 * Keeps a SAN from blocking the shutdown of the machine. Debian disconnects no NVMe controller, and logs out of iSCSI
 * only if a target was known at boot. lvm2-monitor.service then reads all disks after the network has stopped, and
 * cannot be killed while its I/O waits for a path. If the array is down, the earlier units block in the same way.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf } from '@ryokan/api/errors.ts';
import { multipathd } from './multipathd.ts';
import {
  attribute,
  blockFolder,
  controllerFolder,
  kernelNameOf,
  readControllers,
  readSanDevices,
  readSessions,
  type SanDevice,
  stackOn,
} from './topology.ts';

/** The value that multipathd sets for its paths. open-iscsi's default is 120. */
const iscsiRecoverySeconds = 5;

const syncTimeoutMs = 30_000;

/** Writes cached data while I/O still outlasts a failover of the array. Gives up if the array is down. */
export async function syncBriefly(): Promise<void> {
  // A sync that waits for a path cannot be killed, so this does not wait for its exit.
  const sync = spawn('sync', [], { stdio: 'ignore' });
  await once(sync, 'exit', { signal: AbortSignal.timeout(syncTimeoutMs) }).catch(() => sync.unref());
}

function holdsRootFileSystem(lun: SanDevice, root: string): boolean {
  const mount = /^\S+ \S+ (\S+) \S+ \/ .*? - (\S+) (\S+)/m.exec(attribute(root, 'proc/self/mountinfo'));
  const [, mountedNumber, type, source = ''] = mount ?? [];
  return stackOn(lun.device, root).some((device) => {
    const number = attribute(blockFolder(device, root), 'dev');
    // Mounts of btrfs and ZFS have no real device number. The label of a pool's member is the name of the pool.
    if (type !== 'zfs') return number === mountedNumber || device === kernelNameOf(join(root, source));
    const properties = attribute(root, 'run/udev/data', `b${number}`).split('\n');
    return properties.includes(`E:ID_FS_LABEL=${source.split('/')[0]}`);
  });
}

/**
 * Makes I/O fail once its LUN has no path. Working connections stay, because file systems may still have to be
 * written. Returns the reasons for the steps that have failed.
 */
export async function stopWaitingForPaths(root = '/'): Promise<string[]> {
  // The system needs its own disk to the end, and Debian keeps the connections of such a LUN.
  if (readSanDevices(root).some((lun) => holdsRootFileSystem(lun, root))) return [];
  const results = await Promise.allSettled([
    // The kernel removes the controller at its next error. fast_io_fail_tmo would not affect an outage that has begun.
    ...readControllers(root).map(({ name }) =>
      writeFile(join(controllerFolder(name, root), 'ctrl_loss_tmo'), '0'),
    ),
    // The kernel refuses the write for a session that has failed, whose timeout is already running.
    ...readSessions(root)
      .filter(({ state }) => state === 'LOGGED_IN')
      .map(({ name }) =>
        writeFile(join(root, 'sys/class/iscsi_session', name, 'recovery_tmo'), String(iscsiRecoverySeconds)),
      ),
    readSanDevices(root).some(({ multipath }) => multipath === 'map') &&
      multipathd('disablequeueing', 'maps'),
  ]);
  return results.flatMap((result) => (result.status === 'rejected' ? messageOf(result.reason) : []));
}

/**
 * Keeps a SAN from blocking the shutdown of the machine. Debian disconnects no NVMe controller, and logs out of iSCSI
 * only if a target was known at boot. lvm2-monitor.service then reads all disks after the network has stopped, and
 * cannot be killed while its I/O waits for a path. If the array is down, the earlier units block in the same way.
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf } from '@ryokan/api/errors.ts';
import { multipathd } from './multipathd.ts';
import { controllerFolder, readControllers, readSanDevices, readSessions } from './topology.ts';

/** The value that multipathd sets for its paths. open-iscsi's default is 120. */
const iscsiRecoverySeconds = 5;

/**
 * Makes I/O fail once its LUN has no path. Working connections stay, because file systems may still have to be
 * written. Returns the reasons for the steps that have failed.
 */
export async function stopWaitingForPaths(root = '/'): Promise<string[]> {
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

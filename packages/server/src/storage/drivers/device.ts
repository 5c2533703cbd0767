/** Helpers for the block devices that represent volumes on this node. */
import { chown, realpath, stat } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { findUser, guestUser } from '../../host/process/users.ts';
import { deadline } from '../../util/deadline.ts';
import { waitUntil } from '../../util/wait-until.ts';

/** How long to wait for a device. udev creates its symlinks shortly after the device itself. */
const deviceTimeout = deadline(10_000, 'load');

/** Waits for the device to appear and makes the unprivileged guest user its owner. */
export async function grantDeviceToGuestUser(path: string): Promise<void> {
  if (
    !(await waitUntil(() => deviceExists(path), {
      intervalMs: 50,
      timeoutMs: deviceTimeout.ms(),
    }))
  ) {
    throw new RyokanError(
      'state',
      msg`[storage.noDevice] the device ${path} did not appear. Check 'dmesg' and 'systemctl status systemd-udevd'`,
    );
  }
  const user = findUser(guestUser);
  if (user && process.getuid?.() === 0) await chown(await realpath(path), user.uid, -1);
}

export const deviceExists = (path: string): Promise<boolean> =>
  stat(path).then(
    () => true,
    () => false,
  );

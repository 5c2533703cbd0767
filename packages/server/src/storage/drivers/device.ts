/** Block devices that volumes show as on this node. */
import { chown, realpath, stat } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { findUser, guestUser } from '../../host/process/users.ts';

/** udev makes the links of a new device a moment after the device. */
const patience = 10_000;

/** Waits for the device and gives it to the guests' user, who opens it without any right of its own. */
export async function openToGuests(path: string): Promise<void> {
  const begin = Date.now();
  while (!(await isThere(path))) {
    if (Date.now() - begin > patience) {
      throw new RyokanError(
        'state',
        msg(
          'storage.noDevice',
        )`The device ${path} did not appear. Check 'dmesg' and 'systemctl status systemd-udevd'.`,
      );
    }
    await sleep(50);
  }
  const user = findUser(guestUser);
  if (user && process.getuid?.() === 0) await chown(await realpath(path), user.uid, -1);
}

export const isThere = (path: string): Promise<boolean> =>
  stat(path).then(
    () => true,
    () => false,
  );

/** Sets the login of root in an existing container, such as the clone of a template. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { guestLock } from '../../guests/core/guest-lock.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { assertGuestUnlocked, readGuest } from '../../guests/core/guest-store.ts';
import { GuestCommandTimeout, runInGuest } from '../../guests/exec/run.ts';
import { resetIdentity } from '../../guests/lxc/copy/clone.ts';
import { isRunning } from '../../guests/lxc/lifecycle/process.ts';
import type { TaskContext } from '../../tasks/task.ts';

interface Login {
  readonly sshKeys: string | undefined;
  readonly password?: string | undefined;
  /** Also renews the SSH host keys and the machine ID. Omit it for a container that may have been used. */
  readonly origin?: 'new';
}

export function setContainerLogin(
  services: GuestServices,
  vmid: number,
  login: Login,
  task: TaskContext,
): Promise<void> {
  return guestLock(services, 'lxc', vmid, task, () => {
    const { properties } = readGuest(services.store, 'lxc', services.settings.node, vmid).file;
    assertGuestUnlocked(properties, 'lxc');
    // Mounting the volume a second time would corrupt its file system.
    if (isRunning(services.paths, vmid))
      throw new RyokanError(
        'state',
        msg`[launch.loginWhileRunning] SSH keys cannot be added to CT ${vmid} while it is running. Shut it down and repeat the action`,
      );
    return resetIdentity(services, vmid, properties, task, login);
  });
}

/** Reads the password from stdin, so that no process list shows it. Some builds of BusyBox have only passwd. */
const passwordScript =
  'read -r p; if command -v chpasswd; then echo "root:$p" | chpasswd; else { echo "$p"; echo "$p"; } | passwd root; fi';

/** The container controls its own chpasswd, which may never return. */
const chpasswdTimeoutMs = 60_000;

/** Replaces the password of root in a running or stopped container of this node. */
export function setContainerPassword(
  services: GuestServices,
  vmid: number,
  password: string,
  task: TaskContext,
): Promise<void> {
  const { store, settings, paths } = services;
  return guestLock(services, 'lxc', vmid, task, async () => {
    const { properties } = readGuest(store, 'lxc', settings.node, vmid).file;
    assertGuestUnlocked(properties, 'lxc');
    if (!isRunning(paths, vmid)) return resetIdentity(services, vmid, properties, task, { password });
    const options = { input: `${password}\n`, timeout: chpasswdTimeoutMs };
    const result = await runInGuest(services, vmid, ['/bin/sh', '-c', passwordScript], options).catch(
      (error: unknown) => {
        if (!(error instanceof GuestCommandTimeout)) throw error;
      },
    );
    if (result?.code === 0) return;
    throw new RyokanError(
      'failed',
      msg`[launch.chpasswdFailed] the password could not be changed in CT ${vmid} while it is running. Shut the container down and repeat the action`,
    );
  });
}

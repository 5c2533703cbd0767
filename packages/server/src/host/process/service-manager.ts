/** Reports readiness to systemd, for a unit with `Type=notify`. See sd_notify(3). */
import { run } from './exec.ts';

/**
 * Returns a function that reports readiness, or does nothing outside such a unit. Removes NOTIFY_SOCKET from
 * the environment, because child processes such as etcd would otherwise report in the daemon's name.
 */
export function takeReadyNotifier(): () => Promise<void> {
  const { NOTIFY_SOCKET } = process.env;
  delete process.env.NOTIFY_SOCKET;
  return async () => {
    // Node.js cannot send to a Unix datagram socket.
    if (NOTIFY_SOCKET) await run('systemd-notify', ['--ready'], { env: { ...process.env, NOTIFY_SOCKET } });
  };
}

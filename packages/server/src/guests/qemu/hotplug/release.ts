/** Lists the devices of a running VM and unplugs them, which requires the guest's cooperation. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { type QmpClient, QmpError, type QmpEvent } from '../qmp/client.ts';

/** Timeout for the guest to release a device. */
export const deviceReleaseTimeoutMs = 10_000;
/**
 * Shorter timeout for a paused VM. A paused guest cannot release anything, but QEMU removes some devices
 * without involving the guest.
 */
const pausedTimeoutMs = 500;

/**
 * Returns the IDs of all devices that have one, whether they came from the command line or were hotplugged.
 */
export async function deviceIds(qmp: QmpClient): Promise<Set<string>> {
  const devices = await qmp.execute<{ name: string }[]>('qom-list', { path: '/machine/peripheral' });
  return new Set(devices.map((device) => device.name).filter((name) => name !== 'type'));
}

/**
 * Unplugs a device and waits until the guest has released it. Does nothing if the device does not exist.
 * Rejects with 'state' if the guest refuses or does not respond in time. follow-up.ts handles a release that
 * arrives later.
 */
export async function releaseDevice(
  qmp: QmpClient,
  id: string,
  timeout = deviceReleaseTimeoutMs,
): Promise<void> {
  const { running } = await qmp.execute<{ running: boolean }>('query-status');
  const released = awaitRelease(qmp, id, running ? timeout : Math.min(timeout, pausedTimeoutMs));
  try {
    await qmp.execute('device_del', { id });
  } catch (error) {
    if (!(error instanceof QmpError)) throw error;
    if (error.qmpClass === 'DeviceNotFound') return;
    // An earlier unplug request is still outstanding, so keep waiting for the guest.
    if (!/in the process of unplug/.test(error.message)) throw error;
  }
  const outcome = await released;
  if (outcome === 'gone' || !(await deviceIds(qmp)).has(id)) return;
  const why =
    outcome === 'refused'
      ? msg`[qemu.unplugRefused] the guest refused to release the device. Check whether it is in use there`
      : running
        ? msg`[qemu.unplugTimeout] the guest did not release the device within ${timeout / 1000} s. Check that its operating system is running and does not use the device`
        : msg`[qemu.unplugPaused] the guest is paused and cannot release the device. Resume it first`;
  throw new RyokanError('state', msg`[qemu.unplugFailed] '${id}' cannot be unplugged now: ${why}`, {
    context: { device: id },
  });
}

/**
 * Events that signal a refused unplug. QEMU before 6.2 emits only MEM_UNPLUG_ERROR, and later versions still
 * emit it.
 */
const refusals: ReadonlySet<string> = new Set(['DEVICE_UNPLUG_GUEST_ERROR', 'MEM_UNPLUG_ERROR']);

function awaitRelease(qmp: QmpClient, id: string, timeout: number): Promise<'gone' | 'refused' | 'silent'> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => end('silent'), timeout);
    const stop = qmp.onEvent((event: QmpEvent) => {
      if (event.data.device !== id) return;
      if (event.event === 'DEVICE_DELETED') end('gone');
      else if (refusals.has(event.event)) end('refused');
    });
    // If QEMU exits, the device is gone too.
    void qmp.closed.then(() => end('gone'));
    function end(outcome: 'gone' | 'refused' | 'silent'): void {
      clearTimeout(timer);
      stop();
      resolve(outcome);
    }
  });
}

/** Boots a temporary VM and detects its boot through the guest agent, the serial console, the screen or a script. */

import { mkdir, rename } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { defaultMemoryMib } from '../../guests/core/config/guest-size.ts';
import { updateGuestConfigFile } from '../../guests/core/guest-store.ts';
import type { LockedGuest } from '../../guests/guest.ts';
import { withGuestAgent } from '../../guests/qemu/agent/agent.ts';
import { hasAgent, withQmp } from '../../guests/qemu/lifecycle/power.ts';
import { isRunning } from '../../guests/qemu/lifecycle/process.ts';
import { qemuRunPaths } from '../../guests/qemu/run-paths.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { withTimeLimit } from '../../util/timeout.ts';
import { retryWhile, waitUntil } from '../../util/wait-until.ts';
import { pollIntervalMs, waitForScript } from '../core/check-script.ts';
import { confirmService } from '../core/confirm-service.ts';
import type { BackupServices } from '../core/services.ts';
import type { BootOptions, BootTester } from '../core/strategy.ts';
import { withOverlays } from './overlays.ts';
import { restoreVmDisks } from './restore-vm.ts';
import { showsText, textInPicture } from './screen-text.ts';

export const vmBootTester: BootTester = {
  canDetectBoot: hasAgent,
  reservedMemoryMib: ({ memory = '' }) => Number(/(?:^|current=)(\d+)/.exec(memory)?.[1] ?? defaultMemoryMib),
  // With overlays on a deduplicated backup, only the data that the guest reads is fetched.
  async withVolumes(services, vmid, options, task, work) {
    const { source, storage } = options;
    const canHoldOverlays =
      storage === undefined ||
      (await services.storage.driver(storage)).capabilities.imageFormats.includes('qcow2');
    if (typeof source === 'string' || !canHoldOverlays)
      return work(await restoreVmDisks(services, vmid, options, task));
    return withOverlays(services, vmid, { ...options, source }, task, async (restored) => {
      try {
        return await work(restored);
      } finally {
        // Stop QEMU while the backup is still being served. Otherwise QEMU would block on it.
        await withQmp(services, vmid, (qmp) => qmp.execute('quit')).catch(() => {});
      }
    });
  },
  boot,
};

/** Returns the path of the screenshot from a guest's last boot test. */
export const screenshotPath = (root: string, vmid: number): string => join(root, 'boot-tests', `${vmid}.png`);

async function boot(
  services: BackupServices,
  guest: LockedGuest,
  options: BootOptions,
  task: TaskContext,
): Promise<number> {
  const { vmid } = guest;
  const { marker, timeout } = options;
  if (marker !== undefined)
    await updateGuestConfigFile(services, vmid, task.user, ({ properties, ...file }) => ({
      ...file,
      properties: { serial0: 'socket', ...properties },
    }));
  const begin = performance.now();
  await guest.start();
  const limit = withTimeLimit(task.signal, timeout * 1000);
  let hasBooted = false;
  try {
    await waitForBootSignals(services, vmid, options, limit, task);
    hasBooted = true;
    if (options.script === undefined) {
      // The node shares no network with the copy, so only the agent can run the check.
      const seconds = hasAgent(services, vmid) ? timeout - (performance.now() - begin) / 1000 : 0;
      await confirmService(services, vmid, seconds, task);
    }
  } catch (error) {
    task.signal.throwIfAborted();
    if (hasBooted || !limit.aborted) throw error;
    throw new RyokanError(
      'failed',
      guest.isRunning()
        ? msg`[backup.notUp] the guest was not up after ${timeout} seconds. The screenshot shows its last state`
        : msg`[backup.endedEarly] the guest has ended by itself before it was up`,
    );
  } finally {
    await takeScreenshot(services, vmid, options.vmid).catch((error: unknown) =>
      task.warn(msg`[backup.noScreenshot] no screenshot: ${textOf(error)}`),
    );
  }
  return Math.round((performance.now() - begin) / 1000);
}

/** Waits for every boot signal that the options specify, or for the guest agent if they specify none. */
async function waitForBootSignals(
  services: BackupServices,
  vmid: number,
  { vmid: original, marker, screenMarker, script, waitsWithoutSignal }: BootOptions,
  limit: AbortSignal,
  task: TaskContext,
): Promise<void> {
  if (marker !== undefined)
    await waitForSerialMarker(qemuRunPaths(services.paths, vmid).serial(0), marker, limit);
  if (screenMarker !== undefined) await waitForScreenMarker(services, vmid, original, screenMarker, limit);
  if (script !== undefined) await waitForScript(services, vmid, script, limit, task);
  if ((marker ?? screenMarker ?? script) !== undefined) return;
  if (hasAgent(services, vmid)) return waitForAgent(services, vmid, limit);
  if (waitsWithoutSignal) return waitUntil<void>(() => false, { intervalMs: pollIntervalMs, signal: limit });
  throw new RyokanError(
    'parameter',
    msg`[backup.noSign] the VM has no guest agent that could report that it is up. Name a text on its serial console (marker) or screen (screen-marker), or a script`,
  );
}

/**
 * Interval in ms for polling the screen. It is longer because each OCR pass takes about a second of CPU time.
 */
const ocrIntervalMs = 3000;

async function waitForAgent(services: BackupServices, vmid: number, signal: AbortSignal): Promise<void> {
  const ping = () => withGuestAgent(services, vmid, (agent) => agent.call('guest-ping'), { signal });
  await retryWhile(() => true, ping, { intervalMs: pollIntervalMs, signal });
}

/** Waits for the marker on the serial console. The marker may be split across chunks. */
async function waitForSerialMarker(socket: string, marker: string, signal: AbortSignal): Promise<void> {
  const console = connect(socket);
  const stop = () => console.destroy();
  signal.addEventListener('abort', stop, { once: true });
  try {
    let seen = '';
    for await (const data of console) {
      seen = (seen + String(data)).slice(-marker.length - 4096);
      if (seen.includes(marker)) return;
    }
    signal.throwIfAborted();
    throw new RyokanError(
      'failed',
      msg`[backup.consoleEnded] the guest has ended before '${marker}' appeared`,
    );
  } finally {
    signal.removeEventListener('abort', stop);
    console.destroy();
  }
}

async function waitForScreenMarker(
  services: BackupServices,
  vmid: number,
  original: number,
  marker: string,
  signal: AbortSignal,
): Promise<void> {
  const picture = screenshotPath(services.paths.root, original);
  const showsMarker = async () => {
    if (!isRunning(services.paths, vmid))
      throw new RyokanError(
        'failed',
        msg`[backup.consoleEnded] the guest has ended before '${marker}' appeared`,
      );
    const text = await takeScreenshot(services, vmid, original).then(
      () => textInPicture(picture, signal),
      (error: unknown) => {
        if (isRunning(services.paths, vmid)) throw error;
        return '';
      },
    );
    return showsText(text, marker);
  };
  await waitUntil(showsMarker, { intervalMs: ocrIntervalMs, signal });
}

async function takeScreenshot(services: BackupServices, vmid: number, original: number): Promise<void> {
  // QEMU can only write where its own user has access, so the screenshot is moved to the node's data
  // directory afterward.
  const written = join(services.paths.qemuRun, `${vmid}.png`);
  await withQmp(services, vmid, (qmp) => qmp.execute('screendump', { filename: written, format: 'png' }));
  const kept = screenshotPath(services.paths.root, original);
  await mkdir(join(kept, '..'), { recursive: true, mode: 0o700 });
  await rename(written, kept);
}

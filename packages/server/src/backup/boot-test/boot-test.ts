/**
 * Verifies a backup by restoring it as a temporary guest without a network and checking that the guest boots.
 * For a deduplicated backup, only the data that the guest reads is fetched.
 */

import { mkdir, rename } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import { guestLock } from '../../guests/core/guest-lock.ts';
import { claimGuest, updateGuestConfigFile } from '../../guests/core/guest-store.ts';
import { runApprovedScript } from '../../guests/core/hookscript.ts';
import { VmidAssigner } from '../../guests/core/next-vmid.ts';
import type { Services } from '../../guests/core/services.ts';
import { isRunning as isContainerRunning } from '../../guests/lxc/lifecycle/process.ts';
import { startContainer } from '../../guests/lxc/lifecycle/start.ts';
import { withGuestAgent } from '../../guests/qemu/agent/agent.ts';
import { hasAgent, withQmp } from '../../guests/qemu/lifecycle/power.ts';
import { isRunning } from '../../guests/qemu/lifecycle/process.ts';
import { startVm } from '../../guests/qemu/lifecycle/start.ts';
import { qemuRunPaths } from '../../guests/qemu/run-paths.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { RateLimit } from '../../util/rate-limit.ts';
import { withTimeLimit } from '../../util/timeout.ts';
import { restoreContainer } from '../container/restore-container.ts';
import { updateBackupState } from '../guest-state.ts';
import { type BackupSource, isOfVm } from '../restore/source.ts';
import { dropGuest, dropGuestUndo } from '../restore/temporary-guest.ts';
import { withOverlaidGuest } from '../vm/live-restore.ts';
import { restoreVm } from '../vm/restore-vm.ts';
import { showsText, textInPicture } from './screen-text.ts';

export interface BootTestOptions {
  /** Volume ID of the backup. */
  readonly volume: string;
  readonly source: BackupSource;
  /** VMID of the guest that was backed up. */
  readonly vmid: number;
  /** Storage for the temporary disks. Defaults to the disks' original storages. */
  readonly storage: string | undefined;
  /** Text on the serial console that indicates a successful boot. */
  readonly marker: string | undefined;
  /** Text on the screen that indicates a successful boot. */
  readonly screenMarker: string | undefined;
  /** Snippet that checks whether the guest is up. It is retried until it succeeds. */
  readonly script: string | undefined;
  /** Boot timeout in seconds. */
  readonly timeout: number;
}

/** Returns the path of the screenshot from a guest's last boot test. */
export const screenshotPath = (root: string, vmid: number): string => join(root, 'boot-tests', `${vmid}.png`);

/**
 * Runs a boot test and records the result, unless the task was aborted. Rejects if the guest does not boot in
 * time.
 */
export async function bootTest(
  services: Services,
  options: BootTestOptions,
  task: TaskContext,
): Promise<void> {
  const { store } = services;
  const { vmid, volume } = options;
  const fact = { time: Math.floor(Date.now() / 1000), volume };
  try {
    const seconds = await testGuest(services, options, task);
    task.log(msg('backup.upAfter')`the guest was up after ${seconds} seconds`);
    await updateBackupState(store, vmid, { test: { ...fact, seconds } });
  } catch (error) {
    const failure = withTexts({ problem: textOf(error) });
    if (!task.signal.aborted) await updateBackupState(store, vmid, { test: { ...fact, ...failure } });
    throw error;
  }
}

async function testGuest(services: Services, options: BootTestOptions, task: TaskContext): Promise<number> {
  const { store, settings } = services;
  const type = isOfVm(options.source) ? 'qemu' : 'lxc';
  const vmid = await new VmidAssigner(services).assign(async (free) => {
    await claimGuest(store, type, settings.node, free, task.user);
    return free;
  });
  task.undo('guest.remove-claim', { vmid });
  task.log(
    msg('backup.restoringForTest')`restoring '${options.volume}' as temporary guest ${vmid}, without network`,
  );
  const name = `boot-test-${options.vmid}`;
  const limit = new RateLimit(undefined);
  const { source, storage } = options;
  const common = { source, storage, unique: true, isolated: true };
  const test = () =>
    type === 'qemu'
      ? waitForVmBoot(services, vmid, options, task)
      : waitForContainerBoot(services, vmid, options, task);
  let seconds = 0;
  try {
    await guestLock(services, type, vmid, task, async () => {
      if (type === 'lxc') {
        await restoreContainer(services, vmid, { ...common, changes: { hostname: name } }, task);
        task.undo(dropGuestUndo, { vmid });
        seconds = await test();
        return;
      }
      const restore = { ...common, changes: { name }, limit };
      if (typeof source !== 'string') {
        await withOverlaidGuest(services, vmid, { ...restore, source }, task, async () => {
          try {
            seconds = await test();
          } finally {
            await quitQemu();
          }
        });
        return;
      }
      await restoreVm(services, vmid, restore, task);
      task.undo(dropGuestUndo, { vmid });
      seconds = await test();
    });
  } finally {
    await dropGuest(services, vmid, task);
  }
  task.keep();
  return seconds;

  /** Stops QEMU while the backup is still being served. Otherwise QEMU would block on it. */
  async function quitQemu(): Promise<void> {
    await withQmp(services, vmid, (qmp) => qmp.execute('quit')).catch(() => {});
  }
}

async function waitForVmBoot(
  services: Services,
  vmid: number,
  options: BootTestOptions,
  task: TaskContext,
): Promise<number> {
  const { marker, timeout } = options;
  if (marker !== undefined)
    await updateGuestConfigFile(services, vmid, task.user, ({ properties, ...file }) => ({
      ...file,
      properties: { serial0: 'socket', ...properties },
    }));
  const begin = performance.now();
  await startVm(services, vmid, {}, task);
  const limit = withTimeLimit(task.signal, timeout * 1000);
  try {
    await waitForBootSignals(services, vmid, options, limit, task);
  } catch (error) {
    task.signal.throwIfAborted();
    if (!limit.aborted) throw error;
    throw new RyokanError(
      'failed',
      isRunning(services.paths, vmid)
        ? msg(
            'backup.notUp',
          )`the guest was not up after ${timeout} seconds. The screenshot shows its last state`
        : msg('backup.endedEarly')`the guest has ended by itself before it was up`,
    );
  } finally {
    await takeScreenshot(services, vmid, options.vmid).catch((error: unknown) =>
      task.warn(msg('backup.noScreenshot')`no screenshot: ${textOf(error)}`),
    );
  }
  return Math.round((performance.now() - begin) / 1000);
}

/** Waits for every boot signal that the options specify, or for the guest agent if they specify none. */
async function waitForBootSignals(
  services: Services,
  vmid: number,
  { vmid: original, marker, screenMarker, script }: BootTestOptions,
  limit: AbortSignal,
  task: TaskContext,
): Promise<void> {
  if (marker !== undefined)
    await waitForSerialMarker(qemuRunPaths(services.paths, vmid).serial(0), marker, limit);
  if (screenMarker !== undefined) await waitForScreenMarker(services, vmid, original, screenMarker, limit);
  if (script !== undefined) await waitForScript(services, vmid, script, limit, task);
  if ((marker ?? screenMarker ?? script) !== undefined) return;
  if (hasAgent(services, vmid)) return waitForAgent(services, vmid, limit);
  throw new RyokanError(
    'parameter',
    msg(
      'backup.noSign',
    )`the VM has no guest agent that could report that it is up. Name a text on its serial console (marker) or screen (screen-marker), or a script`,
  );
}

/** Interval in ms for polling a booting guest. */
const pollIntervalMs = 1000;

/**
 * Interval in ms for polling the screen. It is longer because each OCR pass takes about a second of CPU time.
 */
const ocrIntervalMs = 3000;

async function waitForAgent(services: Services, vmid: number, signal: AbortSignal): Promise<void> {
  for (;;) {
    signal.throwIfAborted();
    const isResponding = await withGuestAgent(services, vmid, (agent) => agent.call('guest-ping'), {
      signal,
    }).then(
      () => true,
      () => false,
    );
    if (isResponding) return;
    await sleep(pollIntervalMs, undefined, { signal });
  }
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
      msg('backup.consoleEnded')`the guest has ended before '${marker}' appeared`,
    );
  } finally {
    signal.removeEventListener('abort', stop);
    console.destroy();
  }
}

async function waitForScreenMarker(
  services: Services,
  vmid: number,
  original: number,
  marker: string,
  signal: AbortSignal,
): Promise<void> {
  const picture = screenshotPath(services.paths.root, original);
  while (isRunning(services.paths, vmid)) {
    const text = await takeScreenshot(services, vmid, original).then(
      () => textInPicture(picture, signal),
      (error: unknown) => {
        if (isRunning(services.paths, vmid)) throw error;
        return '';
      },
    );
    if (showsText(text, marker)) return;
    await sleep(ocrIntervalMs, undefined, { signal });
  }
  throw new RyokanError(
    'failed',
    msg('backup.consoleEnded')`the guest has ended before '${marker}' appeared`,
  );
}

async function waitForScript(
  services: Services,
  vmid: number,
  script: string,
  signal: AbortSignal,
  task: TaskContext,
): Promise<void> {
  for (;;) {
    signal.throwIfAborted();
    const log = { log: () => {}, warn: () => {} };
    const isUp = await runApprovedScript(services, script, ['boot-test', String(vmid)], {}, log).then(
      () => true,
      () => false,
    );
    if (isUp) return task.log(msg('backup.scriptPassed')`'${script}' has found the guest in order`);
    await sleep(pollIntervalMs, undefined, { signal });
  }
}

async function takeScreenshot(services: Services, vmid: number, original: number): Promise<void> {
  // QEMU can only write where its own user has access, so the screenshot is moved to the node's data
  // directory afterward.
  const written = join(services.paths.qemuRun, `${vmid}.png`);
  await withQmp(services, vmid, (qmp) => qmp.execute('screendump', { filename: written, format: 'png' }));
  const kept = screenshotPath(services.paths.root, original);
  await mkdir(join(kept, '..'), { recursive: true, mode: 0o700 });
  await rename(written, kept);
}

/**
 * A container counts as booted if its init is still running after a few seconds. An optional script can
 * perform a stricter check.
 */
async function waitForContainerBoot(
  services: Services,
  vmid: number,
  { script, timeout }: BootTestOptions,
  task: TaskContext,
): Promise<number> {
  const begin = performance.now();
  await startContainer(services, vmid, {}, task);
  if (script !== undefined)
    await waitForScript(services, vmid, script, withTimeLimit(task.signal, timeout * 1000), task);
  else await sleep(5000, undefined, { signal: task.signal });
  if (!isContainerRunning(services.paths, vmid))
    throw new RyokanError(
      'failed',
      msg('backup.containerEnded')`the container has ended by itself after its start`,
    );
  return Math.round((performance.now() - begin) / 1000);
}

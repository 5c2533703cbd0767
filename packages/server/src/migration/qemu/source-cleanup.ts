/** Ends the source QEMU after a migration, and recovers from interrupted migrations. */
import { rm } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner, updateGuestConfigFile, withoutConfigLock } from '../../guests/core/guest-store.ts';
import { handleGuestExit } from '../../guests/core/on-exit.ts';
import { abortMirror } from '../../guests/qemu/copy/block-jobs.ts';
import { qemuDriver } from '../../guests/qemu/driver.ts';
import { restoreRunState } from '../../guests/qemu/lifecycle/pause.ts';
import { endProcess, withQmp } from '../../guests/qemu/lifecycle/power.ts';
import { signalProcess, vmProcess, waitForExit } from '../../guests/qemu/lifecycle/process.ts';
import { nodeNames, removeNodes } from '../../guests/qemu/qmp/block-graph.ts';
import type { JsonObject, QmpClient } from '../../guests/qemu/qmp/client.ts';
import { endMigration, statusOf } from '../../guests/qemu/qmp/migration-job.ts';
import { qemuRunPaths } from '../../guests/qemu/run-paths.ts';
import type { UndoArgs, UndoContext } from '../../tasks/undo.ts';
import { hasMemoryChannels } from './memory-channels.ts';

/** Timeout for QEMU to exit. Freeing the memory of a large guest takes time. */
const killTimeoutMs = 10_000;

type Log = Parameters<typeof endProcess>[3];

/** Returns the QEMU job ID and block node name used to send a disk. */
export const migrationJobName = (key: string): string => `departure-${key}`;

/**
 * Kills the source QEMU of a guest that is running on the target node. Hook scripts are not run, because the
 * guest has not stopped.
 */
export async function killSourceQemu(services: GuestServices, vmid: number, log: Log): Promise<void> {
  await rm(qemuRunPaths(services.paths, vmid).hook, { force: true });
  const process = vmProcess(services.paths, vmid);
  if (!process) return;
  // QEMU has closed the disks, so killing it cannot lose any writes.
  signalProcess(process, 'SIGKILL');
  if (await waitForExit(process, killTimeoutMs))
    await handleGuestExit(services, qemuDriver.lifecycle, vmid, log);
  else await endProcess(services, vmid, process, log);
}

/**
 * Recovers from an interrupted migration on the source node. The config determines which node owns the guest.
 * Removing the lock in a transaction prevents the target from taking over. If the target has already taken
 * over, the local QEMU is killed. Idempotent.
 */
export async function recoverMigrationSource(
  services: GuestServices,
  args: UndoArgs,
  context?: Pick<UndoContext, 'catchUp'>,
): Promise<void> {
  const vmid = Number(args.vmid);
  const { store, settings, log } = services;
  const isOurs = () => guestOwner(store, vmid)?.node === settings.node;
  const running = vmProcess(services.paths, vmid) !== undefined;
  const resume = () =>
    withQmp(services, vmid, async (qmp) => {
      await stopSending(qmp);
      await restoreRunState(services.paths, vmid, qmp, args.paused !== 1);
    });
  // Until all memory has been sent, the guest cannot be running elsewhere. In that case it is safe to resume
  // the guest before removing the lock.
  const early = running && isOurs() && (await withQmp(services, vmid, isUnfinished)) && isOurs();
  if (early) await resume();
  // An outdated config may still lack the lock, which would then stay forever.
  if (isOurs()) await context?.catchUp();
  if (await reclaim(services, vmid)) {
    if (running && !early) await resume();
  } else if (running) {
    await killSourceQemu(services, vmid, {
      log: (line) => log.info({ vmid, line }, 'guest has moved'),
      warn: (line) => log.warn({ vmid, reason: line }, 'guest has moved'),
    });
  }
}

/** Removes the `migrate` lock. Returns false if the guest is on another node, which may have won the race just now. */
async function reclaim(services: GuestServices, vmid: number): Promise<boolean> {
  while (guestOwner(services.store, vmid)?.node === services.settings.node) {
    try {
      await updateGuestConfigFile(services, vmid, 'undo', (file) =>
        file.properties.lock === 'migrate' ? withoutConfigLock(file) : file,
      );
      return true;
    } catch (error) {
      if (!(error instanceof RyokanError && error.code === 'conflict')) throw error;
    }
  }
  return false;
}

const isUnfinished = async (qmp: QmpClient): Promise<boolean> =>
  !['completed', 'device', 'failed'].includes((await statusOf(qmp)) ?? 'none');

interface YankInstance extends JsonObject {
  readonly type: string;
  readonly 'node-name': string;
}

/**
 * Shuts down QEMU's connections to the target. Requests to a dead target never complete, so QEMU could neither cancel
 * its jobs nor resume the guest. See "Yank feature" in the QMP reference. Breaking multifd channels can hang QEMU, so
 * the end of their tunnel unblocks them instead.
 */
async function disconnectFromTarget(qmp: QmpClient, outOfBand: boolean, hasChannels: boolean): Promise<void> {
  const all = await qmp.execute<YankInstance[]>('query-yank', {}, { outOfBand });
  const isToTarget = (instance: YankInstance) =>
    (instance.type === 'migration' && !hasChannels) ||
    (instance.type === 'block-node' && instance['node-name'].startsWith(migrationJobName('')));
  // Ignore errors, because a connection may have been closed in the meantime.
  for (const instance of all.filter(isToTarget))
    await qmp.execute('yank', { instances: [instance] }, { outOfBand }).catch(() => {});
}

/** Runs `work` with a QMP connection. Aborting the signal or failing unblocks a QEMU that waits for the target. */
export function withSendingQmp<T>(
  services: GuestServices,
  vmid: number,
  signal: AbortSignal,
  /** Must call `onChannels` before it starts a migration with multifd channels. */
  work: (qmp: QmpClient, onChannels: () => void) => Promise<T>,
): Promise<T> {
  let hasChannels = false;
  const send = async (qmp: QmpClient) => {
    const disconnect = () => disconnectFromTarget(qmp, true, hasChannels).catch(() => {});
    signal.addEventListener('abort', disconnect);
    try {
      return await work(qmp, () => {
        hasChannels = true;
      });
    } catch (error) {
      await disconnect();
      throw error;
    } finally {
      signal.removeEventListener('abort', disconnect);
    }
  };
  return withQmp(services, vmid, send, { outOfBand: true });
}

/** Ends the transfer in any state, and removes what it has added to QEMU. */
export async function stopSending(qmp: QmpClient): Promise<void> {
  await disconnectFromTarget(qmp, false, await hasMemoryChannels(qmp));
  await endMigration(qmp);
  // The server runs only while the changes of a replicated disk are copied.
  await qmp.execute('nbd-server-stop').catch(() => {});
  const jobs = await qmp.execute<{ id: string }[]>('query-jobs');
  for (const { id } of jobs)
    if (id.startsWith(migrationJobName(''))) await abortMirror(qmp, { job: id, nodes: [id] });
  await removeNodes(
    qmp,
    [...(await nodeNames(qmp))].filter((name) => name.startsWith(migrationJobName(''))),
  );
}

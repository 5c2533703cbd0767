/** Starts the guests marked `onboot` after the host has booted. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { nodeStartall } from '@ryokan/api/methods/node/nodes.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import type { DaemonServices } from '../api/daemon-services.ts';
import { nodeOption } from '../config-store/documents/datacenter-options.ts';
import { isShuttingDown } from '../ha/kept-running.ts';
import { readTextIfPresent } from '../host/files.ts';
import type { DataPaths } from '../host/paths.ts';
import { defineStateFile } from '../host/records/state-file.ts';
import { isKernelOnTrial } from '../procedures/updates/kernel-trial/state.ts';
import { askForReports } from '../sites/boot-hold.ts';
import { waitUntil } from '../util/wait-until.ts';
import type { Daemon } from './assemble.ts';

/** How long a booting node waits for quorum before it starts guests, in ms. */
const bootQuorumTimeoutMs = 60_000;

const holdPollMs = 1000;

const bootFile = (paths: DataPaths): string => join(paths.run, 'boot-id');
/** The guests whose start at boot is still due. The wait may outlast a daemon. */
const heldFile = defineStateFile<readonly number[], DataPaths>({
  path: ({ run }) => join(run, 'held-guests.json'),
  schema: Type.Array(Type.Integer()),
  onDamage: 'reset',
});
const bootId = (): string => readTextIfPresent('/proc/sys/kernel/random/boot_id') ?? '';

/** Returns true until a daemon has started the guests after this boot of the host. */
export const isNewBoot = (paths: DataPaths): boolean => readTextIfPresent(bootFile(paths)) !== bootId();

/** Tests the accelerator and then starts the guests. `onQuorum` runs first if there is a quorum. Never rejects. */
export async function bootGuests(
  { accelerator, services }: Daemon,
  onQuorum?: () => Promise<void>,
): Promise<void> {
  try {
    await accelerator.test(services.settings.accelerator);
    // Wait for the undos first, because a guest cannot start while an interrupted task still has it locked.
    await services.tasks.undosSettled();
    await startGuestsAfterBoot(services, onQuorum);
  } catch (error) {
    services.log.error({ err: error }, 'guests could not be started after the boot');
  }
}

/** Starts the guests marked `onboot`. Runs once per host boot, not on every daemon restart. */
async function startGuestsAfterBoot(services: DaemonServices, onQuorum?: () => Promise<void>): Promise<void> {
  if (isNewBoot(services.paths)) {
    const held = await startMarkedGuests(services, onQuorum);
    if (!held) return;
    await heldFile.write(services.paths, held);
    // The boot is recorded last, so that the next daemon starts the guests if this one exits while it waits.
    writeFileSync(bootFile(services.paths), bootId());
  }
  await startHeldGuests(services);
}

/** Returns the guests that wait for a second site, or undefined if the daemon was stopped while it waited for quorum. */
async function startMarkedGuests(
  services: DaemonServices,
  onQuorum?: () => Promise<void>,
): Promise<number[] | undefined> {
  const { store, settings, guests, quorum, log } = services;
  const delay = Number(nodeOption(store, settings.node, 'startall-onboot-delay') ?? 0);
  await sleep(delay * 1000);
  if (guests.size === 0) return [];
  // A return to the old kernel would shut the guests down again.
  await waitUntil(() => !isKernelOnTrial(), { intervalMs: holdPollMs, ref: false });
  // The other nodes may still be booting. Without quorum, only guests that cannot run on any other node are
  // started (see guests/core/start-without-quorum.ts).
  if (!(await quorum.waitForQuorum(bootQuorumTimeoutMs))) {
    await startAll(services);
    if (!(await quorum.waitForQuorum(Number.POSITIVE_INFINITY))) return undefined;
  }
  await onQuorum?.();
  // Once the request is recorded, a hold can only end, so the task skips no guest that is missing from the list.
  await askForReports(services).catch((err: unknown) => log.warn({ err }, 'no report could be requested'));
  const local = [...guests.all()].filter(({ node }) => node === settings.node);
  const held = local.map(({ vmid }) => vmid).filter((vmid) => isHeld(services, vmid));
  const upid = await startAll(services);
  if (upid !== undefined && held.length > 0) await services.tasks.wait(upid);
  return held;
}

const isHeld = (services: DaemonServices, vmid: number): boolean => services.startHold?.(vmid) !== undefined;

/** Returns the UPID, or undefined if a shutdown has begun during one of the waits. */
async function startAll({ paths, tasks, settings }: DaemonServices, vmids?: readonly number[]) {
  if (isShuttingDown(paths)) return undefined;
  return tasks.start(
    nodeStartall,
    { node: settings.node, ...(vmids && { vms: vmids.join(',') }) },
    'root@pam',
  );
}

/**
 * Starts the guests that were held for the report of a second site. The others have not waited, because one of them may
 * be the router through which that report arrives.
 */
async function startHeldGuests(services: DaemonServices): Promise<void> {
  const isFree = (vmid: number) => !isHeld(services, vmid);
  for (let held = heldFile.read(services.paths) ?? []; held.length > 0;) {
    await waitUntil(() => held.some(isFree), { intervalMs: holdPollMs, ref: false });
    const free = held.filter(isFree);
    if (free.length > 0 && (await startAll(services, free)) === undefined) return;
    held = held.filter((vmid) => !free.includes(vmid));
    await heldFile.write(services.paths, held);
  }
}

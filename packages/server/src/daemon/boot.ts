/** Starts the guests marked `onboot` after the host has booted. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { nodeStartall } from '@ryokan/api/methods/node/nodes.ts';
import type { DaemonServices } from '../api/daemon-services.ts';
import { nodeOption } from '../config-store/documents/datacenter-options.ts';
import { isShuttingDown } from '../ha/kept-running.ts';
import { readTextIfPresent } from '../host/files.ts';
import type { Daemon } from './assemble.ts';

/** How long a booting node waits for quorum before it starts guests, in ms. */
const bootQuorumTimeoutMs = 60_000;

/** Tests the accelerator and then starts the guests. Never rejects. */
export async function bootGuests({ accelerator, services }: Daemon): Promise<void> {
  try {
    await accelerator.test(services.settings.accelerator);
    // Wait for the undos first, because a guest cannot start while an interrupted task still has it locked.
    await services.tasks.undosSettled();
    await startGuestsAfterBoot(services);
  } catch (error) {
    services.log.error({ err: error }, 'guests could not be started after the boot');
  }
}

/** Starts the guests marked `onboot`. Runs once per host boot, not on every daemon restart. */
async function startGuestsAfterBoot(services: DaemonServices): Promise<void> {
  const file = join(services.paths.run, 'boot-id');
  const boot = readTextIfPresent('/proc/sys/kernel/random/boot_id') ?? '';
  if (readTextIfPresent(file) === boot) return;
  // The boot is recorded last, so that the next daemon starts the guests if this one exits while it waits.
  if (await startMarkedGuests(services)) writeFileSync(file, boot);
}

/** Returns false if the daemon was stopped while it waited for quorum. */
async function startMarkedGuests(services: DaemonServices): Promise<boolean> {
  const delay = Number(nodeOption(services.store, services.settings.node, 'startall-onboot-delay') ?? 0);
  await sleep(delay * 1000);
  if (services.guests.size === 0) return true;
  const start = async () => {
    // A shutdown may have begun during the delay or the wait for quorum.
    if (isShuttingDown(services.paths)) return;
    await services.tasks.start(nodeStartall, { node: services.settings.node }, 'root@pam');
  };
  // The other nodes may still be booting. Without quorum, only guests that cannot run on any other node are
  // started (see guests/core/start-without-quorum.ts).
  const hasQuorum = await services.quorum.waitForQuorum(bootQuorumTimeoutMs);
  await start();
  if (hasQuorum) return true;
  if (!(await services.quorum.waitForQuorum(Number.POSITIVE_INFINITY))) return false;
  await start();
  return true;
}

/** Cleanup after a guest exits, whether a task stopped it or it exited on its own. */

import { messageOf } from '@ryokan/api/errors.ts';
import type { AnyText } from '@ryokan/api/text.ts';
import { guardGuest } from '../../network/firewall/guard.ts';
import type { GuestRuntime } from './driver.ts';
import { guestLock } from './guest-lock.ts';
import type { GuestServices } from './guest-services.ts';
import { guestOwner, guestPath, guestProperties } from './guest-store.ts';
import { type HookLog, postStop } from './hookscript.ts';

/**
 * Releases the guest's runtime resources and volumes, and runs the post-stop hook. Idempotent. The caller
 * must hold the guest lock.
 */
export async function handleGuestExit(
  services: GuestServices,
  runtime: GuestRuntime,
  vmid: number,
  log: HookLog,
): Promise<void> {
  await runtime.cleanUpAfter(services, vmid);
  // Leftover firewall rules are harmless without a network device, so a failure to remove them is only a
  // warning.
  await guardGuest(services, vmid, []).catch((error: unknown) => log.warn(messageOf(error)));
  await postStop(services, runtime, vmid, log);
  // This comes last, because the hook script may still access the volumes.
  for (const owner of volumeOwners(services, vmid)) await services.storage.releaseVolumes(owner);
}

/** Volumes are released by owner, and a guest may have disks of others. It may already belong to another node. */
function volumeOwners({ store }: GuestServices, vmid: number): Set<number> {
  const claim = guestOwner(store, vmid);
  const hasConfig = claim && store.get(guestPath(claim.type, claim.node, vmid));
  const values = hasConfig ? Object.values(guestProperties(store, claim.type, claim.node, vmid)) : [];
  const owners = values.flatMap(
    (value) => /^[\w.-]+:(?:[\w.-]+\/)?(?:vm|base)-(\d+)-/.exec(value)?.[1] ?? [],
  );
  return new Set([vmid, ...owners.map(Number)]);
}

/**
 * Handles a guest exit that happened outside a task. Acquires the guest lock, waiting up to `lockTimeoutMs`,
 * so the caller must not hold it.
 */
export async function handleExitOutsideTask(
  services: GuestServices,
  runtime: GuestRuntime,
  vmid: number,
  lockTimeoutMs: number,
  before: () => Promise<void> = async () => {},
): Promise<void> {
  const { log, paths } = services;
  const endLog = {
    log: (line: AnyText) => log.info({ vmid, line: String(line) }, 'guest ended'),
    warn: (line: AnyText) => log.warn({ vmid, reason: String(line) }, 'guest ended'),
  };
  const work = async () => {
    await before();
    if (!runtime.isRunning(paths, vmid)) await handleGuestExit(services, runtime, vmid, endLog);
  };
  await guestLock(services, runtime.type, vmid, { lockTimeoutMs, allowsBackground: true }, work);
}

/** Recovers from interrupted container migrations. The config determines which node owns the container. */
import type { GuestLock } from '../../guests/core/guest-lock.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import {
  guestOwner,
  readGuest,
  updateGuestConfigFile,
  withoutConfigLock,
} from '../../guests/core/guest-store.ts';
import { isRunning } from '../../guests/lxc/lifecycle/process.ts';
import { startContainer } from '../../guests/lxc/lifecycle/start.ts';
import type { UndoArgs } from '../../tasks/undo.ts';
import { waitUntil } from '../../util/wait-until.ts';

/** Timeout for the target node to start the container or hand it back. */
const startTimeoutMs = 120_000;

/**
 * Recovery on the source node. If this node owns the container, restores its previous run state. Otherwise,
 * waits for the target, so that the next undo finds the final owner of the volumes. Idempotent.
 */
export async function settleContainer(
  services: GuestServices,
  lock: GuestLock,
  args: UndoArgs,
): Promise<void> {
  const { vmid } = lock;
  const { store, settings } = services;
  const owner = () => guestOwner(store, vmid)?.node;
  const settle = async () => {
    if (owner() !== settings.node) return !isLocked(services, vmid) && 'moved';
    try {
      await unlockAndRestart(services, lock, args.running === 1);
      return 'restored';
    } catch (error) {
      // Ignore the error if the target node won the race and took over the container.
      if (owner() === settings.node) throw error;
      return false;
    }
  };
  await waitUntil(settle, { intervalMs: 100, timeoutMs: startTimeoutMs });
}

/**
 * Recovery on the target node after its worker has died. All files have arrived at this point, so the
 * container is started. Idempotent.
 */
export async function finishContainer(services: GuestServices, lock: GuestLock): Promise<void> {
  const { vmid } = lock;
  if (guestOwner(services.store, vmid)?.node === services.settings.node && isLocked(services, vmid))
    await unlockAndRestart(services, lock, true);
}

function isLocked({ store }: GuestServices, vmid: number): boolean {
  const owner = guestOwner(store, vmid);
  return (
    owner !== undefined && readGuest(store, owner.type, owner.node, vmid).file.properties.lock === 'migrate'
  );
}

async function unlockAndRestart(
  services: GuestServices,
  lock: GuestLock,
  wasRunning: boolean,
): Promise<void> {
  const { vmid } = lock;
  await updateGuestConfigFile(services, vmid, 'undo', (file) =>
    file.properties.lock === 'migrate' ? withoutConfigLock(file) : file,
  );
  if (!wasRunning || isRunning(services.paths, vmid)) return;
  const { log, warn } = logOf(services, vmid);
  // No undo is registered, because the next start cleans up after a failed start.
  await startContainer(
    services,
    lock,
    {},
    { log, warn, undo: () => {}, signal: new AbortController().signal },
  );
}

const logOf = ({ log }: GuestServices, vmid: number) => ({
  log: (line: unknown) => log.info({ vmid, line: String(line) }, 'interrupted migration'),
  warn: (line: unknown) => log.warn({ vmid, reason: String(line) }, 'interrupted migration'),
});

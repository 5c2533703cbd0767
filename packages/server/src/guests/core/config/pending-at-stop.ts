/**
 * Applies the pending changes of a guest that has stopped, as Proxmox VE does. Clones, backups and templates of a stopped
 * guest then have the values that its config shows. Whatever cannot be applied here stays pending until the next start.
 */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { quorumLoss } from '../../../cluster/quorum.ts';
import { awaitQuorumUndo } from '../copy/undo-names.ts';
import type { GuestRuntime } from '../driver.ts';
import { guestLock, hasOpenUndo } from '../guest-lock.ts';
import type { ChangeContext, GuestServices } from '../guest-services.ts';
import { type StoredGuest, tryReadGuest, writeGuest } from '../guest-store.ts';
import { removeDroppedVolumes } from '../owned-volumes.ts';
import type { ConfigProperties, GuestConfigFile } from './config-file.ts';

export interface PendingRules extends Pick<GuestRuntime, 'type' | 'isRunning'> {
  applied(file: GuestConfigFile, vmid: number): GuestConfigFile;
  droppedVolumes(before: ConfigProperties, after: ConfigProperties): string[];
  referencesVolume(file: GuestConfigFile, volid: string): boolean;
}

export const hasPendingChanges = ({ pending }: GuestConfigFile): boolean =>
  Object.keys({ ...pending.properties, ...pending.delete }).length > 0;

export function pendingAtStop(rules: PendingRules) {
  /** Returns the guest if its changes are due. A hibernated VM needs its old hardware to resume. */
  function dueGuest(services: GuestServices, vmid: number): StoredGuest | undefined {
    const { paths } = services;
    const guest = tryReadGuest(services, rules.type, vmid);
    if (!guest || !hasPendingChanges(guest.file) || rules.isRunning(paths, vmid)) return undefined;
    const { lock, vmstate } = guest.file.properties;
    if (lock !== undefined || vmstate !== undefined) return undefined;
    return quorumLoss(paths) || hasOpenUndo(paths, awaitQuorumUndo, vmid) ? undefined : guest;
  }

  /** The caller must hold the guest lock. A failure is only logged, because the guest has stopped as requested. */
  async function apply(
    services: GuestServices,
    vmid: number,
    context: Omit<ChangeContext, 'signal'>,
  ): Promise<void> {
    let before: StoredGuest | undefined;
    let file: GuestConfigFile;
    try {
      before = dueGuest(services, vmid);
      if (!before) return;
      ({ file } = await writeGuest(services.store, before, rules.applied(before.file, vmid), 'stop'));
    } catch (error) {
      if (!(error instanceof RyokanError)) throw error;
      // A guest with a damaged config can be stopped, and has nothing to apply.
      if (before)
        context.log(
          msg`[guest.stillPending] the changes stay pending until the next start: ${textOf(error)}`,
        );
      return;
    }
    context.log(msg`[guest.pendingApplied] applied the pending changes`);
    const dropped = rules.droppedVolumes(before.file.properties, file.properties);
    const gone = dropped.filter((volid) => !rules.referencesVolume(file, volid));
    await removeDroppedVolumes(services, vmid, gone, context).catch((error: unknown) =>
      context.warn(textOf(error)),
    );
  }

  /** For the daemon, after any exit. Takes the guest lock, which interrupts a replication run, only if changes are due. */
  async function applyAfterExit(services: GuestServices, vmid: number): Promise<void> {
    const log = (line: AnyText) => services.log.info({ vmid, line: String(line) }, 'guest ended');
    try {
      if (!dueGuest(services, vmid)) return;
      await guestLock(services, rules.type, vmid, {}, () =>
        apply(services, vmid, { log, warn: log, undo() {} }),
      );
    } catch (error) {
      log(textOf(error));
    }
  }

  return { apply, applyAfterExit };
}

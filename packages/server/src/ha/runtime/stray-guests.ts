/**
 * Stops the guests that run on this node although another node owns them, as after `mv` in /etc/pve. The owner may
 * start such a guest at any time, so this applies to guests without HA too. Also reports the frozen guests that the
 * guard has killed for the same reason.
 */

import { type AnyText, msg } from '@ryokan/api/text.ts';
import { takeDiscardedGuests } from '../../cluster/fencing/guard.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { hasOpenUndo, hasUnfinishedTask } from '../../guests/core/guest-lock.ts';
import { type GuestType, guestOwner, salvageGuest } from '../../guests/core/guest-store.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import { vmidWithName } from '../../guests/guest-name.ts';
import { recoverMigrationSourceUndo } from '../../migration/undo-names.ts';
import { notify } from '../../notifications/outbox.ts';
import { wording } from '../../notifications/templates/wording.ts';
import type { HaRuntimeServices } from './services.ts';

export interface StrayGuestParts {
  readonly services: HaRuntimeServices;
  /** Returns false without a quorum, and while the guard decides about frozen guests. */
  mayStop(): boolean;
  /** Reads the owner from etcd, because this node's copy of the config may be outdated. */
  confirmedOwner(vmid: number): Promise<string | undefined>;
}

export async function stopStrayGuests({ services, mayStop, confirmedOwner }: StrayGuestParts): Promise<void> {
  const { paths, log, membership } = services;
  if (!membership.members || !mayStop()) return;
  for (const { type, lifecycle } of Object.values(guestDrivers))
    for (const vmid of lifecycle.runningVmids(paths)) {
      const owner = foreignOwner(services, type, vmid);
      if (owner === undefined || (await confirmedOwner(vmid)) !== owner) continue;
      if (foreignOwner(services, type, vmid) !== owner || !lifecycle.isRunning(paths, vmid)) continue;
      const note = (text: AnyText) => log.warn({ vmid }, String(text));
      // A clean shutdown would write to disks that the owner may be using.
      try {
        await lifecycle.kill(services, vmid, { log: note, warn: note });
      } catch (error) {
        log.error({ vmid, err: error }, 'a guest that another node owns could not be killed');
        continue;
      }
      await report(
        services,
        vmid,
        msg`[notice.strayGuest] It was running there although it belongs to node '${owner}'. To move a running guest, migrate it instead of moving its configuration file.`,
      );
    }
  for (const vmid of takeDiscardedGuests(paths))
    await report(
      services,
      vmid,
      msg`[notice.discardedGuest] It was frozen during an outage, and may have run on another node since: it was moved, recovered or removed, or the configuration of the cluster was restored.`,
    );
}

/** Returns the other member that owns a running guest, unless the guest has a reason to run here. */
function foreignOwner(services: HaRuntimeServices, type: GuestType, vmid: number): string | undefined {
  const { store, paths, settings, membership } = services;
  const owner = guestOwner(store, vmid);
  // An editor that saves a config by renaming leaves the guest without an owner for a moment.
  if (owner?.type !== type || owner.node === settings.node || !membership.members?.nodes[owner.node])
    return undefined;
  // After a config restore, this node has yet to claim the guests that it runs.
  if (membership.removed !== undefined || store.get(catalog.unclaimedNode.path(settings.node)))
    return undefined;
  const { lock } = salvageGuest(store, owner.type, owner.node, vmid).file.properties;
  // Both ends of a migration have a process, and their tasks end the one that is left over.
  const mayBeMigrating =
    lock === 'migrate' ||
    (lock !== 'backup' && hasUnfinishedTask(paths, type, vmid)) ||
    hasOpenUndo(paths, recoverMigrationSourceUndo, vmid);
  return mayBeMigrating ? undefined : owner.node;
}

async function report(services: HaRuntimeServices, vmid: number, reason: AnyText): Promise<void> {
  const { node } = services.settings;
  const subject = msg`[notice.guestStoppedOnNode] Guest ${vmidWithName(services.store, vmid)} was stopped on node '${node}'`;
  services.log.error({ vmid, reason: String(reason) }, String(subject));
  await notify(services, {
    severity: 'error',
    time: Date.now(),
    fields: { type: 'fencing', hostname: node },
    data: { 'failed-node': node, 'fence-prefix': 'STOP', 'fence-status': String(subject) },
    ...wording(subject, [reason]),
  });
}

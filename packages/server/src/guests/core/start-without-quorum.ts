/**
 * Handles guest starts while the cluster has no quorum. In that state, this node cannot know whether another
 * node has taken over a guest. Two running instances of a guest would corrupt any disk that both write to. If
 * only this node can run the guest, it starts normally. Otherwise the user must confirm that the guest is not
 * running elsewhere.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { readMembers } from '../../cluster/members-document.ts';
import { quorumLoss } from '../../cluster/quorum.ts';
import { unconfirmedRestoreReason } from '../../cluster/unconfirmed-nodes.ts';
import { parseSections } from '../../config-store/documents/section-document.ts';
import { ConflictError } from '../../config-store/store.ts';
import type { ConfigProperties, GuestConfigFile } from './config/config-file.ts';
import { awaitQuorumUndo } from './copy/undo-names.ts';
import type { ConfigRules } from './driver.ts';
import { hasOpenUndo } from './guest-lock.ts';
import type { GuestServices } from './guest-services.ts';
import { guestLabel, readGuest, type StoredGuest, writeGuest } from './guest-store.ts';
import { beginEpoch, haGuests } from './ha-start.ts';
import { attachedVolumesIn } from './owned-volumes.ts';

/**
 * Throws 'state' if the guest may be running on another node, because quorum is known to be lost or a config restore
 * has not reached the majority. `confirmed` means that the user has ruled this out.
 */
export async function assertNotRunningElsewhere(
  services: GuestServices,
  rules: ConfigRules,
  vmid: number,
  confirmed: boolean,
): Promise<void> {
  const restoreReason = confirmed ? undefined : unconfirmedRestoreReason(services.store);
  if (restoreReason && (await riskOf(services, rules, vmid)))
    throw new RyokanError(
      'state',
      msg`[guest.waitsForRestore] ${guestLabel(rules.type)} ${vmid} cannot start yet, because ${restoreReason}`,
      { context: { vmid } },
    );
  if (!quorumLoss(services.paths)) return;
  if (haGuests(services.store).has(vmid))
    throw new RyokanError(
      'state',
      msg`[ha.needsQuorum] the cluster has no quorum, so ${guestLabel(rules.type)} ${vmid} cannot start, not even with the option without-quorum: it is under high availability, and the other nodes may take it over at any time. Restore the quorum. If the other nodes are powered off for good, run 'pvecm leave --force' on this node and start it again`,
      { context: { vmid } },
    );
  if (hasOpenUndo(services.paths, awaitQuorumUndo, vmid))
    throw new RyokanError(
      'state',
      msg`[guest.changeUnconfirmed] ${guestLabel(rules.type)} ${vmid} cannot start, because the quorum was lost during a disk move or rollback, and this node cannot tell which data is the current one. Restore the quorum`,
      { context: { vmid } },
    );
  const risk = confirmed ? undefined : await riskOf(services, rules, vmid);
  if (risk) throw mayRunElsewhere(rules, vmid, risk);
}

/**
 * Like `assertNotRunningElsewhere`, but proves the quorum instead of assuming it. A loss of quorum is noticed
 * only after some seconds, and a node that has just started may not know yet that its guest was taken over.
 * The proof is a new epoch, which also keeps an older fence of this node from applying to the guest.
 */
export async function claimForStart(
  services: GuestServices,
  rules: ConfigRules,
  vmid: number,
  confirmed: boolean,
): Promise<void> {
  await assertNotRunningElsewhere(services, rules, vmid, confirmed);
  // An HA guest begins its epoch later, under the guard.
  if (confirmed || !readMembers(services.store) || haGuests(services.store).has(vmid)) return;
  const risk = await riskOf(services, rules, vmid);
  if (!risk) return;
  const begin = () => beginEpoch(services, rules.type, vmid);
  try {
    // A conflict has updated this node's copy of the config, so the second attempt sees the present owner.
    await begin().catch((error: unknown) => {
      if (error instanceof RyokanError && error.cause instanceof ConflictError) return begin();
      throw error;
    });
  } catch (error) {
    throw error instanceof RyokanError && error.code === 'unavailable'
      ? mayRunElsewhere(rules, vmid, risk)
      : error;
  }
}

function mayRunElsewhere(rules: ConfigRules, vmid: number, risk: Text): RyokanError {
  return new RyokanError(
    'state',
    msg`[guest.mayRunElsewhere] the cluster has no quorum, and ${guestLabel(rules.type)} ${vmid} may be running on another node: ${risk}. Two running copies would destroy its data. Restore the quorum, or start it with the option without-quorum if you are sure that it runs nowhere else`,
    { context: { vmid } },
  );
}

/** Returns the reason why another node could run this guest, or undefined if there is none. */
export async function riskOf(
  { store, settings, storage }: GuestServices,
  rules: ConfigRules,
  vmid: number,
): Promise<Text | undefined> {
  const { properties } = readGuest(store, rules.type, settings.node, vmid).file;
  const sectionIds = (path: string) => parseSections(store.get(path)?.text ?? '').map(({ id }) => id);
  if (sectionIds('ha/resources.cfg').includes(String(vmid)))
    return msg`[guest.riskHa] it is managed by high availability`;
  if (sectionIds('replication.cfg').some((id) => id.startsWith(`${vmid}-`)))
    return msg`[guest.riskReplica] it is replicated to another node`;
  const storages = new Set(
    attachedVolumesIn(properties, rules).map(({ volid }) => volid.split(':')[0] ?? ''),
  );
  for (const name of storages) {
    if ((await storage.summary(name)).shared)
      return msg`[guest.riskShared] the storage '${name}' is shared between the nodes`;
  }
  return storages.size === 0 ? riskWithoutVolumes(rules, properties) : undefined;
}

/** A guest without volumes can be recovered on any node, unless it uses a path that only this node has. */
function riskWithoutVolumes(rules: ConfigRules, properties: ConfigProperties): Text | undefined {
  const entries = Object.entries(properties);
  if (entries.some(([key, text]) => rules.hostPathKind(key, text) === 'local')) return undefined;
  const [shared] = entries.find(([key, text]) => rules.hostPathKind(key, text) === 'shared') ?? [];
  if (shared) return msg`[guest.riskHostDisk] all nodes can access its disk ${shared}`;
  // A guest that boots from the network may keep its data there.
  return entries.some(([key]) => /^net\d+$/.test(key))
    ? msg`[guest.riskDiskless] it has no disks, so any node can run it`
    : undefined;
}

/**
 * Stores config changes made during a start, such as applied pending changes. Without quorum, the guest
 * starts with its old config and the changes remain pending.
 */
export async function storeForStart(
  { store }: GuestServices,
  stored: StoredGuest,
  file: GuestConfigFile,
  warn: (text: string) => void,
): Promise<StoredGuest> {
  try {
    return await writeGuest(store, stored, file, 'start');
  } catch (error) {
    if (!(error instanceof RyokanError && error.code === 'unavailable')) throw error;
    warn('The cluster has no quorum: pending changes take effect at the next start');
    return stored;
  }
}

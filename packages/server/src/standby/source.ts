/** Lists the backups of a job's source, and attributes them to guests. Everything here is untrusted. */

import { createHash } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { isDeduplicated, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { firstSelftestVmid } from '../backup/core/job-selection.ts';
import { guestTypeOf } from '../backup/core/source.ts';
import { backupStrategies } from '../backup/strategies.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { type GuestType, usedVmids } from '../guests/core/guest-store.ts';
import { type GuestIdentity, identityOf, isSameGuest } from '../guests/core/identity.ts';
import { leftoverVolumes } from '../guests/core/leftover-volumes.ts';
import { unusedVmid } from '../guests/core/next-vmid.ts';
import { printable } from '../import/assistant/translate.ts';
import { clientOf, fetchKeys } from '../sites/poll.ts';
import { retainedKeyPath } from '../storage/core/driver-host.ts';
import type { Volume } from '../storage/core/manager.ts';
import type { StoredBackup } from '../storage/datastore/datastore.ts';
import { parseSnapshotName } from '../storage/datastore/snapshots.ts';
import { type StandbyJobConfig, standbyJobsOf } from './job.ts';
import { type FollowedGuest, type GuestRecord, guestsOfJob, nowSeconds } from './records.ts';
import { configTextIn } from './trusted-view.ts';

export interface Offer {
  /** Such as `vm/100/2026-01-31T23:59:59Z`. */
  readonly name: string;
  readonly type: GuestType;
  readonly vmid: number;
  readonly time: number;
}

/** Allows for clocks that differ. A later backup waits, because it would hide all backups up to its time. */
const maxLeadSeconds = 600;

export function offerOf(name: string): Offer | undefined {
  const parts = parseSnapshotName(name);
  return parts && parts.time > 0 && parts.vmid >= 100 && parts.vmid < firstSelftestVmid
    ? { ...parts, name, type: guestTypeOf(`backup/${name}`) }
    : undefined;
}

/**
 * Returns the newest usable backup of each selected VMID, and the later ones that are skipped because they are damaged
 * or dated in the future.
 */
export async function listSource(
  services: GuestServices,
  job: StandbyJobConfig,
): Promise<{ readonly newest: Offer[]; readonly skipped: SkippedOffer[] }> {
  const volumes = await services.storage.list(job.source, { content: 'backup' });
  await fetchMissingKeys(services, job.source, volumes);
  const offers = volumes
    .flatMap(({ volid, unreadable, verified }) => {
      const offer = isDeduplicated(volid) && offerOf(parseVolumeId(volid).name.slice('backup/'.length));
      return offer && job.selects(offer.vmid)
        ? { ...offer, isDamaged: !!unreadable || verified === 'failed' }
        : [];
    })
    .sort((a, b) => a.time - b.time);
  const usable = offers.filter(({ time, isDamaged }) => !isDamaged && time <= nowSeconds() + maxLeadSeconds);
  const byVmid = new Map(usable.map((offer) => [offer.vmid, offer]));
  return {
    newest: [...byVmid.values()].sort((a, b) => a.vmid - b.vmid),
    skipped: offers.filter(({ vmid, time }) => time > (byVmid.get(vmid)?.time ?? 0)),
  };
}

/** A site announces one key for each storage, but the copies on a storage without a key keep the keys of their sources. */
async function fetchMissingKeys(
  { store, storage }: GuestServices,
  source: string,
  volumes: readonly Volume[],
): Promise<void> {
  const site = storage.config(source).properties.site;
  if (
    site === undefined ||
    volumes.every(({ encrypted }) => !encrypted || store.get(retainedKeyPath(encrypted)))
  )
    return;
  // The backup that needs the key reports its absence, and the others are still received.
  await fetchKeys(store, clientOf(store, site), AbortSignal.timeout(30_000)).catch(() => {});
}

export interface SkippedOffer extends Offer {
  /** If false, the backup is dated in the future. */
  readonly isDamaged: boolean;
}

export const skipReason = ({ name, isDamaged }: SkippedOffer): Text =>
  isDamaged
    ? msg`[standby.damagedBackup] '${name}' is unreadable or has failed its verification, and is skipped. Back up the guest again`
    : msg`[standby.futureBackup] '${name}' is dated in the future and is skipped. Check the clocks of both sites`;

export interface OfferedGuest {
  readonly identity: GuestIdentity;
  readonly name: string | undefined;
  readonly isTemplate: boolean;
}

export async function guestIn(backup: StoredBackup, { type }: Offer): Promise<OfferedGuest> {
  const { restorer, nameKey } = backupStrategies[type];
  const properties = restorer.parseConfig(await configTextIn(backup, type));
  const { uid, fingerprint, rtime } = identityOf(properties);
  const name = properties[nameKey];
  return {
    identity: {
      uid: uid !== undefined && /^[\w-]{1,64}$/.test(uid) ? uid : undefined,
      fingerprint: fingerprint.slice(0, 400),
      rtime,
    },
    name: name === undefined ? undefined : printable(name),
    isTemplate: properties.template === '1',
  };
}

/** Without a uid, the VMID must match too, because clones can have the same fingerprint. */
export const isBackupOf = (guest: GuestRecord, offer: Offer, identity: GuestIdentity): boolean =>
  guest.type === offer.type &&
  isSameGuest(guest.identity, identity) &&
  (guest.sourceVmid === offer.vmid || (guest.identity.uid !== undefined && identity.uid !== undefined));

export const keyOf = ({ type, vmid }: Offer, { uid, fingerprint }: GuestIdentity): string =>
  createHash('sha256')
    .update(JSON.stringify([type, uid ?? [vmid, fingerprint]]))
    .digest('hex')
    .slice(0, 24);

export const otherGuestError = (job: StandbyJobConfig, offer: Offer, guest: FollowedGuest): RyokanError =>
  new RyokanError(
    'state',
    guest.movedTo !== undefined
      ? msg`[standby.sourceVmidChanged] the guest of the standby ${guest.vmid} now has the VMID ${guest.movedTo} at the source, and '${offer.name}' belongs to a new guest. Select that VMID with 'ryokan standby set ${job.id}'`
      : msg`[standby.otherGuest] the backup '${offer.name}' belongs to another guest than the earlier ones. If the guest was replaced on purpose, run 'ryokan standby forget ${job.id} ${guest.vmid}'`,
  );

/** Returns the VMID for a new standby. It leaves the VMIDs in `reserved` to the guests that have them at the source. */
export async function chooseVmid(
  services: GuestServices,
  job: StandbyJobConfig,
  { sourceVmid, key }: Pick<FollowedGuest, 'sourceVmid' | 'key'>,
  reserved: readonly number[] = [],
): Promise<number> {
  const { store } = services;
  const mapped = job.vmidFor(sourceVmid);
  if (mapped !== undefined) return mapped;
  const planned = standbyJobsOf(store)
    .flatMap((other) => guestsOfJob(store, other, () => {}))
    .filter((guest) => guest.key !== key);
  const taken = new Set([...usedVmids(store), ...planned.map(({ vmid }) => vmid)]);
  if (!taken.has(sourceVmid) && (await leftoverVolumes(services.storage, sourceVmid)).length === 0)
    return sourceVmid;
  return unusedVmid(services, new Set([...taken, ...reserved]));
}

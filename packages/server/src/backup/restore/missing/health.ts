/** Health check for guests of this node whose disks no longer exist. */

import { setImmediate as nextTurn } from 'node:timers/promises';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { GuestDisk } from '../../../guests/core/driver.ts';
import type { GuestServices } from '../../../guests/core/guest-services.ts';
import { guestOwner, guestProperties } from '../../../guests/core/guest-store.ts';
import { attachedVolumesIn, volumeExists } from '../../../guests/core/owned-volumes.ts';
import type { GuestSummary } from '../../../guests/core/summary.ts';
import { guestName } from '../../../guests/guest-name.ts';
import { type Finding, finding, type HealthCheck, listOf } from '../../../host/health-check.ts';
import { backupStrategies } from '../../strategies.ts';
import { findAbsentMount } from './absent-mounts.ts';
import { listedDisks } from './plan.ts';

interface Disk extends GuestDisk {
  readonly vmid: number;
}

const guestsPerTurn = 100;

/** `isOffline` is true for a storage that the check `storage-availability` reports, and that must not be accessed. */
export function missingDisksCheck(
  services: GuestServices,
  guests: () => Iterable<GuestSummary>,
  isOffline: (storage: string) => boolean,
): HealthCheck {
  let unchecked = new Set<number>();
  return {
    id: 'missing-disks',
    intervalMs: 10 * 60_000,
    canCheck: ({ subject }) => !unchecked.has(Number(subject?.split('/')[1])),
    async run() {
      const skipped = new Set<number>();
      const disks: Disk[] = [];
      const local = [...guests()].filter(({ node, standby }) => node === services.settings.node && !standby);
      for (const [index, { vmid }] of local.entries()) {
        if (index % guestsPerTurn === 0) await nextTurn();
        const own = settledDisks(services, vmid);
        if (own) disks.push(...own);
        else skipped.add(vmid);
      }
      const findings: Finding[] = [];
      const missing: Disk[] = [];
      for (const [storage, stored] of Map.groupBy(disks, ({ volid }) => volid.split(':')[0] ?? '')) {
        const absent = isOffline(storage)
          ? undefined
          : await absentDisks(services, storage, stored).catch(
              (error: unknown) => void findings.push(unreadable(storage, textOf(error))),
            );
        if (absent) missing.push(...absent);
        else for (const { vmid } of stored) skipped.add(vmid);
      }
      unchecked = skipped;
      const byGuest = [...Map.groupBy(missing, ({ vmid }) => vmid)];
      return [...findings, ...byGuest.flatMap(([vmid, lost]) => findingsOf(services, vmid, lost))];
    },
  };
}

/** Returns undefined for a guest that has left, and for a locked one, whose task may be replacing its disks. */
function settledDisks({ store, settings }: GuestServices, vmid: number): Disk[] | undefined {
  const owner = guestOwner(store, vmid);
  if (owner?.node !== settings.node) return undefined;
  const properties = guestProperties(store, owner.type, owner.node, vmid);
  if (properties.lock !== undefined && properties.lock !== 'suspended') return undefined;
  return attachedVolumesIn(properties, backupStrategies[owner.type].driver.config).map((disk) => ({
    ...disk,
    vmid,
  }));
}

/** Throws if the storage cannot tell. One listing clears most disks, and the storage must confirm each of the others. */
async function absentDisks(
  services: GuestServices,
  storage: string,
  disks: readonly Disk[],
): Promise<Disk[]> {
  const listed = await listedDisks(services, storage);
  const absent: Disk[] = [];
  for (const disk of disks)
    if (!listed.has(disk.volid) && !(await volumeExists(services, disk.volid))) absent.push(disk);
  const mount = absent.length > 0 && (await findAbsentMount(services, storage));
  if (mount) throw new RyokanError('state', mount);
  return absent;
}

const unreadable = (storage: string, evidence: AnyText): Finding =>
  finding(
    `disks-unknown-${storage}`,
    'unknown',
    msg`[health.disksUnknown] It is unknown whether the disks of the guests on storage '${storage}' exist.`,
    {
      evidence,
      subject: `storage/${storage}`,
      remedy: msg`[health.disksUnknownRemedy] Make the storage available on this node. If it is lost, 'vzdump missing-disks' shows what the backups can restore.`,
    },
  );

function findingsOf(services: GuestServices, vmid: number, absent: readonly Disk[]): Finding[] {
  // A disk may have been moved or removed since the config was read.
  const lost = settledDisks(services, vmid)?.filter((disk) =>
    absent.some(({ volid }) => volid === disk.volid),
  );
  if (!lost?.length) return [];
  const text = msg`[health.guestDisksMissing] Disks of ${guestName(services.store, vmid)} no longer exist on their storage.`;
  return [
    finding(`disks-missing-${vmid}`, 'danger', text, {
      subject: `guest/${vmid}`,
      evidence: listOf(lost.map(({ key, volid }) => `${key} (${volid})`)),
      remedy: msg`[health.guestDisksMissingRemedy] If the guest is running, copy its data before you stop it. 'vzdump missing-disks' shows what the backups can restore.`,
    }),
  ];
}

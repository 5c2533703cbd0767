/** Reports guests that snapshot jobs skip, and snapshots that nothing will remove. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Section } from '../config-store/documents/section-document.ts';
import type { ConfigStore } from '../config-store/store.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { parseGuestPath } from '../guests/core/guest-store.ts';
import { markOf } from '../guests/core/snapshots/marks.ts';
import { vmidWithName } from '../guests/guest-name.ts';
import { type Finding, finding, type HealthCheck, listOf } from '../host/health-check.ts';
import type { StorageStatus } from '../storage/core/driver.ts';
import { isEnabled, jobs, jobsCfg, runsFolder } from '../tasks/jobs/jobs.ts';
import { isInFuture } from '../util/future-time.ts';
import { TimeSlices } from '../util/time-slices.ts';
import { expiredSnapshots, markedGuests } from './expiry.ts';
import { guestReader, ownSnapshots, type SnapshotGuest, selectedBy, snapshotJobSection } from './jobs.ts';
import { lackOfSpace } from './space.ts';

/** An expired snapshot may outlast a long backup without being reported. */
const overdueMs = 3 * 3600_000;

export function snapshotsCheck(services: GuestServices): HealthCheck {
  const { store } = services;
  return {
    id: 'snapshots',
    intervalMs: 60_000,
    inputs: () =>
      [store.get(jobsCfg), ...jobs(store, snapshotJobSection).flatMap((job) => store.list(runsFolder(job)))]
        .map((document) => document?.revision)
        .join(),
    async run() {
      const all = jobs(store, snapshotJobSection);
      const enabled = all.filter(isEnabled);
      return [
        ...(await spaceFindings(services, enabled)),
        ...markedGuests(services).flatMap((guest) => [
          ...overdueFindings(store, guest),
          ...leftoverFindings(store, guest, all),
        ]),
      ];
    },
  };
}

async function spaceFindings(
  { store, storage, settings }: GuestServices,
  enabled: readonly Section[],
): Promise<Finding[]> {
  if (enabled.length === 0) return [];
  const statuses = new Map<string, Promise<StorageStatus>>();
  const statusOf = (name: string) => {
    const status = statuses.get(name) ?? storage.summary(name);
    statuses.set(name, status);
    return status;
  };
  const selections = enabled.map(selectedBy);
  const findings: Finding[] = [];
  const localVmids = store
    .list(`nodes/${settings.node}/`)
    .flatMap(({ path }) => parseGuestPath(path)?.vmid ?? [])
    .sort((a, b) => a - b);
  const slices = new TimeSlices();
  for (const guest of (await slices.map(localVmids, guestReader(store))).flat()) {
    if (slices.isOver) await slices.next();
    const { vmid, node } = guest;
    if (node !== settings.node || !selections.some((selects) => selects(guest))) continue;
    const reason = await lackOfSpace(guest, statusOf).catch((error: unknown) => {
      if (error instanceof RyokanError) return error.text;
      throw error;
    });
    if (!reason) continue;
    const text = msg`[snapshot.guestSkipped] Snapshot jobs skip guest ${vmidWithName(store, vmid)}: ${reason}`;
    const remedy = msg`[snapshot.guestSkippedRemedy] Free up space, lower the retention of the job, or exclude the guest.`;
    findings.push(finding(`snapshot-skipped-${vmid}`, 'warning', text, { remedy, subject: `guest/${vmid}` }));
  }
  return findings;
}

function overdueFindings(store: ConfigStore, { vmid, file }: SnapshotGuest): Finding[] {
  const names = expiredSnapshots(file, Date.now() - overdueMs).map(({ name }) => name);
  if (names.length === 0) return [];
  const text = msg`[snapshot.overdue] Guest ${vmidWithName(store, vmid)} still has snapshots that have expired.`;
  const remedy = msg`[snapshot.overdueRemedy] Check the node's clock now: after a jump or a downtime, they are removed within 6 hours. If they stay, check the guest's lock and tasks.`;
  const details = { evidence: listOf(names), remedy, subject: `guest/${vmid}` as const };
  return [finding(`snapshot-overdue-${vmid}`, 'warning', text, details)];
}

function leftoverFindings(store: ConfigStore, guest: SnapshotGuest, all: readonly Section[]): Finding[] {
  const { vmid, file } = guest;
  const covered = all
    .filter((job) => selectedBy(job)(guest))
    .flatMap((job) => ownSnapshots(job, file))
    .filter((name) => !isInFuture(Number(file.snapshots[name]?.snaptime) * 1000, Date.now()));
  const names = Object.keys(file.snapshots).filter(
    (name) => markOf(file, name).job && !covered.includes(name),
  );
  if (names.length === 0) return [];
  const text = msg`[snapshot.leftover] Guest ${vmidWithName(store, vmid)} has scheduled snapshots that no retention covers.`;
  const remedy = msg`[snapshot.leftoverRemedy] Their job no longer includes the guest, or they are dated in the future. Delete them, or set their expiry.`;
  const details = { evidence: listOf(names), remedy, subject: `guest/${vmid}` as const };
  return [finding(`snapshot-leftover-${vmid}`, 'info', text, details)];
}

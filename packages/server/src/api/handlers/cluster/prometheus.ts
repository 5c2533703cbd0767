/** Handler of the endpoint that Prometheus scrapes. */

import { prometheusMetrics } from '@ryokan/api/methods/cluster/metric-servers.ts';
import { CachedBackupStates } from '../../../backup/check/protection/cached-states.ts';
import { protectionOf } from '../../../backup/check/protection/protection.ts';
import { BackupSchedule } from '../../../backup/check/protection/schedule.ts';
import { BackupInventory } from '../../../backup/keep/backup-inventory.ts';
import { withPreloadedGuests } from '../../../config-store/preloaded.ts';
import { prometheusText } from '../../../status/prometheus.ts';
import { TimeSlices } from '../../../util/time-slices.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { TextReply } from '../../dispatcher.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { visibleTo } from './health.ts';

export function prometheusHandler(table: HandlerTable, services: DaemonServices): void {
  const { guests, health, membership, quorum, resources, store } = services;
  const backups = new CachedBackupStates(store, new BackupInventory(services));
  table.on(prometheusMetrics, async (_params, call) => {
    backups
      .refreshIfDue()
      .catch((err: unknown) => services.log.warn({ err }, 'the backups cannot be listed for the metrics'));
    const schedule = new BackupSchedule(withPreloadedGuests(store));
    const protections = await new TimeSlices(call.signal).map(
      [...guests.all()],
      (guest) => [guest.vmid, protectionOf(guest, backups.of(guest.vmid, schedule.store), schedule)] as const,
    );
    const text = await prometheusText({
      now: Math.floor(Date.now() / 1000),
      rows: resources.listFor(call),
      members: membership.members,
      hasQuorum: quorum.hadQuorum,
      findings: health.findings().filter(visibleTo(call)),
      protections: new Map(protections),
    });
    return new TextReply(text) as never;
  });
}

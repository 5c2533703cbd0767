/** Handler of the endpoint that Prometheus scrapes. */
import { prometheusMetrics } from '@ryokan/api/methods/cluster/metric-servers.ts';
import { backupTimes } from '../../../backup/guest-state.ts';
import { prometheusText } from '../../../status/prometheus.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { TextReply } from '../../dispatcher.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { visibleTo } from './health.ts';

export function prometheusHandler(table: HandlerTable, services: DaemonServices): void {
  const { health, membership, quorum, resources, store } = services;
  table.on(prometheusMetrics, (_params, call) => {
    const text = prometheusText({
      now: Math.floor(Date.now() / 1000),
      rows: resources.listFor(call),
      members: membership.members,
      hasQuorum: quorum.hadQuorum,
      findings: health.findings().filter(visibleTo(call)),
      backupTimes: (vmid) => backupTimes(store, vmid),
    });
    return new TextReply(text) as never;
  });
}

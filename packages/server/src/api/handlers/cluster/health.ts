/** Handlers for the findings of the health checks. */
import { RyokanError } from '@ryokan/api/errors.ts';
import {
  healthHeartbeat,
  healthHeartbeatDelete,
  healthHeartbeatSet,
  healthHistory,
  healthMute,
  healthMutes,
  healthRefresh,
  healthReport,
  healthSummary,
  healthSummaryDelete,
  healthSummarySet,
  healthUnmute,
  nodeHealth,
  nodeHealthHistory,
} from '@ryokan/api/methods/cluster/health.ts';
import { msg } from '@ryokan/api/text.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { heartbeatStatus, setHeartbeat } from '../../../health/heartbeat.ts';
import { reportOf } from '../../../health/merge.ts';
import { activeMutes, addMute, removeMute } from '../../../health/mutes.ts';
import { setSummarySchedule, summarySchedule } from '../../../health/summary.ts';
import type { Subject } from '../../../host/health-check.ts';
import type { ReportedFinding } from '../../../host/health-reader.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { urlReach } from '../../policy/url-policy.ts';

/** Returns a filter for the findings that the caller may see. */
export const visibleTo =
  (call: Call) =>
  ({ node, subject }: Pick<ReportedFinding, 'node' | 'subject'>): boolean =>
    (node === undefined || call.can(`/nodes/${node}`, ['Sys.Audit'])) &&
    (!subject?.startsWith('guest/') || call.can(`/vms/${subject.slice('guest/'.length)}`, ['VM.Audit']));

export function healthHandlers(table: HandlerTable, services: DaemonServices): void {
  const { health, store } = services;
  table.on(healthReport, async (_params, call) => reportOf(await health.collect('quick'), visibleTo(call)));
  table.on(healthRefresh, async (_params, call) => reportOf(await health.refresh(), visibleTo(call)), {
    plan: () => void skipInDryRun('runs all health checks and notifies of new and resolved findings'),
  });
  table.on(healthHistory, async ({ subject, ...filter }, call) =>
    (await health.history({ ...filter, subject: subject as Subject | undefined })).filter(visibleTo(call)),
  );
  table.on(nodeHealth, ({ run = 'due', cluster = false, known = '' }) =>
    health.answerPeer(run, cluster, known.split(',')),
  );
  table.on(nodeHealthHistory, ({ subject, ...filter }) =>
    health.localHistory({ ...filter, subject: subject as Subject | undefined }),
  );
  table.on(healthMutes, (_params, call) =>
    [...activeMutes(store)]
      .filter(([, mute]) => visibleTo(call)(mute))
      .map(([id, { node: _node, subject: _subject, ...mute }]) => ({ id, ...mute })),
  );
  table.on(healthMute, async ({ id, hours = 168, comment }, call) => {
    const found = health.findings().find((candidate) => candidate.id === id);
    if (!found || !visibleTo(call)(found))
      throw new RyokanError(
        'not-found',
        msg`[health.noSuchFinding] there is no finding '${id}'. 'ryokan doctor' lists the current ones`,
      );
    const until = Math.floor(Date.now() / 1000) + hours * 3600;
    await addMute(store, id, {
      until,
      severity: found.severity,
      user: call.user,
      ...(found.node ? { node: found.node } : {}),
      ...(found.subject ? { subject: found.subject } : {}),
      ...(comment ? { comment } : {}),
    });
    return null;
  });
  table.on(healthUnmute, async ({ id }, call) => {
    await removeMute(store, id, call.user, visibleTo(call));
    return null;
  });
  table.on(healthHeartbeat, () => heartbeatStatus(store));
  table.on(healthHeartbeatSet, async ({ url }, { user }) => {
    await setHeartbeat(store, { url, reach: urlReach(services, user) }, user);
    return null;
  });
  table.on(healthHeartbeatDelete, async (_params, { user }) => {
    await setHeartbeat(store, undefined, user);
    return null;
  });
  table.on(healthSummary, () => summarySchedule(store));
  table.on(healthSummarySet, async ({ schedule = 'mon 08:00' }, call) => {
    await setSummarySchedule(store, schedule, call.user);
    return null;
  });
  table.on(healthSummaryDelete, async (_params, call) => {
    await setSummarySchedule(store, undefined, call.user);
    return null;
  });
}

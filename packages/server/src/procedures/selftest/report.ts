/** The report of the last self-test that was started on this node. */
import { join } from 'node:path';
import type { ResultOf } from '@ryokan/api/method.ts';
import { selftestReport } from '@ryokan/api/methods/cluster/selftest.ts';
import { type AnyText, msg, textIn, withTexts } from '@ryokan/api/text.ts';
import type { DataPaths } from '../../host/paths.ts';
import { defineStateFile } from '../../host/records/state-file.ts';
import { withoutCredentials } from '../../node/logs/shown-config.ts';
import type { Services } from '../../node/services.ts';
import { selftestFolder } from './node-files.ts';

export type Report = ResultOf<typeof selftestReport>;
export type Row = Report['checks'][number];

export interface CheckResult {
  readonly outcome: Row['outcome'];
  readonly detail?: AnyText;
  readonly values?: Record<string, string | number>;
}

export interface Subject {
  readonly node: string;
  readonly check: Row['check'];
  readonly title: AnyText;
  /** Set if the plan already shows that the check cannot run. */
  readonly obstacle?: CheckResult | undefined;
}

export const passed = (detail: AnyText): CheckResult => ({ outcome: 'passed', detail });
export const skipped = (detail: AnyText): CheckResult => ({ outcome: 'skipped', detail });
export const failed = (detail: AnyText): CheckResult => ({ outcome: 'failed', detail });

export const reportFile = defineStateFile<Report, DataPaths>({
  path: (paths) => join(selftestFolder(paths), 'report.json'),
  schema: selftestReport.returns,
  onDamage: 'reset',
});

/** An error of a storage may quote credentials. Such a message loses its ID, because its values contain them too. */
function withoutSecrets(text: AnyText): AnyText {
  const shown = String(text).split('\n').map(withoutCredentials).join('\n');
  return shown === String(text) ? text : shown;
}

export function rowOf(
  { node, check, title }: Subject,
  { detail, ...result }: CheckResult,
  warnings: readonly AnyText[] = [],
): Row {
  const texts = withTexts({
    title,
    detail: detail === undefined ? undefined : withoutSecrets(detail),
    warnings: warnings.length > 0 ? warnings.map(withoutSecrets) : undefined,
  });
  return { node, check, ...result, ...texts };
}

export const plannedRow = (subject: Subject): Row =>
  rowOf(subject, subject.obstacle ?? { outcome: 'planned' });

export const interrupted = failed(
  msg`[selftest.interrupted] the self-test was interrupted during this check`,
);
export const notReached = skipped(msg`[selftest.notReached] the self-test was interrupted before this check`);

export const isTaskActive = ({ tasks }: Pick<Services, 'tasks'>, upid: string | undefined): boolean =>
  tasks.list({ source: 'active', typefilter: 'selftest' }).rows.some((task) => task.upid === upid);

export function readReport(services: Pick<Services, 'tasks' | 'paths'>): Report {
  // The file is read again afterward, because the task may complete it and end in between.
  const isActive = isTaskActive(services, reportFile.read(services.paths)?.upid);
  const report: Report = reportFile.read(services.paths) ?? { state: 'none', nodes: [], checks: [] };
  if (report.state !== 'running' || isActive) return report;
  const byDaemon = skipped(
    msg`[selftest.cleanupByNode] the task was killed, so the node does this in the background`,
  );
  const checks = report.checks.map((row) => {
    if (row.outcome !== 'running' && row.outcome !== 'planned') return row;
    const result = row.check === 'cleanup' ? byDaemon : row.outcome === 'running' ? interrupted : notReached;
    return rowOf({ ...row, title: textIn({ title: row.title, texts: row.texts }, 'title') ?? '' }, result);
  });
  return { ...report, state: 'interrupted', checks };
}

/** `ryokan doctor` prints the findings of the health checks, and exits like a plugin of Nagios or Icinga. */

import type { ResultOf } from '@ryokan/api/method.ts';
import type { healthReport } from '@ryokan/api/methods/cluster/health.ts';
import { recoveriesFirst } from '@ryokan/api/methods/cluster/health-order.ts';
import { errorText } from '../../errors.ts';
import { type LocalCommand, singleParam } from '../../local-command.ts';
import { machineReadableText, timestamp } from '../../output/render.ts';
import { printable } from '../../output/width.ts';
import type { Session } from '../../session.ts';

type Report = ResultOf<typeof healthReport>;
type Finding = Report['findings'][number];

const exitCodes = { ok: 0, warning: 1, danger: 2, unknown: 3 } as const;
const labels = {
  ok: 'OK',
  info: 'INFO',
  warning: 'WARNING',
  danger: 'CRITICAL',
  unknown: 'UNKNOWN',
} as const;
/** Without --verbose, so that a thousand overdue backups do not bury the other findings. */
const maxPerCheck = 10;

export const doctorCommand: LocalCommand = {
  spec: {
    words: 'ryokan doctor',
    args: [],
    params: { refresh: { type: 'boolean' } },
    required: [],
    implied: [],
  },
  description:
    'Shows the findings of the health checks on all nodes. With --verbose, also shows muted findings. Exit code: 0 healthy, 1 warning, 2 critical, 3 unknown.',
  paramHelp: {
    refresh: { description: 'Also run the slow checks again, and notify of the changes at once.' },
  },
  errorExitCode: exitCodes.unknown,
  async run(session, parsed) {
    const report = await fetchReport(session, singleParam(parsed, 'refresh') === '1');
    const { system, output } = session;
    if (!output.quiet)
      system.out((await machineReadableText(report, output.format)) ?? textOf(report, output.verbose));
    return exitCodes[report.status];
  },
};

/** A failed request is a finding too, because the usual exit code 1 would read as a warning. */
async function fetchReport(session: Session, refreshes: boolean): Promise<Report> {
  try {
    const { data } = await (refreshes
      ? session.api.call('POST', '/cluster/health/refresh', {})
      : session.api.call('GET', '/cluster/health', {}));
    return data as Report;
  } catch (error) {
    const failure: Finding = {
      id: 'no-report',
      check: 'nodes',
      severity: 'unknown',
      text: 'The node did not return a health report.',
      evidence: errorText(error).trim(),
      remedy: "Run 'ryokan status'.",
      since: Math.floor(Date.now() / 1000),
    };
    return { status: 'unknown', findings: [failure], checks: [] };
  }
}

function textOf({ status, findings, checks }: Report, isVerbose: boolean): string {
  const active = findings.filter((found) => found['muted-until'] === undefined);
  const counts = (['danger', 'warning', 'unknown', 'info'] as const)
    .map((severity) => [
      active.filter((found) => found.severity === severity).length,
      labels[severity].toLowerCase(),
    ])
    .concat([[findings.length - active.length, 'muted']])
    .filter(([count]) => count !== 0)
    .map((entry) => entry.join(' '));
  const perCheck = new Map<string, number>();
  const shown = isVerbose
    ? findings
    : active.filter(({ check }) => {
        perCheck.set(check, (perCheck.get(check) ?? 0) + 1);
        return (perCheck.get(check) ?? 0) <= maxPerCheck;
      });
  const omitted = isVerbose ? 0 : active.length - shown.length;
  const paragraphs = [
    `${labels[status]}: ${counts.join(', ') || 'no findings'} (${checks.length} checks)`,
    ...recoveriesFirst(shown).map(describe),
    ...(omitted > 0 ? [`${omitted} similar findings are not shown. Add --verbose to list them.`] : []),
  ];
  return `${paragraphs.join('\n\n')}\n`;
}

function describe({
  id,
  severity,
  text,
  nodes,
  evidence,
  remedy,
  since,
  'muted-until': until,
}: Finding): string {
  const muted = until === undefined ? '' : `, muted until ${timestamp(until)}`;
  const lines = [
    `${labels[severity]} ${id} (since ${timestamp(since)}${muted})`,
    text,
    ...(nodes === undefined ? [] : [`Nodes: ${nodes.join(', ')}`]),
    ...(evidence === undefined ? [] : [`Evidence: ${evidence}`]),
    ...(remedy === undefined ? [] : [`Remedy: ${remedy}`]),
  ];
  return lines.flatMap((line) => line.split('\n').map(printable)).join('\n  ');
}

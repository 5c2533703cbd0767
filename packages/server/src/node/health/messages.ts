/** Writes the notifications about findings. All changes of one round share a message. */

import { recoveriesFirst } from '@ryokan/api/methods/cluster/health-order.ts';
import type { FindingEvent, ReportedFinding } from '../../host/health-reader.ts';
import type { NotificationEvent } from '../../notifications/match.ts';
import { readableTime } from '../../util/readable-time.ts';
import { statusOf } from './merge.ts';

const maxListed = 50;
const maxSubjectLength = 120;
const severities = { ok: 'info', unknown: 'unknown', warning: 'warning', danger: 'error' } as const;

export type Message = Pick<NotificationEvent, 'severity' | 'subject' | 'text'> & { readonly type: string };

export const eventOf = ({ type, ...message }: Message, hostname: string): NotificationEvent => ({
  ...message,
  time: Date.now(),
  fields: { type, hostname },
});

export const newFindingsMessage = (findings: readonly ReportedFinding[]): Message => ({
  type: 'health',
  severity: severities[statusOf(findings)],
  subject: `Health: ${headline(findings, 'new findings')}`,
  text: listOf(findings.map(describe)),
});

export const resolvedMessage = (events: readonly FindingEvent[]): Message => ({
  type: 'health',
  severity: 'info',
  subject: `Resolved: ${headline(events, 'health findings')}`,
  text: listOf(events.map(({ id, text }) => `RESOLVED ${id}\n${text}`)),
});

export const downgradedMessage = (findings: readonly ReportedFinding[]): Message => ({
  type: 'health',
  severity: 'info',
  subject: `Downgraded to advice: ${headline(findings, 'health findings')}`,
  text: listOf(findings.map(describe)),
});

export function summaryMessage(findings: readonly ReportedFinding[]): Message {
  const problems = findings.filter(({ severity }) => severity !== 'info');
  const open = problems.filter((found) => found['muted-until'] === undefined);
  const withoutOpen = problems.length === 0 ? 'no problems' : 'only muted findings';
  return {
    type: 'health-summary',
    severity: severities[statusOf(findings)],
    subject: `Health summary: ${open.length === 0 ? withoutOpen : `${open.length} to look at`}`,
    text:
      findings.length === 0 ? 'All checks have passed.\n' : listOf(recoveriesFirst(findings).map(describe)),
  };
}

function headline(items: readonly Pick<ReportedFinding, 'node' | 'text'>[], plural: string): string {
  const [only] = items;
  if (!only || items.length > 1) return `${items.length} ${plural}`;
  const line = `${only.node === undefined ? '' : `${only.node}: `}${only.text}`.replace(/\s+/g, ' ');
  return line.length > maxSubjectLength ? `${line.slice(0, maxSubjectLength)}...` : line;
}

function describe({
  id,
  severity,
  text,
  nodes,
  evidence,
  remedy,
  'muted-until': until,
}: ReportedFinding): string {
  return [
    `${severity.toUpperCase()} ${id}${until === undefined ? '' : ` (muted until ${readableTime(until)})`}`,
    text,
    ...(nodes === undefined ? [] : [`Nodes: ${nodes.join(', ')}`]),
    ...(evidence === undefined ? [] : [`Evidence: ${evidence}`]),
    ...(remedy === undefined ? [] : [`Remedy: ${remedy}`]),
  ].join('\n');
}

function listOf(items: readonly string[]): string {
  const rest = items.length - maxListed;
  const more = rest > 0 ? [`And ${rest} more. See the Health page or 'ryokan doctor'.`] : [];
  return `${[...items.slice(0, maxListed), ...more].join('\n\n')}\n`;
}

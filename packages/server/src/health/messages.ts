/** Writes the notifications about findings. All changes of one round share a message. */

import { recoveriesFirst } from '@ryokan/api/methods/cluster/health-order.ts';
import { type AnyText, joinTexts, msg, Text, textIn } from '@ryokan/api/text.ts';
import { guestsEvidence } from '../host/health-check.ts';
import type { FindingEvent, ReportedFinding } from '../host/health-reader.ts';
import type { NotificationEvent } from '../notifications/match.ts';
import { wording } from '../notifications/templates/wording.ts';
import { readableTime } from '../util/readable-time.ts';
import { statusOf } from './merge.ts';

const maxListed = 50;
const maxSubjectLength = 120;
const severities = { ok: 'info', unknown: 'unknown', warning: 'warning', danger: 'error' } as const;

export type Message = Pick<NotificationEvent, 'severity' | 'subject' | 'text' | 'texts'> & {
  readonly type: string;
};

/** Returns a VMID with the name of its guest, such as `100 (web)`. */
export type GuestNamer = (vmid: number) => string;

export const eventOf = ({ type, ...message }: Message, hostname: string): NotificationEvent => ({
  ...message,
  time: Date.now(),
  fields: { type, hostname },
});

export const newFindingsMessage = (findings: readonly ReportedFinding[], nameGuest: GuestNamer): Message => ({
  type: 'health',
  severity: severities[statusOf(findings)],
  ...wording(
    msg`[notice.health] Health: ${headline(findings, countNew)}`,
    listOf(findings.map((found) => describe(found, nameGuest))),
  ),
});

export const resolvedMessage = (events: readonly FindingEvent[]): Message => ({
  type: 'health',
  severity: 'info',
  ...wording(
    msg`[notice.resolved] Resolved: ${headline(events, countAny)}`,
    listOf(
      events.map((event) => msg`[notice.resolvedItem] RESOLVED ${event.id}\n${textIn(event, 'text') ?? ''}`),
    ),
  ),
});

export const downgradedMessage = (findings: readonly ReportedFinding[], nameGuest: GuestNamer): Message => ({
  type: 'health',
  severity: 'info',
  ...wording(
    msg`[notice.downgraded] Downgraded to advice: ${headline(findings, countAny)}`,
    listOf(findings.map((found) => describe(found, nameGuest))),
  ),
});

export function summaryMessage(findings: readonly ReportedFinding[], nameGuest: GuestNamer): Message {
  const problems = findings.filter(({ severity }) => severity !== 'info');
  const open = problems.filter((found) => found['muted-until'] === undefined);
  const withoutOpen =
    problems.length === 0
      ? msg`[notice.noProblems] no problems`
      : msg`[notice.onlyMuted] only muted findings`;
  const verdict = open.length === 0 ? withoutOpen : msg`[notice.openFindings] ${open.length} to look at`;
  return {
    type: 'health-summary',
    severity: severities[statusOf(findings)],
    ...wording(
      msg`[notice.summary] Health summary: ${verdict}`,
      findings.length === 0
        ? [msg`[notice.allPassed] All checks have passed.`]
        : listOf(recoveriesFirst(findings).map((found) => describe(found, nameGuest))),
    ),
  };
}

const countNew = (count: number) => msg`[notice.newFindings] ${count} new findings`;
const countAny = (count: number) => msg`[notice.findings] ${count} health findings`;

function headline(
  items: readonly Pick<ReportedFinding, 'node' | 'text' | 'texts'>[],
  plural: (count: number) => Text,
): AnyText {
  const [only] = items;
  if (!only || items.length > 1) return plural(items.length);
  const full = joinTexts([...(only.node === undefined ? [] : [only.node]), textIn(only, 'text') ?? ''], ': ');
  const line = String(full).replace(/\s+/g, ' ');
  const short = line.length > maxSubjectLength ? `${line.slice(0, maxSubjectLength)}...` : line;
  // A translation is shortened when it is sent.
  return typeof full === 'string' ? short : new Text(full.id, short, full.values);
}

const severityNames = {
  danger: msg`[notice.danger] DANGER`,
  warning: msg`[notice.warning] WARNING`,
  unknown: msg`[notice.unknown] UNKNOWN`,
  info: msg`[notice.info] INFO`,
};

function describe(found: ReportedFinding, nameGuest: GuestNamer): AnyText {
  const { id, severity, nodes, 'muted-until': until } = found;
  const evidence = found.guests ? guestsEvidence(found.guests.map(nameGuest)) : textIn(found, 'evidence');
  const remedy = textIn(found, 'remedy');
  const muted = until === undefined ? [] : [msg`[notice.muted] (muted until ${readableTime(until)})`];
  const lines = [
    joinTexts([severityNames[severity], id, ...muted], ' '),
    textIn(found, 'text') ?? '',
    ...(nodes === undefined ? [] : [msg`[notice.nodes] Nodes: ${nodes.join(', ')}`]),
    ...(evidence === undefined ? [] : [msg`[notice.evidence] Evidence: ${evidence}`]),
    ...(remedy === undefined ? [] : [msg`[notice.remedy] Remedy: ${remedy}`]),
  ];
  return joinTexts(lines, '\n');
}

/** Returns the lines of a body, with an empty one between the items. */
function listOf(items: readonly AnyText[]): AnyText[] {
  const rest = items.length - maxListed;
  const more =
    rest > 0 ? [msg`[notice.moreFindings] And ${rest} more. See the Health page or 'ryokan doctor'.`] : [];
  return [...items.slice(0, maxListed), ...more].flatMap((item) => ['', item]).slice(1);
}

/** Records the changes of one ledger in the history, and notifies of each change once. */
import { msg, textIn, withTexts } from '@ryokan/api/text.ts';
import type { FindingEvent } from '../host/health-reader.ts';
import type { FindingHistory } from './history.ts';
import { type Changes, compareWithLedger, type Observation } from './ledger.ts';
import type { LedgerSource } from './ledger-files.ts';
import type { MergedFinding } from './merge.ts';
import {
  downgradedMessage,
  type GuestNamer,
  type Message,
  newFindingsMessage,
  resolvedMessage,
} from './messages.ts';
import type { Severity } from './results.ts';

type Wording = Pick<FindingEvent, 'text' | 'texts'>;

interface AnnouncerParts {
  readonly source: LedgerSource;
  readonly history: FindingHistory;
  /** Returns the past events about this ledger's findings, newest first. */
  readonly earlierEvents: () => Promise<FindingEvent[]>;
  /** Returns whether a mute covers the finding at this severity. */
  readonly isMuted: (id: string, severity: Severity) => boolean;
  readonly nameGuest: GuestNamer;
  readonly send: (message: Message) => Promise<void>;
}

export class Announcer {
  private absentSince: ReadonlyMap<string, number> = new Map();
  /** The last wording of each open finding, for the event of its resolution. */
  private wordings = new Map<string, Wording>();
  /** Messages that are on record as sent, but that the outbox has not accepted yet. */
  private readonly unsent: Message[] = [];

  constructor(private readonly parts: AnnouncerParts) {}

  /** Calls must not overlap. */
  async announce(observation: Observation): Promise<void> {
    const { source, history, isMuted, nameGuest, send } = this.parts;
    const { ledger, save } = source();
    const changes = compareWithLedger(ledger, this.absentSince, observation);
    const advice = new Map(
      observation.findings.filter(({ severity }) => severity === 'info').map((found) => [found.id, found]),
    );
    const resolved = await this.resolvedEvents(changes, advice);
    if (!(await save(changes.ledger))) return;
    this.absentSince = changes.absentSince;
    for (const found of observation.findings)
      if (!advice.has(found.id)) this.wordings.set(found.id, wordingOf(found));
    this.wordings = new Map([...this.wordings].filter(([id]) => Object.hasOwn(changes.ledger, id)));
    const reported = resolved.filter(({ id }) => {
      const notified = ledger[id]?.notified;
      return notified !== undefined && !isMuted(id, notified);
    });
    if (changes.toNotify.length > 0) this.unsent.push(newFindingsMessage(changes.toNotify, nameGuest));
    const gone = reported.filter(({ id }) => !advice.has(id));
    if (gone.length > 0) this.unsent.push(resolvedMessage(gone));
    const downgraded = reported.flatMap(({ id }) => advice.get(id) ?? []);
    if (downgraded.length > 0) this.unsent.push(downgradedMessage(downgraded, nameGuest));
    const opened = changes.opened.map((found) => eventOf('new', found.since, found, wordingOf(found)));
    try {
      await history.add([...opened, ...resolved]);
    } finally {
      for (; this.unsent[0]; this.unsent.shift()) await send(this.unsent[0]);
    }
  }

  /** A finding that remains in `advice` leaves the ledger too, so that a new warning notifies again. */
  private async resolvedEvents(
    { resolved }: Changes,
    advice: ReadonlyMap<string, MergedFinding>,
  ): Promise<FindingEvent[]> {
    // After a restart or a change of the coordinator, only the history has the wording.
    const needsHistory = resolved.some(({ id }) => !this.wordings.has(id));
    const earlier = needsHistory ? await this.parts.earlierEvents().catch(() => []) : [];
    const recorded = new Map(earlier.reverse().map((event) => [event.id, wordingOf(event)]));
    return resolved.map((open) => {
      const remaining = advice.get(open.id);
      const wording = remaining
        ? downgradedWording(remaining)
        : (this.wordings.get(open.id) ?? recorded.get(open.id) ?? { text: open.id });
      return eventOf('resolved', open.time, open, wording);
    });
  }
}

const wordingOf = ({ text, texts }: Wording): Wording => ({
  text,
  ...(texts?.text ? { texts: { text: texts.text } } : {}),
});

const downgradedWording = (advice: MergedFinding): Wording =>
  withTexts({
    text: msg`[health.downgraded] The warning has ended, but this advice remains: ${textIn(advice, 'text') ?? ''}`,
  });

function eventOf(
  change: FindingEvent['change'],
  time: number,
  { id, check, severity, node, subject }: Omit<Changes['resolved'][number], 'time'>,
  wording: Wording,
): FindingEvent {
  return {
    time,
    change,
    id,
    check,
    severity,
    ...(node ? { node } : {}),
    ...(subject ? { subject } : {}),
    ...wording,
  };
}

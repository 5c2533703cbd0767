/** Decides what the HA status of a guest means for its failover. */
import type { ResultOf } from '@ryokan/api/method.ts';
import type { haStatus } from '@ryokan/api/methods/ha/ha-status.ts';
import type { WireText } from '@ryokan/api/text.ts';

export type HaRow = ResultOf<typeof haStatus>[number];

/** The most urgent first. `idle`: the guest is not meant to run, or has only just been added. */
const verdicts = ['failed', 'stranded', 'underWay', 'cannot', 'protected', 'idle'] as const;
export type Verdict = (typeof verdicts)[number];

export function verdictOf(row: HaRow): Verdict {
  if (row.state === 'error') return 'failed';
  if (row['recovery-blocker'] !== undefined) return 'stranded';
  if (row.state === 'fence' || row.state === 'recovery') return 'underWay';
  if (row.request_state !== 'started' || row.state === 'queued' || row.protected === undefined) return 'idle';
  return row.protected ? 'protected' : 'cannot';
}

export const urgencyOf = (row: HaRow): number => verdicts.indexOf(verdictOf(row));

/** Returns whether the message with the given ID is `text` or a part of it. */
export const mentions = (text: WireText | undefined, id: string): boolean =>
  text !== undefined &&
  (text.id === id || text.values.some((value) => typeof value === 'object' && mentions(value, id)));

/** Derives a guest's row in the table of updates from its stored state. Stale or unreachable means unknown. */
import { type GuestUpdates, maxCheckAgeDays } from '@ryokan/api/methods/guests/guest-updates.ts';
import { type AnyText, msg, textIn, withTexts } from '@ryokan/api/text.ts';
import { isInFuture } from '../util/future-time.ts';
import { type GuestKind, notRunning } from './check.ts';
import { type Checked, interrupted, type UpdateState } from './state.ts';

export interface LiveGuest {
  readonly kind: GuestKind;
  /** `unknown` if the guest's node is offline. */
  readonly status: string | undefined;
  readonly uptime: number | undefined;
  canRollBackTo(name: string): boolean;
  isTaskRunning(upid: string): boolean;
}

type Row = Omit<GuestUpdates, 'vmid' | 'name' | 'node' | 'type' | 'permitted'>;

interface Knowledge<Found> {
  readonly found?: Found | undefined;
  readonly reason?: AnyText | undefined;
}

function knowledgeOf<Found>(checked: Checked<Found> | undefined, now: number): Knowledge<Found> {
  if (!checked) return { reason: msg`[patch.neverChecked] not checked yet` };
  if (!checked.found) return { reason: textIn(checked, 'problem') };
  const isStale =
    now - checked.time > maxCheckAgeDays * 86_400 || isInFuture(checked.time * 1000, now * 1000);
  return isStale
    ? { reason: msg`[patch.stale] the last check is more than ${maxCheckAgeDays} days old` }
    : { found: checked.found };
}

const offline = msg`[patch.nodeOffline] the guest's node does not respond`;

/** `now` is in seconds since the epoch. */
export function updateRow(stored: UpdateState, guest: LiveGuest, now: number): Row {
  const { kind, status, uptime = Infinity } = guest;
  const { last } = stored;
  const outOfReach =
    status === 'running' ? undefined : { reason: status === 'stopped' ? notRunning : offline };
  const packages = kind === 'application' ? undefined : (outOfReach ?? knowledgeOf(stored.packages, now));
  const images = kind === 'system' ? undefined : knowledgeOf(stored.images, now);
  const pending = packages && 'found' in packages ? packages.found : undefined;
  const reason = packages?.reason ?? images?.reason;
  const times = [stored.packages, stored.images].flatMap((part) => part?.time ?? []);
  const hasRestarted = now - uptime > (stored.packages?.listed ?? stored.packages?.time ?? now);
  const needsReboot = pending?.needsReboot === true && !hasRestarted;
  const hasUpdates = (pending?.count ?? 0) + (pending?.held ?? 0) + (images?.found?.length ?? 0) > 0;
  let state: Row['state'] = hasUpdates || needsReboot ? 'pending' : reason ? 'unknown' : 'current';
  let failure: AnyText | undefined;
  if (last?.result === 'running' && guest.isTaskRunning(last.upid)) state = 'updating';
  else if (last?.result === 'running' && status !== 'running' && status !== 'stopped') state = 'unknown';
  else if (last && last.result !== 'ok') {
    state = 'failed';
    failure = textIn(last, 'problem') ?? interrupted;
  }
  const snapshot =
    failure && last?.snapshot && guest.canRollBackTo(last.snapshot) ? last.snapshot : undefined;
  return {
    kind,
    state,
    ...(pending && {
      updates: pending.count,
      ...(pending.security === undefined ? {} : { security: pending.security }),
      held: pending.held,
      ...(pending.heldNames && {
        'held-security': pending.heldSecurity ?? 0,
        'held-packages': pending.heldNames,
      }),
      reboot: needsReboot ? 1 : 0,
      packages: pending.names,
    }),
    ...(images?.found && { images: images.found }),
    ...(times.length > 0 && { checked: Math.min(...times) }),
    ...(last && { updated: last.time, upid: last.upid }),
    ...(snapshot && { snapshot }),
    ...withTexts({ reason, failure }),
  };
}

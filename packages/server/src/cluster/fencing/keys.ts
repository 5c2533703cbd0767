/**
 * The etcd keys that HA nodes use outside the config store. They change every second, so they are not
 * documents, and only processes that monitor heartbeats watch them.
 * - `beat/NODE`: the node's heartbeat, rewritten every second.
 * - `guarded/NODE`: VMIDs of the guests that the node's guard stops if heartbeats fail.
 * - `fence/NODE`: the node is fenced. None of its guarded guests runs there, and none may start until the
 *   node removes this key. See fences.ts for how long a fence is valid.
 * - `terms/NODE`: ID of the terms in the node's heartbeats (terms.ts). Empty after a clean end.
 * - `fence-order/NODE`: tells the heartbeat process that uses the terms with this ID to resign.
 * - `last-release`: VMID of the last guest that was taken over from a resigned node. It only makes that check a write.
 * - `grace-end`: rewritten to end the grace after an outage (fence-grace.ts).
 * - `manager`: the node that runs the HA manager.
 */
import {
  type Compare,
  decode,
  encode,
  type KeyValue,
  keysUnder,
  type Range,
  type RequestOperation,
} from '../../config-store/etcd/wire.ts';

export const haPrefix = '/ryokan-ha/';

/** Prefixes of the keys that every node must see without delay. */
export const livenessPrefixes = [`${haPrefix}beat/`, `${haPrefix}fence/`] as const;

export const keys = {
  beat: (node: string): string => `${haPrefix}beat/${node}`,
  guarded: (node: string): string => `${haPrefix}guarded/${node}`,
  fence: (node: string): string => `${haPrefix}fence/${node}`,
  terms: (node: string): string => `${haPrefix}terms/${node}`,
  fenceOrder: (node: string): string => `${haPrefix}fence-order/${node}`,
  lastRelease: `${haPrefix}last-release`,
  graceEnd: `${haPrefix}grace-end`,
  manager: `${haPrefix}manager`,
} as const;

/**
 * Value of `beat/NODE`. Each node publishes its own timeouts, so that all observers apply the same limit
 * while settings are changing.
 */
export interface Beat {
  /** Seconds after sending the last successful heartbeat at which the guard stops the HA guests. */
  readonly deadline: number;
  /** Seconds after which the watchdog resets the node if the guard hangs. */
  readonly watchdog: number;
  /** Time in ms by which the guard and observers backdate this heartbeat. See `deduction`. */
  readonly deducted?: number;
  /** The latest acknowledged heartbeat: its revision, and how many ms before this heartbeat it was sent. */
  readonly last?: { readonly revision: number; readonly ago: number };
  /** Present if acknowledged pings extend the deadline too. */
  readonly pings?: PingTerms;
  /** The nodes that the sender has given up, each with the revision of its last heartbeat. */
  readonly gaveUp?: Readonly<Record<string, number>>;
  /** Remaining grace period of the sender, in seconds. */
  readonly grace?: number;
  /** Revision of the last heartbeat under which the sender's guests ran. */
  readonly ranAt?: number;
  /** Revision of the sender's first heartbeat after its last outage. */
  readonly returnedAt?: number;
  /** Set while the sender is the only voter and has no network. See uplinks.ts. */
  readonly isCutOff?: true;
  readonly resigned?: Resignation;
}

/** The node's system disk has failed, or an administrator has fenced the node. */
export type ResignationCause = 'disk' | 'fenced';

/** States that a node starts no HA guest any more. See docs/decisions/0022-riding-out-outages.md. */
export interface Resignation {
  readonly cause: ResignationCause;
  /** The guests that had no process and no unwritten data on the node at some time after the revision `asOf`. */
  readonly released: readonly number[];
  readonly asOf: number;
  /** Set if the failed disk works again. The node's daemon then replaces the guard, which ends the resignation. */
  readonly hasRecovered?: true;
}

export interface PingTerms {
  /** Replaces the deadline of the heartbeat. */
  readonly deadline: number;
  readonly secret: string;
  /** The nodes whose acknowledgements count, and how many of them extend the deadline. */
  readonly peers: readonly string[];
  readonly needed: number;
}

/** UDP port. It has the number of etcd's TCP port for peers. */
export const pingPort = 2380;

export const deadlineOf = ({ pings, deadline }: Beat): number => pings?.deadline ?? deadline;

/**
 * Heartbeats are not backdated if responses have been missing for less than this time. Elections and slow
 * disks cause such short gaps.
 */
const deductionGraceMs = 2000;
/**
 * Maximum time by which a heartbeat is backdated. After a cluster-wide outage, a node's first heartbeat is
 * backdated by this full amount. The node must still have a few seconds left to send its next heartbeat
 * before it is considered silent.
 */
const maxDeductionMs = 12_000;

/**
 * Returns the time in ms by which to backdate a heartbeat. `unanswered` is the time in ms since the last
 * acknowledged heartbeat was sent.
 *
 * A node that can send but not receive keeps writing heartbeats. Its guard sees no responses and kills the
 * guests. Each of these heartbeats would postpone fencing, so they are backdated. The guard and the observing
 * nodes backdate by the same amount, so an observer's timer never starts earlier than the guard's.
 */
export const deduction = (unanswered: number, maxMs = maxDeductionMs): number =>
  Math.round(Math.min(Math.max(unanswered - deductionGraceMs, 0), maxMs));

/** Value of `fence/NODE`. */
export interface Fence {
  /** The node that detected the silence, or the fenced node itself after a clean shutdown. */
  readonly by: string;
  /** Milliseconds since the epoch. */
  readonly time: number;
  /** The guests whose takeover has begun. See `takenGuests`. */
  readonly taken?: readonly number[] | undefined;
}

/** Returns undefined if any guest may have been taken, because the fence was rewritten without a list. */
export function takenGuests({
  value,
  create_revision,
  mod_revision,
}: KeyValue): readonly number[] | undefined {
  return create_revision === mod_revision ? [] : (JSON.parse(decode(value)) as Fence).taken;
}

export const limits: Beat = { deadline: 9, watchdog: 5 };

/** Safety margin for watchdog timer rounding and clock drift. */
const marginSeconds = 2;

/** Returns how long, in ms, a node must be silent before none of its HA guests can still be running. */
export const silenceLimit = (beat: Beat): number => (deadlineOf(beat) + beat.watchdog + marginSeconds) * 1000;

/**
 * Builds a comparison that passes if the key is still at `revision`. Revision 0 means that the key must not
 * exist.
 */
export const unchanged = (key: string, revision: number): Compare =>
  revision === 0
    ? { key: encode(key), target: 'CREATE', result: 'EQUAL', create_revision: '0' }
    : { key: encode(key), target: 'MOD', result: 'EQUAL', mod_revision: `${revision}` };

export const put = (key: string, value: string): RequestOperation => ({
  request_put: { key: encode(key), value: encode(value) },
});
export const remove = (key: string): RequestOperation => ({ request_delete_range: { key: encode(key) } });
export const read = (key: string): { readonly request_range: Range } => ({
  request_range: { key: encode(key) },
});

/** Builds a read of all keys that start with `prefix`. */
export const readAll = (prefix: string): { readonly request_range: Range } => ({
  request_range: keysUnder(prefix),
});

export const vmidsOf = (text: string): number[] => text.split(' ').filter(Boolean).map(Number);

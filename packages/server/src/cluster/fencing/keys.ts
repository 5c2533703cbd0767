/**
 * What nodes with HA guests write into etcd beside the configuration. These keys change every second, so they are no documents:
 * nobody follows them but who measures heartbeats.
 *
 * beat/NODE      this node's guard heard of a heartbeat; rewritten every second
 * guarded/NODE   VMIDs of the guests that the node's guard kills when its heartbeats fail
 * fence/NODE     none of those runs there, and none may start, until the node has removed this key
 * manager        the node that manages HA
 */
import {
  type Compare,
  encode,
  keysUnder,
  type Range,
  type RequestOperation,
} from '../../config-store/etcd/wire.ts';

export const haPrefix = '/ryokan-ha/';

/** What every node has to know of the others without delay. */
export const sightPrefixes = [`${haPrefix}beat/`, `${haPrefix}fence/`] as const;

export const keys = {
  beat: (node: string): string => `${haPrefix}beat/${node}`,
  guarded: (node: string): string => `${haPrefix}guarded/${node}`,
  fence: (node: string): string => `${haPrefix}fence/${node}`,
  manager: `${haPrefix}manager`,
} as const;

/** Value of `beat/NODE`. How long a node may be silent is its own word, so that all measure it alike while settings change. */
export interface Beat {
  /** Seconds after which its guard kills its HA guests, counted from when the last successful heartbeat was sent. */
  readonly deadline: number;
  /** Seconds after which the watchdog resets a node whose guard does nothing. */
  readonly watchdog: number;
  /** Milliseconds by which guard and observers count this heartbeat as sent earlier: see `deduction`. */
  readonly deducted?: number;
  /** The newest heartbeat that had been answered: its revision, and how long before this one it was sent (ms). */
  readonly last?: { readonly revision: number; readonly ago: number };
}

/** Milliseconds without an answer that cost nothing, as elections and slow disks cause them. */
const free = 2000;
/**
 * The most that is deducted (ms). After a failure of the whole cluster a node's first heartbeat counts as this old, and must leave it some
 * seconds for the next one before the others take it for silent.
 */
const mostDeducted = 12_000;

/**
 * A node that is heard but no longer hears goes on writing heartbeats, each of which would give the others another reason to wait, while its
 * own guard has no answer and kills its guests. So what is sent without an answer to those before counts as earlier, for both sides alike:
 * no observer ever counts from an earlier moment than the guard does. `unanswered`: milliseconds since the last answered one was sent.
 */
export const deduction = (unanswered: number): number =>
  Math.round(Math.min(Math.max(unanswered - free, 0), mostDeducted));

/** Value of `fence/NODE`. */
export interface Fence {
  /** The node that measured the silence; the node itself when it has left in order. */
  readonly by: string;
  /** Milliseconds since the epoch. */
  readonly time: number;
}

export const limits: Beat = { deadline: 9, watchdog: 5 };

/** Seconds for rounded timers of a watchdog, and for clocks that run at different rates. */
const margin = 2;

/** Milliseconds of silence after which none of the node's HA guests can run any more. */
export const silenceLimit = ({ deadline, watchdog }: Beat): number => (deadline + watchdog + margin) * 1000;

/** Compares: the key is as it was, with 0 not there. */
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

/** All keys that start with `prefix`. */
export const readAll = (prefix: string): { readonly request_range: Range } => ({
  request_range: keysUnder(prefix),
});

export const vmidsOf = (text: string): number[] => text.split(' ').filter(Boolean).map(Number);

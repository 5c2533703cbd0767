/** The interface through which a module reports problems that an administrator should know about or fix. */
import { createHash } from 'node:crypto';
import { type AnyText, msg, type TextsByProperty, withTexts } from '@ryokan/api/text.ts';

/** The object that a finding is about, such as `guest/100` or `storage/local`. */
export type Subject = `${'guest' | 'storage' | 'node' | 'disk' | 'pool' | 'interface'}/${string}`;

export interface Finding {
  /**
   * Stays the same for as long as the problem lasts, because mutes and notifications refer to it. It must not
   * contain a measurement, a time or a position in a list.
   */
  readonly id: string;
  /** `unknown` is for a single object that could not be checked. `info` is advice and sends no notification. */
  readonly severity: 'info' | 'warning' | 'danger' | 'unknown';
  /** Description of the problem. */
  readonly text: string;
  /** Observed figures or program output. Must not contain secrets. */
  readonly evidence?: string;
  /** The affected guests. The evidence names the first `maxListed`, and only a user who may view those gets it. */
  readonly guests?: number[];
  /** What the administrator should do. */
  readonly remedy?: string;
  /** Absent if the finding is about the node or the cluster as a whole. */
  readonly subject?: Subject;
  /** Set if several nodes can see the same problem, as with a shared storage. It is then listed once. */
  readonly shared?: 0 | 1;
  /**
   * Set for a problem of this node whose cause usually affects the others too, such as a server that is down. A
   * cluster lists and announces it once, with the names of the affected nodes.
   */
  readonly common?: 0 | 1;
  /** A count that grows with the damage, such as bad sectors. A much higher one is announced again. */
  readonly magnitude?: number;
  readonly texts?: TextsByProperty;
  /** ID of the API method that fixes the problem. */
  readonly action?: string;
}

/** A device that a check has found, whether it is healthy or not. */
export interface SeenDevice {
  /** The ID that a finding about the device has. */
  readonly id: string;
  readonly subject: Subject;
  /** False if the device did not report its state, as when it is asleep. */
  readonly hasState: boolean;
}

/** Identifies an open finding to its check. The ID has no node prefix. */
export interface FindingKey {
  readonly id: string;
  readonly subject?: Subject | undefined;
}

export interface HealthCheck {
  readonly id: string;
  /**
   * `cluster` is for a check that has the same result on every node, so that its findings are listed and
   * announced only once. The default is `node`.
   */
  readonly scope?: 'node' | 'cluster';
  /**
   * Time between runs. Set it if the check starts a program or is slow. Without it, the check runs every
   * minute and on each request for the node's warnings.
   */
  readonly intervalMs?: number;
  /**
   * For a slow check: a cheap summary of the configuration that it reads. If it has changed, a request for the
   * findings runs the check before it is due, so that a remedied finding disappears at once.
   */
  inputs?(): string;
  /** For a check that reads periodic measurements: measures now. Called before a run that a user has forced. */
  refresh?(): Promise<void>;
  /**
   * For a check of hardware: returns the devices that the last run has found. A fault then stays open, also across
   * restarts, until its device reports a state without it. See health/device-faults.ts.
   */
  devices?(): readonly SeenDevice[];
  /** Returns false for an object that the check skips for now, such as a stopped guest. Its findings are not resolved. */
  canCheck?(open: FindingKey): boolean;
  /** Returns no findings only if everything is healthy. Throws if the state cannot be determined. */
  run(context?: RunContext): readonly Finding[] | Promise<readonly Finding[]>;
}

export interface RunContext {
  /** True if the caller shows the previous result unless the check ends within a second, as `ryokan doctor` does. */
  readonly isUrgent: boolean;
}

export interface FindingDetails {
  readonly evidence?: AnyText | undefined;
  /** Lists these guests as the evidence. */
  readonly guests?: readonly number[];
  readonly remedy?: AnyText | undefined;
  readonly subject?: Subject | undefined;
  readonly isShared?: boolean;
  readonly isCommon?: boolean;
  readonly magnitude?: number | undefined;
}

export const finding = (
  id: string,
  severity: Finding['severity'],
  text: AnyText,
  { evidence, guests, remedy, subject, isShared, isCommon, magnitude }: FindingDetails = {},
): Finding => ({
  id,
  severity,
  ...(subject === undefined ? {} : { subject }),
  ...(isShared ? { shared: 1 } : {}),
  ...(isCommon ? { common: 1 } : {}),
  ...(magnitude === undefined ? {} : { magnitude }),
  ...(guests ? { guests: [...guests] } : {}),
  ...withTexts({
    text,
    evidence: guests ? guestsEvidence(guests) : evidence,
    remedy,
  }),
});

/** Returns a number for the ID of a finding that only its text identifies. */
export const textNumber = (text: AnyText): number =>
  createHash('sha256').update(String(text)).digest().readUInt32BE(0);

/** A reported ID has no spaces, so that it is one word on the command line. */
export const normalId = (id: string): string => id.replace(/\s/g, '_');

export const maxListed = 30;

/** Formats a list for the evidence of a finding, and cuts off a long one. */
export const listOf = (items: readonly (string | number)[]): string =>
  items.slice(0, maxListed).join(', ') + (items.length > maxListed ? `, ... (${items.length})` : '');

export const guestsEvidence = (guests: readonly (string | number)[]): AnyText =>
  msg`[health.guestList] Guests: ${listOf(guests)}`;

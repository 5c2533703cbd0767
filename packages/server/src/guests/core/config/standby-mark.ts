/**
 * Marks a guest that runs, or may run, at another site and therefore must not start here. The mark is a document of its
 * own, so that no restore, rollback, `qm unlock` or `--skiplock` removes it, and no backup or clone inherits it.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import type { ConfigStore, Write } from '../../../config-store/store.ts';

/** Where a network device is connected. An empty bridge means none, and VLAN 0 means untagged. */
export interface Attachment {
  readonly bridge: string;
  readonly vlan: number;
}

export interface StandbyMark {
  /** Seconds since the epoch. */
  readonly since: number;
  /** The paired site that has taken the guest over. */
  readonly site?: string | undefined;
  /** The original was not running when a planned switch locked it. */
  readonly wasStopped?: boolean | undefined;
  /** An unfinished release has set the lock, and no takeover has been reported. A release that fails removes the lock. */
  readonly isReleasing?: boolean | undefined;
  /** A release has shut the guest down and backed it up, so the other site could get all of its data. */
  readonly isReleased?: boolean | undefined;
  /** The other site has reported that it runs the guest. See sites/pause.ts. */
  readonly mustPause?: boolean | undefined;
  /** The standby job that keeps the guest. */
  readonly job?: string | undefined;
  /** Identifies the guest of the source. See standby/records.ts. */
  readonly key?: string | undefined;
  /** True if the disks hold nothing but recovery points, so that the job may overwrite them. False for an original. */
  readonly isCopy?: boolean | undefined;
  /** The recovery point that the disks hold. Absent while an update writes them, and after a rollback or restore. */
  readonly point?: string | undefined;
  /** The volumes that hold `point`, by config key. */
  readonly disks?: Readonly<Record<string, string>> | undefined;
  /** Digest of the job's settings that the config was derived with. */
  readonly settings?: string | undefined;
  /** The volumes that the job has filled, and may therefore remove once they are unused. */
  readonly volumes?: readonly string[] | undefined;
  /** The source has the option `protection`, which would block updates and is therefore set at the failover. */
  readonly isProtected?: boolean | undefined;
  /** By network device: its attachment at the source at the first update of an original, and the original's own. */
  readonly networks?: Readonly<Record<string, readonly [source: Attachment, own: Attachment]>> | undefined;
  /** By config key: the storages that the volumes of an original were on. */
  readonly storages?: Readonly<Record<string, string>> | undefined;
  /** The backup that holds what an original had before its first update. */
  readonly kept?: string | undefined;
  /** The original has lost disks, so it has no such backup. The next update must not write to the remaining ones. */
  readonly needsNewVolumes?: boolean | undefined;
  /** Config entries of the original's volumes that never reached the other site. They are unused disks until the takeover. */
  readonly parked?: Readonly<Record<string, string>> | undefined;
}

type Reader = Pick<ConfigStore, 'get'>;

export const standbyMarks = catalog.standbyMark.as<StandbyMark>();

/** Also true if the mark is damaged. */
export const hasStandbyMark = (store: Reader, vmid: number): boolean =>
  store.get(standbyMarks.path(vmid)) !== undefined;

/** Throws if the mark is damaged. */
export const standbyMarkOf = (store: Reader, vmid: number): StandbyMark | undefined =>
  standbyMarks.read(store, vmid);

/** Returns the write that sets or removes a mark, for a commit that also changes other documents. */
export const standbyMarkWrite = (vmid: number, mark: StandbyMark | undefined): Write => ({
  path: standbyMarks.path(vmid),
  text: mark ? standbyMarks.format(mark) : null,
});

/**
 * Locks the original of a guest that `site` takes over. An existing mark is kept. Needs no guest lock and works from any
 * node. It does not pause the guest. With `release`, a new lock is provisional until a call without it.
 */
export async function lockOriginal(
  store: ConfigStore,
  vmid: number,
  site: string,
  author: string,
  release?: Pick<StandbyMark, 'wasStopped'>,
): Promise<void> {
  const text = store.get(standbyMarks.path(vmid))?.text;
  if (text !== undefined && !standbyMarks.inspect(text).value?.isReleasing) return;
  const created = { since: Math.floor(Date.now() / 1000), site, ...release, isReleasing: true };
  const edit = (mark: StandbyMark = created) => (release ? mark : { ...mark, isReleasing: undefined });
  await standbyMarks.update(store, [vmid], edit, { author });
}

/** Changes an intact mark of an original. Does nothing for any other guest, or if `change` returns nothing. */
export async function updateOriginalMark(
  store: ConfigStore,
  vmid: number,
  author: string,
  change: (mark: StandbyMark) => Partial<StandbyMark> | undefined,
): Promise<void> {
  const present = standbyMarks.inspect(store.get(standbyMarks.path(vmid))?.text ?? '').value;
  if (!present || present.isCopy || !change(present)) return;
  await standbyMarks.update(store, [vmid], (mark) => (mark ? { ...mark, ...change(mark) } : null), {
    author,
  });
}

export const mustStayPaused = (store: Reader, vmid: number): boolean =>
  standbyMarks.inspect(store.get(standbyMarks.path(vmid))?.text ?? '').value?.mustPause === true;

/** Throws 'locked' if another site runs the guest. */
export function assertMayResume(store: Reader, vmid: number, label: string): void {
  if (mustStayPaused(store, vmid)) assertNotStandby(store, vmid, label);
}

/** Call before the disks of a guest get other data. If it is a standby, the next update or failover then restores it. */
export async function clearStandbyPoint(store: ConfigStore, vmid: number, author: string): Promise<void> {
  const text = store.get(standbyMarks.path(vmid))?.text;
  if (text === undefined || standbyMarks.inspect(text).value?.point === undefined) return;
  await standbyMarks.update(store, [vmid], (mark) => (mark ? { ...mark, point: undefined } : null), {
    author,
  });
}

/** Throws 'locked' if the guest has the mark. For operations after which no standby job could update or take over the guest. */
export function assertNotFollowed(store: Reader, vmid: number, label: string): void {
  if (!hasStandbyMark(store, vmid)) return;
  throw new RyokanError(
    'locked',
    msg`[standby.isFollowed] ${label} ${vmid} is a standby or a locked original of a guest at another site. Use a clone of it, or first run 'ryokan standby unlock ${vmid}'`,
  );
}

/** Throws 'locked' if the guest has the mark. */
export function assertNotStandby(store: Reader, vmid: number, label: string): void {
  const text = store.get(standbyMarks.path(vmid))?.text;
  if (text === undefined) return;
  const { isCopy, job } = standbyMarks.inspect(text).value ?? {};
  throw new RyokanError(
    'locked',
    isCopy && job !== undefined
      ? msg`[standby.isStandby] ${label} ${vmid} is the standby of a guest at another site, so it cannot start. To take over from that site, run 'ryokan standby failover ${job} --guests ${vmid}'`
      : msg`[standby.isLockedOriginal] ${label} ${vmid} is locked, because another site has taken it over. Bring it back with 'ryokan standby failback'. If it does not run there, you can also run 'ryokan standby unlock ${vmid}'`,
  );
}

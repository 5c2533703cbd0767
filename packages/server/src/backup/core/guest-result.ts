/** The result of one guest in a backup run. */
import { type AnyText, msg } from '@ryokan/api/text.ts';

export interface GuestResult {
  readonly vmid: number;
  readonly name?: string | undefined;
  /** Error message. Absent if the backup succeeded. */
  readonly problem?: AnyText | undefined;
  /** Duration in seconds. */
  readonly duration: number;
  /** Backup size in bytes. */
  readonly size?: number | undefined;
  readonly volid?: string | undefined;
  /** Config keys of the volumes whose files were all excluded, or that did not fit. */
  readonly excluded?: readonly string[] | undefined;
  /** Names of all disks and mount points whose data the backup lacks, for whatever reason. */
  readonly leftOut?: readonly string[] | undefined;
  /** Result of the boot test: `ok` or an error message. Absent if no test was run. */
  readonly test?: AnyText | undefined;
  /** Node that backs up the guest instead, because the guest was migrated there before its backup started. */
  readonly node?: string | undefined;
}

export const hasFailed = ({ problem, test = 'ok' }: GuestResult): boolean =>
  problem !== undefined || test !== 'ok';

export const leftOutText = (names: readonly string[]): AnyText =>
  msg`[backup.leftOut] not in this backup: ${names.join(', ')}`;

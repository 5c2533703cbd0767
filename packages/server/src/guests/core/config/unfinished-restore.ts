/**
 * Marks a guest whose volumes a differential restore has begun to overwrite:
 *
 *     lock: rollback
 *     unfinished-restore: store:backup/vm/100/2026-01-31T23:59:59Z,disks=scsi0;efidisk0,snapshot=before-restore-…
 *
 * The lock is what HA respects. The second key also blocks the guest after `qm unlock`. Both
 * disappear with the config that a completed restore or a rollback replaces.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigProperties } from './config-file.ts';

const markKey = 'unfinished-restore';

export interface UnfinishedRestore {
  /** Volume ID of the backup. */
  readonly archive: string;
  /** Config keys of the volumes that may be partly written. */
  readonly disks: readonly string[];
  /** The snapshot of the state before the restore. */
  readonly snapshot?: string | undefined;
}

export function unfinishedRestoreOf(properties: ConfigProperties): UnfinishedRestore | undefined {
  const [archive, ...members] = properties[markKey]?.split(',') ?? [];
  if (archive === undefined) return undefined;
  const member = (prefix: string) => members.find((text) => text.startsWith(prefix))?.slice(prefix.length);
  return {
    archive,
    disks: member('disks=')?.split(';').filter(Boolean) ?? [],
    snapshot: member('snapshot='),
  };
}

export const withUnfinishedRestore = (
  properties: ConfigProperties,
  { archive, disks, snapshot }: UnfinishedRestore,
): ConfigProperties => ({
  ...properties,
  lock: 'rollback',
  [markKey]: `${archive},disks=${disks.join(';')}${snapshot === undefined ? '' : `,snapshot=${snapshot}`}`,
});

/** Removes the mark and its lock. An operation that replaces or removes the whole guest checks the result instead. */
export function withoutUnfinishedRestore(properties: ConfigProperties): ConfigProperties {
  const { [markKey]: mark, lock, ...rest } = properties;
  if (mark === undefined) return properties;
  return lock === undefined || lock === 'rollback' ? rest : { ...rest, lock };
}

/** Throws 'locked' if the guest's volumes may be partly written. */
export function assertNoUnfinishedRestore(properties: ConfigProperties, label: string): void {
  const { archive, snapshot } = unfinishedRestoreOf(properties) ?? {};
  if (archive === undefined) return;
  const wayBack =
    snapshot === undefined
      ? msg`[guest.restoreAnother] Or restore another backup`
      : msg`[guest.rollBackRestore] To go back, roll back to the snapshot '${snapshot}'`;
  throw new RyokanError(
    'locked',
    msg`[guest.restoreUnfinished] ${label} is locked (rollback), because a differential restore has not finished writing its disks. If that task has ended, finish it with 'vzdump restore-differential ${archive} VMID'. ${wayBack}`,
  );
}

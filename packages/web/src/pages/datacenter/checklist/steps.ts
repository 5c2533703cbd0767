/** The steps that prepare a new node for guests and their backups. Each one is derived from the actual state. */
import type { Resource } from '../../../api/rows.ts';
import type { PlainKey } from '../../../i18n/index.ts';
import { isWritableStorage } from '../../../util/storage-type.ts';
import { localId } from '../health/groups.ts';
import type { Finding, Report } from '../health/severity.tsx';

export interface Step {
  readonly texts: readonly [title: PlainKey, about: PlainKey, action: PlainKey];
  readonly path: string;
  /** Undefined while the state is unknown. */
  readonly isDone: boolean | undefined;
  /** Matches the IDs of the findings that ask for the same action. */
  readonly findings?: RegExp;
}

/** Checks whether an open step already says what the finding says. A critical finding is never a mere step. */
export const isOpenStep = (steps: readonly Step[], found: Finding): boolean =>
  found.severity !== 'danger' &&
  steps.some(({ isDone, findings }) => !isDone && findings?.test(localId(found)));

export interface StepSources {
  readonly rows: readonly Resource[];
  readonly report: Report | undefined;
  readonly hasBackupJob: boolean | undefined;
  readonly hasDelivered: boolean | undefined;
  readonly hasRecoveryKey: boolean | undefined;
}

/** The built-in storage `local` is on the disk of the node, so it does not count. */
const isBackupStorage = ({ type, plugintype, storage, status, content = '' }: Resource) =>
  type === 'storage' &&
  isWritableStorage({ type: plugintype }) &&
  storage !== 'local' &&
  status !== 'disabled' &&
  content.split(',').includes('backup');

/** A storage that cannot be reached leaves the step unknown. */
function hasBackupStorage(rows: readonly Resource[]): boolean | undefined {
  const storages = rows.filter(isBackupStorage);
  return storages.length > 0 && (storages.some(({ status }) => status === 'available') || undefined);
}

export function stepsOf({ rows, report, hasBackupJob, hasDelivered, hasRecoveryKey }: StepSources): Step[] {
  const noBridge = report?.findings.find(({ check }) => check === 'bridge');
  const node = noBridge?.node ?? rows.find((row) => row.type === 'node' && row.status === 'online')?.node;
  return [
    {
      texts: ['checklist.network', 'checklist.networkAbout', 'checklist.networkAction'],
      path: `/node/${node}/network`,
      isDone: !noBridge && (report?.checks.some(({ check }) => check === 'bridge') || undefined),
    },
    {
      texts: ['checklist.storage', 'checklist.storageAbout', 'checklist.storageAction'],
      path: '/datacenter/storage',
      isDone: hasBackupStorage(rows),
      findings: /^backups-same-disk-local$/,
    },
    {
      texts: ['checklist.backup', 'checklist.backupAbout', 'checklist.backupAction'],
      path: '/datacenter/backups?open=add',
      isDone: hasBackupJob,
      findings: /^backups-no-job$/,
    },
    {
      texts: ['checklist.notification', 'checklist.notificationAbout', 'checklist.notificationAction'],
      path: '/datacenter/notifications',
      isDone: hasDelivered,
      findings: /^(notification-target-mail-to-root|notification-unconfirmed|system-mail)$/,
    },
    {
      texts: ['checklist.key', 'checklist.keyAbout', 'checklist.keyAction'],
      path: '/datacenter/protection',
      isDone: hasRecoveryKey,
    },
  ];
}

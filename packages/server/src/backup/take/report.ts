/** Sends notifications about completed, failed and missed backup runs. */

import { readFile } from 'node:fs/promises';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { messageOf } from '@ryokan/api/errors.ts';
import type { BackupOptions } from '@ryokan/api/schema/backup-options.ts';
import { type AnyText, joinTexts, msg } from '@ryokan/api/text.ts';
import { type Section, sectionValue } from '../../config-store/documents/section-document.ts';
import { vmidWithName } from '../../guests/guest-name.ts';
import type { NotificationEvent } from '../../notifications/match.ts';
import { notify, notifyAddresses } from '../../notifications/outbox.ts';
import { tableOf } from '../../notifications/templates/format-helpers.ts';
import { hasTemplates } from '../../notifications/templates/message-templates.ts';
import { wording } from '../../notifications/templates/wording.ts';
import { taskLogPath } from '../../tasks/task-log.ts';
import { type GuestResult, hasFailed, leftOutText } from '../core/guest-result.ts';
import { readableDefaults } from '../core/node-defaults.ts';
import type { BackupServices } from '../core/services.ts';

/** Results of a run so far. The run fills it in, so that it can be reported after any error. */
export interface RunOutcome {
  results: GuestResult[];
  readonly warnings: AnyText[];
  /** Error message of the run as a whole. */
  problem?: AnyText;
}

const verdicts = {
  error: msg`[notice.backupFailed] failed`,
  warning: msg`[notice.backupWarned] finished with warnings`,
  info: msg`[notice.backupSuccessful] successful`,
};

/** Sends the notification for a run. */
export async function reportRun(
  services: BackupServices,
  options: BackupOptions & { readonly 'job-id'?: string | undefined },
  outcome: RunOutcome,
  upid?: string,
): Promise<void> {
  const { node } = services.settings;
  const isFailed = outcome.problem !== undefined || outcome.results.some(hasFailed);
  const severity = isFailed ? 'error' : outcome.warnings.length > 0 ? 'warning' : 'info';
  const event: NotificationEvent = {
    severity,
    time: Date.now(),
    fields: fieldsOf(node, options['job-id']),
    ...wording(
      msg`[notice.backup] Backup on ${node} ${verdicts[severity]}`,
      formatRunReport(services, outcome),
    ),
    ...(hasTemplates(services.store, 'vzdump')
      ? {
          data: {
            ...templateData(outcome),
            'status-text': `backup ${verdicts[severity]}`,
            logs: await logOf(services, upid),
          },
        }
      : {}),
  };
  await send(services, options, event);
}

function templateData({ results, problem }: RunOutcome) {
  const rows = results
    .filter(({ node }) => node === undefined)
    .map((result) => {
      const { vmid, name, duration: time, size = 0, volid: filename } = result;
      return { vmid, name, status: hasFailed(result) ? 'err' : 'ok', time, size, filename };
    });
  return {
    error: problem?.toString(),
    'guest-table': tableOf(
      [
        ['vmid', 'VMID'],
        ['name', 'Name'],
        ['status', 'Status'],
        ['time', 'Time', 'duration'],
        ['size', 'Size', 'human-bytes'],
        ['filename', 'Filename'],
      ],
      rows,
    ),
    'total-time': rows.reduce((sum, { time }) => sum + time, 0),
    'total-size': rows.reduce((sum, { size }) => sum + size, 0),
  };
}

/** Every delivery stores its own copy of the log. */
const maxLogLength = 65_536;

async function logOf({ paths }: BackupServices, upid: string | undefined): Promise<string> {
  if (upid === undefined) return '';
  const log = await readFile(taskLogPath(paths.taskLogs, upid), 'utf8').catch(messageOf);
  return log.length > maxLogLength ? `…${log.slice(-maxLogLength)}` : log;
}

/** A job with `mailto` emails those addresses directly, as in earlier releases of Proxmox VE. */
async function send(
  services: BackupServices,
  options: BackupOptions,
  event: NotificationEvent,
): Promise<void> {
  const {
    mailto,
    mailnotification = 'always',
    'notification-mode': mode = 'auto',
  } = { ...readableDefaults(), ...options };
  if (mode === 'none') return;
  if (mode === 'notification-system' || (mode === 'auto' && !mailto)) return notify(services, event);
  if (mailto && (event.severity !== 'info' || mailnotification === 'always'))
    await notifyAddresses(services, mailto.split(/[,;\s]+/).filter(Boolean), event);
}

/**
 * Reports a scheduled run that was missed and will not be repeated. `due` is in milliseconds since the epoch.
 */
export async function reportMissed(
  services: BackupServices,
  job: Section,
  due: number,
  movedGuests?: readonly number[],
): Promise<void> {
  const { node } = services.settings;
  const advice = movedGuests
    ? msg`[notice.backupMoved] The repeated run leaves out the guests that are on other nodes now: ${movedGuests.map((vmid) => vmidWithName(services.store, vmid)).join(', ')}. Run the job by hand for them.`
    : msg`[notice.backupRepeat] Run it by hand, or set 'repeat-missed' so that missed runs are repeated.`;
  const name = sectionValue(job, 'comment') ?? job.id;
  const text = msg`[notice.backupDue] The backup job '${name}' was due at ${new Date(due).toLocaleString('sv-SE')}, while node '${node}' was off. ${advice}`;
  await send(services, recipientsOf(job), {
    severity: 'error',
    time: Date.now(),
    fields: fieldsOf(node, job.id),
    ...wording(msg`[notice.backupMissed] Backup on ${node} missed`, [text]),
    data: { 'status-text': 'backup missed', error: `${text}\n` },
  });
}

/** Returns a job's notification options without validating the others, which may be why it failed. */
export function recipientsOf(job: Section): BackupOptions {
  const mode = sectionValue(job, 'notification-mode');
  if (mode === 'none' || mode === 'notification-system') return { 'notification-mode': mode };
  const mailto = sectionValue(job, 'mailto');
  return mailto ? { mailto } : {};
}

const fieldsOf = (node: string, job: string | undefined) => ({
  type: 'vzdump',
  hostname: node,
  ...(job === undefined ? {} : { 'job-id': job }),
});

function formatRunReport(
  { store, settings: { node } }: BackupServices,
  { results, warnings, problem }: RunOutcome,
): AnyText[] {
  const rows = results.map((result) => {
    const guest =
      result.name === undefined ? vmidWithName(store, result.vmid) : `${result.vmid} (${result.name})`;
    if (result.node !== undefined)
      return msg`[notice.guestMigrated] ${guest}: migrated to node '${result.node}', which backs it up`;
    const size = result.size === undefined ? '' : `, ${readableSize(result.size)}`;
    const end =
      result.problem === undefined
        ? msg`[notice.guestOk] ok, ${Math.round(result.duration)} s${size}`
        : msg`[notice.guestFailed] FAILED: ${result.problem}`;
    const test =
      result.test === undefined
        ? ''
        : result.test === 'ok'
          ? msg`[notice.guestBoots] , boots`
          : msg`[notice.guestDoesNotBoot] , DOES NOT BOOT: ${result.test}`;
    const leftOut = result.leftOut ? ['\n    ', leftOutText(result.leftOut)] : [];
    return joinTexts(
      [`${guest}: `, end, test, result.volid === undefined ? '' : `\n    ${result.volid}`, ...leftOut],
      '',
    );
  });
  const head = problem === undefined ? [] : [msg`[notice.runFailed] The run failed: ${problem}`, ''];
  const warningRows = warnings.map((warning) => msg`[notice.runWarning] WARNING: ${warning}`);
  return [
    ...head,
    msg`[notice.node] Node: ${node}`,
    '',
    ...rows,
    ...warningRows,
    '',
    msg`[notice.runLog] The log is in the task list of the node.`,
  ];
}

/** Words the outcome of a run for each guest, and sends the run's one notification. */

import { type AnyText, asSentence, joinTexts, msg, textIn } from '@ryokan/api/text.ts';
import type { BackupServices } from '../backup/core/services.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { guestName } from '../guests/guest-name.ts';
import { notify } from '../notifications/outbox.ts';
import { wording } from '../notifications/templates/wording.ts';
import type { UndoTable } from '../tasks/undo.ts';
import type { UpdateState } from './state.ts';

interface Success {
  readonly kind: 'updated' | 'current';
  /** The updates that were pending before. */
  readonly packages: number;
  readonly images: number;
  readonly after: UpdateState;
}

export type Outcome =
  | Success
  | { readonly kind: 'skipped' | 'unknown' | 'failed'; readonly reason: AnyText }
  | { readonly kind: 'untouched' };

function successText({ kind, packages, images, after }: Success): AnyText {
  const { needsReboot = false, held = 0 } = after.packages?.found ?? {};
  const problem = after.packages && textIn(after.packages, 'problem');
  return joinTexts(
    [
      kind === 'updated' ? msg`[patch.updated] updated` : msg`[patch.nothingToInstall] nothing to install`,
      ...(kind === 'updated' && packages > 0 ? [msg`[patch.packageCount] packages: ${packages}`] : []),
      ...(kind === 'updated' && images > 0 ? [msg`[patch.imageCount] images: ${images}`] : []),
      ...(held > 0 ? [msg`[patch.heldCount] kept back by apt: ${held}`] : []),
      ...(needsReboot ? [msg`[patch.rebootDue] needs a reboot`] : []),
      ...(problem ? [msg`[patch.packagesSkipped] the packages are not updated: ${problem}`] : []),
    ],
    '; ',
  );
}

function describe(outcome: Outcome): AnyText {
  switch (outcome.kind) {
    case 'untouched':
      return msg`[patch.untouched] not reached by the run`;
    case 'skipped':
      return msg`[patch.skipped] skipped: ${outcome.reason}`;
    case 'unknown':
      return msg`[patch.unknown] unknown: ${outcome.reason}`;
    case 'failed':
      return msg`[patch.failed] failed`;
    default:
      return successText(outcome);
  }
}

export const outcomeText = (store: ConfigStore, vmid: number, outcome: Outcome): AnyText =>
  joinTexts([guestName(store, vmid), describe(outcome)], ': ');

interface Report {
  readonly outcomes: readonly (readonly [vmid: number, outcome: Outcome])[];
  readonly failure: AnyText | undefined;
  readonly jobId: string | undefined;
}

export function sendReport(services: BackupServices, { outcomes, failure, jobId }: Report): Promise<void> {
  const count = (kind: Outcome['kind']) => outcomes.filter(([, outcome]) => outcome.kind === kind).length;
  const lines = outcomes.map(([vmid, outcome]) => outcomeText(services.store, vmid, outcome));
  return notify(services, {
    severity: failure ? 'error' : count('skipped') > 0 ? 'warning' : 'info',
    time: Date.now(),
    fields: { type: 'guest-update', hostname: services.settings.node, ...(jobId && { 'job-id': jobId }) },
    ...wording(
      failure
        ? msg`[patch.reportFailed] Guest update failed`
        : msg`[patch.reportDone] Guest update complete: ${count('updated')} updated, ${count('skipped')} skipped`,
      [...(failure ? [asSentence(failure), ''] : []), ...lines],
    ),
  });
}

export const lostRunUndo = 'guest-update.report';

/** Sends the report of a run whose worker has died, as in a power failure. */
export function guestUpdateUndos(undos: UndoTable, services: BackupServices): void {
  const failure = msg`[patch.runLost] the run has ended unexpectedly, for example in a reboot of the node. See the state of each guest with 'ryokan updates'`;
  undos.onLocal(lostRunUndo, ({ job }) =>
    sendReport(services, { outcomes: [], failure, jobId: String(job ?? '') || undefined }),
  );
}

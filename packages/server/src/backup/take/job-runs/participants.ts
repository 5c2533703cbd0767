/** Determines which guests and nodes take part in a run of a backup job. */
import type { BackupOptions } from '@ryokan/api/schema/backup-options.ts';
import { type Section, sectionValue } from '../../../config-store/documents/section-document.ts';
import { isEmptySelection, selectionIn } from '../../core/job-selection.ts';
import type { BackupServices } from '../../core/services.ts';
import { type SelectedGuest, selectedGuests } from '../selection.ts';

/** Reads the job without validating it, because the guests of a run that fails on an invalid option count too. */
export function guestsOfJob(services: BackupServices, job: Section): SelectedGuest[] {
  const selection = { ...(selectionIn(job) as BackupOptions), 'job-id': job.id };
  return isEmptySelection(selection) ? [] : selectedGuests(services, selection, sectionValue(job, 'node'));
}

import { backupJobs } from '@ryokan/api/methods/backup/backup-jobs.ts';
import { useCall } from '../../api/query.ts';
import { sendRequests } from '../../api/request.ts';
import { describeError } from '../../components/feedback/error-notice.tsx';
import { FormDialog } from '../../forms/form-dialog.tsx';
import { useT } from '../../i18n/index.ts';
import { setGuestDialog } from '../guest/actions/guest-dialog-state.ts';
import { BulkRun } from '../guest/bulk/bulk-run.ts';
import { defaults, memoized } from '../guest/bulk/operations.ts';
import { useHaMeasure, useReplicaMeasure } from './cluster-measures.tsx';
import { useBackupMeasure, useSnapshotMeasure, useTestMeasure } from './job-measures.tsx';
import type { Measure } from './measure.tsx';
import { refreshProtection, useProtectionRows } from './protection-rows.ts';

/** Sets up what the guests lack, and leaves their existing protection as it is. */
export default function ProtectDialog({
  vmids,
  isAll,
  onClose,
}: {
  vmids: ReadonlySet<number>;
  isAll: boolean;
  onClose: () => void;
}) {
  const t = useT();
  const { rows, isCluster, isLoading } = useProtectionRows();
  const { data: jobs = [], isFetchedAfterMount, error } = useCall(backupJobs, {}, { staleTime: 0 });
  const selected = rows.filter(({ vmid }) => vmids.has(vmid)).sort((a, b) => a.vmid - b.vmid);
  const runnable = selected.filter(({ template }) => !template);
  const all = isAll ? selected : undefined;
  const backup = useBackupMeasure(selected, jobs, all);
  const replica = useReplicaMeasure(runnable);
  const ha = useHaMeasure(runnable, replica);
  const local = [backup, useTestMeasure(runnable, jobs, backup, all), useSnapshotMeasure(runnable, all)];
  const measures: Measure[] = isCluster ? [...local, replica, ha] : local;
  const changed = new Set(measures.flatMap(({ guests }) => guests));
  const submit = async () => {
    const applyOnce = memoized((measure: Measure) => measure.sendJobs?.() ?? sendRequests(measure.jobs));
    const run = new BulkRun([...changed], {
      ...defaults,
      name: t('protect.setup'),
      // All requests change the same documents.
      concurrency: 1,
      async start(guest) {
        for (const measure of measures)
          if (measure.guests.some(({ vmid }) => vmid === guest.vmid))
            await (measure.requestFor ? sendRequests(measure.requestFor(guest)) : applyOnce(measure));
      },
    });
    void run.finished.then(refreshProtection);
    setGuestDialog({ run });
  };
  return (
    <FormDialog
      wide
      title={t('bulk.formTitle', { action: t('protect.setup'), count: selected.length })}
      submit={t('protect.submit')}
      ready={changed.size > 0}
      checks={
        error
          ? [{ state: 'error', text: describeError(error, t).text }]
          : measures.flatMap(({ checks = [] }) => checks)
      }
      checking={isLoading || !isFetchedAfterMount || measures.some(({ checking }) => checking)}
      onClose={onClose}
      request={measures
        .filter(({ guests }) => guests.length > 0)
        .flatMap((measure) => measure.jobs ?? measure.guests.map((guest) => measure.requestFor?.(guest)))}
      onSubmit={submit}
    >
      {measures.map(({ view }) => view)}
    </FormDialog>
  );
}

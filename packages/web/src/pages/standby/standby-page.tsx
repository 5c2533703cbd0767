import { Button } from '@patternfly/react-core';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import { standbyJobs } from '@ryokan/api/methods/backup/standby.ts';
import { standbyRehearsals } from '@ryokan/api/methods/backup/standby-rehearsal.ts';
import { useEffect, useState } from 'react';
import { onTaskEnd } from '../../api/live.ts';
import { useCan } from '../../api/privileges.ts';
import { invalidate, useCall } from '../../api/query.ts';
import { Empty } from '../../components/feedback/empty.tsx';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { useT } from '../../i18n/index.ts';
import { ForgetDialog, RehearseDialog, RemoveDialog, SwitchDialog } from './action-dialogs.tsx';
import { FailbackDialog } from './failback-dialog.tsx';
import { FailoverDialog } from './failover-dialog.tsx';
import { JobDialog } from './job-dialog.tsx';
import { JobPanel, type OpenDialog } from './job-panel.tsx';
import { PointsDialog } from './points-dialog.tsx';
import { ReportDialog } from './report-dialog.tsx';
import './standby.css';

const dialogs = {
  failover: FailoverDialog,
  switch: SwitchDialog,
  rehearse: RehearseDialog,
  reports: ReportDialog,
  points: PointsDialog,
  forget: ForgetDialog,
  remove: RemoveDialog,
};

/** Lists the standby jobs of this site, each with its guests and everything that can be done with them. */
export default function StandbyPage() {
  const t = useT();
  const can = useCan();
  const answer = useCall(standbyJobs, {}, { everyMs: 10_000, staleTime: 0 });
  const [open, setOpen] = useState<OpenDialog | 'add' | 'failback'>();
  useEffect(
    () =>
      onTaskEnd(({ type }) => {
        if (type.startsWith('standby')) void invalidate(standbyJobs, standbyRehearsals);
      }),
    [],
  );
  const mayModify =
    can('/', 'Sys.Modify') && can('/vms', 'VM.Allocate') && can('/storage', 'Datastore.Allocate');
  const add = mayModify ? (
    <>
      <Button icon={<PlusIcon />} onClick={() => setOpen('add')}>
        {t('standby.add')}
      </Button>{' '}
      {can('/', 'Permissions.Modify') ? (
        <Button variant="secondary" onClick={() => setOpen('failback')}>
          {t('standby.failback')}
        </Button>
      ) : null}
    </>
  ) : null;
  const jobs = answer.data ?? [];
  const close = () => setOpen(undefined);
  const dialogOf = ({ dialog, id, vmid }: OpenDialog) => {
    const job = jobs.find((candidate) => candidate.id === id);
    if (!job) return null;
    if (dialog === 'edit') return <JobDialog job={job} usedIds={[]} onClose={close} />;
    const Dialog = dialogs[dialog];
    return <Dialog job={job} vmid={vmid} onClose={close} />;
  };
  return (
    <>
      <Loaded answer={answer}>
        {(list) =>
          list.length === 0 ? (
            <Empty of="jobs" title={t('standby.none')} action={add}>
              {t('standby.noneBody')}
            </Empty>
          ) : (
            <div className="ry-summary">
              {list.map((job) => (
                <JobPanel key={job.id} job={job} mayModify={mayModify} open={setOpen} />
              ))}
              <div className="ry-span">{add}</div>
            </div>
          )
        }
      </Loaded>
      {open === 'add' ? (
        <JobDialog job={undefined} usedIds={jobs.map(({ id }) => id)} onClose={close} />
      ) : open === 'failback' ? (
        <FailbackDialog onClose={close} />
      ) : (
        open && dialogOf(open)
      )}
    </>
  );
}

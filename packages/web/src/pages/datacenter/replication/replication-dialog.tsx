import {
  replicationCreate,
  replicationList,
  replicationUpdate,
} from '@ryokan/api/methods/migration/replication.ts';
import { useState } from 'react';
import { guestDisplayName } from '../../../api/guest-kinds.ts';
import { useResources } from '../../../api/hooks.ts';
import { invalidate } from '../../../api/query.ts';
import { isGuest } from '../../../api/rows.ts';
import { api } from '../../../api/session.ts';
import { CheckField, NumberField, SelectField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { isSchedule, ScheduleField } from '../../../forms/schedule-field.tsx';
import { useT } from '../../../i18n/index.ts';
import type { ReplicationJob } from './replication.tsx';

const defaultSchedule = '*/15';

/** Dialog for adding or editing a replication job. */
export function ReplicationDialog(props: {
  jobs: readonly ReplicationJob[];
  job?: ReplicationJob;
  onClose: () => void;
}) {
  const { jobs, job, onClose } = props;
  const t = useT();
  const { rows } = useResources();
  const guests = rows.filter(isGuest).filter((candidate) => !candidate.template);
  const [chosen, setChosen] = useState<string>();
  const [node, setNode] = useState<string>();
  const [schedule, setSchedule] = useState(job?.schedule ?? defaultSchedule);
  const [rate, setRate] = useState(job?.rate === undefined ? '' : String(job.rate));
  const [enabled, setEnabled] = useState(!job?.disable);
  const guest = guests.find((candidate) => String(candidate.vmid) === chosen) ?? guests[0];
  const taken = [
    guest?.node,
    ...jobs.flatMap((other) => (other.guest === guest?.vmid ? [other.target] : [])),
  ];
  const nodes = rows.flatMap((row) =>
    row.type === 'node' && row.node && !taken.includes(row.node) ? [row.node] : [],
  );
  // The chosen node may not be a possible target of the guest that was chosen afterward.
  const target = job?.target ?? nodes.find((name) => name === node) ?? nodes[0] ?? '';
  const save = async () => {
    const common = { schedule: schedule.trim(), disable: !enabled };
    const limit = rate.trim() === '' ? {} : { rate: Number(rate) };
    if (job) {
      const removed = rate.trim() === '' && job.rate !== undefined ? { delete: 'rate' } : {};
      await api.call(replicationUpdate, { id: job.id, ...common, ...limit, ...removed });
    } else if (guest) {
      const numbers = jobs
        .filter((existing) => existing.guest === guest.vmid)
        .map((existing) => existing.jobnum);
      const id = `${guest.vmid}-${Math.max(-1, ...numbers) + 1}`;
      await api.call(replicationCreate, { id, target, ...common, ...limit });
    }
    await invalidate(replicationList);
  };
  return (
    <FormDialog
      title={job ? t('replication.edit', { id: job.id }) : t('replication.add')}
      submit={job ? t('action.save') : t('access.add')}
      ready={target !== '' && isSchedule(schedule) && (job !== undefined || guest !== undefined)}
      onClose={onClose}
      onSubmit={save}
    >
      {job ? null : (
        <>
          <SelectField
            id="replication-guest"
            label={t('replication.guest')}
            value={guest ? String(guest.vmid) : ''}
            onChange={setChosen}
            choices={guests.map((candidate) => ({
              value: String(candidate.vmid),
              label: guestDisplayName(candidate),
            }))}
          />
          <SelectField
            id="replication-target"
            label={t('clone.target')}
            help={t('replication.targetHelp')}
            value={target}
            onChange={setNode}
            choices={nodes.map((name) => ({ value: name, label: name }))}
          />
        </>
      )}
      <ScheduleField
        id="replication-schedule"
        value={schedule}
        onChange={setSchedule}
        suggestions={['*/5', defaultSchedule, 'hourly', '2:30']}
      />
      <NumberField
        id="replication-rate"
        label={t('replication.rate')}
        help={t('replication.rateHelp')}
        unit="MB/s"
        min={1}
        value={rate}
        onChange={setRate}
      />
      <CheckField
        id="replication-enabled"
        label={t('replication.enabled')}
        value={enabled}
        onChange={setEnabled}
      />
    </FormDialog>
  );
}

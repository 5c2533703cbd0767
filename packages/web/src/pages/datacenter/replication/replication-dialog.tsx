import {
  replicationCreate,
  replicationList,
  replicationRead,
  replicationUpdate,
} from '@ryokan/api/methods/migration/replication.ts';
import { guestDisplayName, kindOf } from '../../../api/guest-kinds.ts';
import { useNodeNames, useOfflineNodeNames, useResources } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { type Guest, isGuest } from '../../../api/rows.ts';
import { api } from '../../../api/session.ts';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { useChoice } from '../../../forms/core/shown-state.ts';
import { CheckField, NumberField, SelectField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { isSchedule, ScheduleField } from '../../../forms/schedule-field.tsx';
import { useT } from '../../../i18n/index.ts';
import { digestIfUnchanged } from '../changed-values.ts';
import type { ReplicationJob } from './job-state.tsx';
import { localStoragesOf } from './local-storages.ts';

const defaultSchedule = '*/15';

/** Dialog for adding or editing a replication job. With `vmid`, the new job is for that guest. */
export default function ReplicationDialog(props: {
  job?: ReplicationJob;
  vmid?: number;
  onClose: () => void;
}) {
  const { job, vmid, onClose } = props;
  const t = useT();
  const { rows } = useResources();
  const { data: jobs = [], isLoading } = useCall(replicationList, {});
  const guests = rows
    .filter(isGuest)
    .filter((candidate) => !candidate.template && candidate.vmid === (vmid ?? candidate.vmid));
  const [chosen, setChosen] = useChoice(guests.map((candidate) => String(candidate.vmid)));
  const form = useEditForm(replicationUpdate, job, { schedule: defaultSchedule });
  const guest = job ? undefined : guests.find((candidate) => String(candidate.vmid) === chosen);
  const own = jobs.filter((other) => other.guest === guest?.vmid);
  const others = useNodeNames().filter((name) => name !== guest?.node);
  const nodes = others.filter((name) => !own.some((other) => other.target === name));
  const warningFor = useTargetWarning(guest);
  const [target, setTarget] = useChoice(
    nodes,
    nodes.find((name) => warningFor(name) === undefined),
  );
  const id = job?.id ?? `${guest?.vmid}-${Math.max(-1, ...own.map(({ jobnum }) => jobnum)) + 1}`;
  const addTitle =
    guest && vmid !== undefined
      ? t('replication.addTitle', { name: guestDisplayName(guest) })
      : t('replication.add');
  const noTarget = t(others.length === 0 ? 'protection.needsCluster' : 'replication.noTarget');
  return (
    <FormDialog
      title={job ? t('replication.edit', { id: job.id }) : addTitle}
      submit={job ? t('action.save') : t('access.add')}
      ready={
        isSchedule(form.text('schedule').value) &&
        (job !== undefined || (guest !== undefined && target !== ''))
      }
      checking={isLoading}
      onClose={onClose}
      request={
        job
          ? requestOf(replicationUpdate, { ...form.changes, id })
          : guest && requestOf(replicationCreate, { ...form.values, id, target })
      }
      refresh={[replicationList]}
      onSubmit={async (send) => {
        if (job && !form.isChanged) return;
        const shown = job && { schedule: job.schedule, rate: job.rate, disable: job.disable };
        await send(shown && digestIfUnchanged(await api.call(replicationRead, { id }), shown));
      }}
    >
      {job ? null : (
        <>
          {vmid === undefined ? (
            <SelectField
              id="replication-guest"
              name="id"
              label={t('word.guest')}
              value={chosen}
              onChange={setChosen}
              choices={guests.map((candidate) => ({
                value: String(candidate.vmid),
                label: guestDisplayName(candidate),
              }))}
            />
          ) : null}
          <SelectField
            id="replication-target"
            label={t('clone.target')}
            help={t('replication.targetHelp')}
            problem={target === '' ? noTarget : undefined}
            warning={warningFor(target)}
            value={target}
            onChange={setTarget}
            choices={nodes}
          />
        </>
      )}
      <ScheduleField
        id="replication-schedule"
        {...form.text('schedule')}
        suggestions={['*/5', defaultSchedule, 'hourly', '2:30']}
      />
      <NumberField
        id="replication-rate"
        label={t('replication.rate')}
        help={t('replication.rateHelp')}
        unit="MB/s"
        min={1}
        {...form.text('rate')}
      />
      <CheckField id="replication-enabled" label={t('access.enabled')} {...form.invertedFlag('disable')} />
    </FormDialog>
  );
}

/** Returns a function that says why a node is a poor target for the guest. */
function useTargetWarning(guest: Guest | undefined): (node: string) => string | undefined {
  const t = useT();
  const { rows } = useResources();
  const offline = useOfflineNodeNames();
  const { type = 'qemu', node: owner = '', vmid = 0 } = guest ?? {};
  const enabled = guest !== undefined && !offline.includes(owner);
  const { data: config = {} } = useCall(kindOf({ type }).config, { node: owner, vmid }, { enabled });
  const has = (node: string, storage: string) =>
    rows.some((row) => row.node === node && row.storage === storage);
  // The list omits the storages that the user may not see, on the guest's node as well.
  const needed = localStoragesOf(config, rows).filter((storage) => has(owner, storage));
  return (node) => {
    if (node === '') return undefined;
    if (offline.includes(node)) return t('replication.targetOffline', { node });
    const lacking = needed.filter((storage) => !has(node, storage));
    return lacking.length > 0
      ? t('replication.lacksStorage', { node, storages: lacking.join(', ') })
      : undefined;
  };
}

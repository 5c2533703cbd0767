import {
  type GuestWithMissingDisks,
  missingDisksPlan,
  missingDisksRestore,
} from '@ryokan/api/methods/backup/missing-disks.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { guestDisplayName } from '../../../api/rows.ts';
import { waitForTaskSuccess } from '../../../api/run.ts';
import { useTargetStorages } from '../../../api/volumes.ts';
import { Badge } from '../../../components/badge.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, SelectField } from '../../../forms/fields.tsx';
import { FormDialog, stayOpen } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { useFormat } from '../../../util/use-format.ts';

/** Plans and restores the missing disks of a node's guests. Afterward, it shows which guests are complete. */
export default function MissingDisksDialog({ node, onClose }: { node: string; onClose: () => void }) {
  const t = useT();
  const [{ storage, start }, bind] = useFields({ storage: '', start: false });
  const [task, setTask] = useState<string>();
  const [attempted, setAttempted] = useState<readonly GuestWithMissingDisks[]>([]);
  const selection = { node, ...(storage ? { 'target-storage': storage } : {}) };
  const plan = useCall(missingDisksPlan, selection, { staleTime: 0 });
  const guests = plan.data?.guests ?? [];
  const restored = attempted.filter(({ vmid }) => !guests.some((guest) => guest.vmid === vmid));
  const targets = [
    ...useTargetStorages(node, 'images').storages,
    ...useTargetStorages(node, 'rootdir').storages,
  ];
  const storages = [...new Set(targets.map((entry) => entry.storage))];
  return (
    <FormDialog
      wide
      title={t('task.restoremissing')}
      submit={t('missingDisks.restore')}
      ready={guests.some(({ backup }) => backup !== undefined)}
      task={task}
      onClose={onClose}
      request={requestOf(missingDisksRestore, { ...selection, start })}
      onSubmit={async (send) => {
        const upid = await send();
        setAttempted([...restored, ...guests]);
        setTask(upid);
        await waitForTaskSuccess(upid).finally(() => plan.refetch());
        return stayOpen;
      }}
    >
      <p>{t('missingDisks.about')}</p>
      <Loaded answer={plan}>
        {({ warnings }) => (
          <>
            {warnings.map((warning) => (
              <Alert
                key={warning.message}
                isInline
                variant="warning"
                title={localized(textIn(warning, 'message') ?? '')}
              />
            ))}
            {restored.map((guest) => (
              <div key={guest.vmid}>
                <strong>{guestDisplayName(guest)}</strong>{' '}
                <Badge tone="good">{t('missingDisks.restored')}</Badge>
              </div>
            ))}
            {guests.map((guest) => (
              <PlannedGuest key={guest.vmid} guest={guest} />
            ))}
            {guests.length === 0 ? <Alert isInline variant="info" title={t('missingDisks.none')} /> : null}
          </>
        )}
      </Loaded>
      <SelectField
        {...bind('storage', 'missing-disks-storage')}
        name="target-storage"
        label={t('missingDisks.storage')}
        empty={t('missingDisks.originalStorage')}
        choices={storages}
      />
      <CheckField {...bind('start', 'missing-disks-start')} name="start" label={t('missingDisks.start')} />
    </FormDialog>
  );
}

function PlannedGuest({ guest }: { guest: GuestWithMissingDisks }) {
  const t = useT();
  const format = useFormat();
  const { disks, backup, time = 0 } = guest;
  const problem = textIn(guest, 'problem');
  return (
    <div>
      <strong>{guestDisplayName(guest)}</strong>
      {backup ? (
        <div className="ry-subtle" title={backup}>
          {t('missingDisks.from', {
            disks: disks.join(', '),
            time: format.dateTime(time),
            storage: backup.split(':')[0] ?? '',
          })}
        </div>
      ) : null}
      {problem ? <Alert isInline variant="warning" title={localized(problem)} /> : null}
    </div>
  );
}

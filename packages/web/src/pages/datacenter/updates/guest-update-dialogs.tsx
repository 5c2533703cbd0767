import {
  guestUpdateList,
  guestUpdateLog,
  guestUpdatesRun,
  type GuestUpdates as Row,
} from '@ryokan/api/methods/guests/guest-updates.ts';
import { useGuest } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { type Guest, guestDisplayName, guestState } from '../../../api/rows.ts';
import { Dialog } from '../../../components/dialog.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { LogOutput } from '../../../components/feedback/log-output.tsx';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, SelectField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { copyCalls } from '../../guest/actions/copy-calls.ts';
import { RollbackDialog } from '../../guest/snapshots/snapshot-dialogs.tsx';

export type OpenDialog =
  | { readonly kind: 'update'; readonly rows: readonly Row[] }
  | { readonly kind: 'log' | 'rollback'; readonly row: Row };

const maxNamed = 3;

export function GuestUpdateDialog({ open, onClose }: { open: OpenDialog; onClose: () => void }) {
  const { guest } = useGuest(open.kind === 'rollback' ? open.row.vmid : 0);
  if (open.kind === 'update') return <UpdateDialog rows={open.rows} onClose={onClose} />;
  if (open.kind === 'log') return <LogDialog row={open.row} onClose={onClose} />;
  return guest ? <WayBackDialog guest={guest} name={open.row.snapshot} onClose={onClose} /> : null;
}

function UpdateDialog({ rows, onClose }: { rows: readonly Row[]; onClose: () => void }) {
  const t = useT();
  const [{ first, reboot }, bind] = useFields({ first: String(rows[0]?.vmid), reboot: false });
  const vms = [...new Set([Number(first), ...rows.map(({ vmid }) => vmid)])];
  const names = `${rows.slice(0, maxNamed).map(guestDisplayName).join(', ')}${rows.length > maxNamed ? `, … (${rows.length})` : ''}`;
  return (
    <FormDialog
      title={t('guestUpdates.updateTitle', { names })}
      submit={t('guestUpdates.update')}
      ready
      onClose={onClose}
      request={requestOf(guestUpdatesRun, { vms, reboot })}
      refresh={[guestUpdateList]}
    >
      <p>{t('guestUpdates.updateBody')}</p>
      {rows.length > 1 ? (
        <SelectField
          {...bind('first')}
          label={t('guestUpdates.first')}
          choices={rows.map((row) => ({ value: String(row.vmid), label: guestDisplayName(row) }))}
        />
      ) : null}
      <CheckField {...bind('reboot')} label={t('guestUpdates.reboot')} />
    </FormDialog>
  );
}

function LogDialog({ row, onClose }: { row: Row; onClose: () => void }) {
  const t = useT();
  const answer = useCall(guestUpdateLog, { node: row.node, vmid: row.vmid }, { everyMs: 5000 });
  return (
    <Dialog title={t('guestUpdates.log')} about={guestDisplayName(row)} size="large" onClose={onClose}>
      <Loaded answer={answer}>{({ text }) => <LogOutput text={text} label={t('guestUpdates.log')} />}</Loaded>
    </Dialog>
  );
}

function WayBackDialog(props: { guest: Guest; name: string | undefined; onClose: () => void }) {
  const { guest, name = '', onClose } = props;
  const { data } = useCall(copyCalls(guest).snapshots, { node: guest.node, vmid: guest.vmid });
  const snapshot = data?.find((other) => other.name === name) ?? { name };
  // A failed update can leave the guest stopped, and going back is meant to bring its service back.
  return (
    <RollbackDialog
      guest={guest}
      state={guestState(guest)}
      snapshot={snapshot}
      startsByDefault
      onClose={onClose}
    />
  );
}

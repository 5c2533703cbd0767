/**
 * Dialogs for taking, editing, rolling back to and deleting a snapshot. The module is lazy-loaded when the
 * first dialog opens.
 */

import type { GuestState } from '@ryokan/api/guest-actions.ts';
import { powerState } from '@ryokan/api/guest-actions.ts';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { type Guest, guestDisplayName, guestState } from '../../../api/rows.ts';
import { api } from '../../../api/session.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { useShownState } from '../../../forms/core/shown-state.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { AreaField, CheckField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';
import { copyCalls, snapshotReads } from '../actions/copy-calls.ts';
import { useNotesGuard } from '../notes-guard.tsx';
import { ExpiryField } from './expiry-field.tsx';
import { useSnapshotLimits } from './snapshot-limits.ts';
import { nameProblem, proposedName, type Snapshot } from './snapshot-tree.ts';
import type { OpenSnapshotDialog } from './snapshots.tsx';

interface Props {
  readonly guest: Guest;
  readonly state: GuestState;
  readonly list: readonly Snapshot[];
  readonly open: Exclude<OpenSnapshotDialog, { kind: 'clone' }>;
  readonly onClose: () => void;
}

export default function SnapshotDialogs(props: Props) {
  const { open } = props;
  switch (open.kind) {
    case 'take':
      return <TakeDialog {...props} />;
    case 'edit':
      return <EditDialog {...props} snapshot={open.snapshot} />;
    case 'rollback':
      return <RollbackDialog {...props} snapshot={open.snapshot} />;
    case 'delete':
      return <DeleteDialog {...props} snapshot={open.snapshot} />;
  }
}

type SnapshotProps = Props & { readonly snapshot: Snapshot };

/** Takes a snapshot from the menu of a guest, where its snapshots have not been loaded. */
export function SnapshotDialog({ guest, onClose }: Pick<Props, 'guest' | 'onClose'>) {
  const { node, vmid } = guest;
  const { data: list = [] } = useCall(copyCalls(guest).snapshots, { node, vmid });
  return <TakeDialog guest={guest} state={guestState(guest)} list={list} onClose={onClose} />;
}

function TakeDialog({ guest, state, list, onClose }: Omit<Props, 'open'>) {
  const t = useT();
  const format = useFormat();
  const { node, vmid } = guest;
  const [proposed] = useState(() => proposedName(new Date()));
  const [{ name, description, expire }, bind] = useFields({
    name: proposed,
    description: '',
    expire: '',
  });
  const limits = useSnapshotLimits({ vmid: String(vmid) });
  const power = powerState(state);
  const isRunning = power === 'running' || power === 'paused';
  // The memory of a container cannot be saved.
  const withRam = isRunning && guest.type === 'qemu';
  const [ram, setRam] = useShownState(withRam, withRam);
  const problem = nameProblem(name, list);
  const text = description.trim();
  return (
    <FormDialog
      title={t('guest.snapshot')}
      submit={t('snapshot.takeSubmit')}
      ready={problem === undefined}
      checks={limits}
      header={<p className="ry-subtle">{guestDisplayName(guest)}</p>}
      preview={
        isRunning &&
        !withRam &&
        nameProblem(proposed, list) === undefined && [
          requestOf(copyCalls(guest).take, { node, vmid, snapname: proposed }),
        ]
      }
      onClose={onClose}
      request={requestOf(copyCalls(guest).take, {
        node,
        vmid,
        snapname: name,
        description: text || undefined,
        expire: expire || undefined,
        ...(withRam ? { vmstate: ram } : {}),
      })}
    >
      <TextField
        {...bind('name', 'snapname')}
        label={t('column.name')}
        required
        mono
        trim
        problem={problem && t(nameProblems[problem])}
      />
      <AreaField {...bind('description')} label={t('word.description')} />
      <ExpiryField {...bind('expire')} />
      {isRunning && !withRam ? <p className="ry-subtle">{t('snapshot.heldHelp')}</p> : null}
      {withRam ? (
        <CheckField
          id="vmstate"
          label={t('snapshot.withRam')}
          help={
            ram
              ? t('snapshot.withRamHelp', { size: format.bytes(guest.maxmem ?? 0) })
              : t('snapshot.withoutRamHelp')
          }
          value={ram}
          onChange={setRam}
        />
      ) : null}
    </FormDialog>
  );
}

const nameProblems = {
  missing: 'problem.missing',
  form: 'snapshot.nameForm',
  taken: 'snapshot.nameTaken',
} as const;

function EditDialog({ guest, snapshot, onClose }: SnapshotProps) {
  const t = useT();
  const { node, vmid } = guest;
  const { describe, snapshots } = copyCalls(guest);
  const [original] = useState(snapshot.description ?? '');
  const guard = useNotesGuard();
  const form = useEditForm(describe, { description: snapshot.description });
  return (
    <FormDialog
      title={t('snapshot.editTitle', { name: snapshot.name })}
      ready={form.isChanged}
      onClose={onClose}
      request={requestOf(describe, { ...form.changes, node, vmid, snapname: snapshot.name })}
      refresh={snapshotReads}
      onSubmit={async (send) => {
        if (form.text('description').value !== original) {
          const stored = (await api.call(snapshots, { node, vmid })).find(
            ({ name }) => name === snapshot.name,
          );
          if (stored) guard.assertSeen(original, stored.description);
        }
        await send();
      }}
    >
      {guard.notice}
      <AreaField id="description" label={t('word.description')} {...form.text('description')} />
      <ExpiryField snapshot={snapshot} {...form.text('expire')} />
    </FormDialog>
  );
}

/** Confirms a rollback. Explains which state the guest will be in afterward. */
export function RollbackDialog(
  props: Pick<Props, 'guest' | 'state' | 'onClose'> & {
    snapshot: Omit<Snapshot, 'description'>;
    startsByDefault?: boolean;
  },
) {
  const { guest, state, snapshot, startsByDefault = false, onClose } = props;
  const t = useT();
  const format = useFormat();
  const { node, vmid } = guest;
  const isRunning = powerState(state) === 'running' || powerState(state) === 'paused';
  const [{ start }, bind] = useFields({ start: isRunning || startsByDefault });
  const when = snapshot.snaptime ? format.dateTime(snapshot.snaptime) : snapshot.name;
  return (
    <ConfirmDialog
      title={t('snapshot.rollbackTitle', { name: snapshot.name })}
      confirm={t('guest.rollback')}
      preview
      onClose={onClose}
      request={requestOf(copyCalls(guest).rollback, {
        node,
        vmid,
        snapname: snapshot.name,
        ...(snapshot.vmstate ? {} : { start }),
      })}
    >
      <p>{t('snapshot.rollbackBody', { when })}</p>
      {snapshot.vmstate ? (
        <p>{t('snapshot.rollbackRam')}</p>
      ) : (
        <>
          {isRunning ? <p>{t('snapshot.rollbackStops')}</p> : null}
          <CheckField {...bind('start')} label={t('snapshot.rollbackStart')} />
        </>
      )}
    </ConfirmDialog>
  );
}

function DeleteDialog({ guest, snapshot, list, onClose }: SnapshotProps) {
  const t = useT();
  const { node, vmid } = guest;
  const [{ force }, bind] = useFields({ force: false });
  const children = list.filter((other) => other.parent === snapshot.name && other.name !== 'current');
  return (
    <ConfirmDialog
      title={t('snapshot.deleteTitle', { name: snapshot.name })}
      confirm={t('snapshot.delete')}
      onClose={onClose}
      request={requestOf(copyCalls(guest).remove, {
        node,
        vmid,
        snapname: snapshot.name,
        force: force || undefined,
      })}
    >
      <p>{t('snapshot.deleteBody')}</p>
      {children.length > 0 ? (
        <p>{t('snapshot.deleteKeeps', { names: children.map((child) => child.name).join(', ') })}</p>
      ) : null}
      <CheckField {...bind('force')} label={t('snapshot.deleteForce')} help={t('snapshot.deleteForceHelp')} />
    </ConfirmDialog>
  );
}

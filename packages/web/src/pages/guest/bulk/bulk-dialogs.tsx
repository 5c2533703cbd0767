/** The dialogs that ask for the settings of a bulk action. */

import { guestAction, powerState } from '@ryokan/api/guest-actions.ts';
import { checkFormat } from '@ryokan/api/schema/formats.ts';
import { lazy, useState } from 'react';
import { guestGroups } from '../../../api/guest-groups.ts';
import type { PowerAction } from '../../../api/guest-kinds.ts';
import { useResources } from '../../../api/hooks.ts';
import { useCan } from '../../../api/privileges.ts';
import { type Guest, guestDisplayName, guestState, type Resource, tagsOf } from '../../../api/rows.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { dismissToast, toast } from '../../../components/feedback/toasts.tsx';
import { useShownState } from '../../../forms/core/shown-state.ts';
import { AreaField, CheckField, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog, stayOpen } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { useFormat } from '../../../util/use-format.ts';
import { type BulkAction, setGuestDialog } from '../actions/guest-dialog-state.ts';
import { actionBlockingReason } from '../actions/guest-menu.ts';
import { actionLabels, confirmText } from '../actions/guest-run.ts';
import { BackupForm } from '../backups/backup-dialog.tsx';
import { ExpiryField } from '../snapshots/expiry-field.tsx';
import { useSnapshotLimits } from '../snapshots/snapshot-limits.ts';
import { nameProblem, proposedName } from '../snapshots/snapshot-tree.ts';
import { type BulkOperation, BulkRun } from './bulk-run.ts';
import { RemoveDialog, RollbackDialog } from './destructive-dialogs.tsx';
import { partition, useCurrentGuests, useEligible } from './eligible.ts';
import {
  backupOperation,
  backupRequest,
  hasMemoryState,
  type operationOf,
  poolOperation,
  powerOperation,
  snapshotOperation,
  tagOperation,
} from './operations.ts';

const MigrateDialog = lazy(() => import('../../node/system/migrate-all-dialog.tsx'));

interface Props {
  readonly guests: readonly Guest[];
  readonly onClose: () => void;
}

export function BulkDialog({ action, ...props }: Props & { action: BulkAction }) {
  switch (action) {
    case 'snapshot':
      return <SnapshotDialog {...props} />;
    case 'backup':
      return <BackupDialog {...props} />;
    case 'tags':
      return <TagDialog {...props} />;
    case 'pool':
      return <PoolDialog {...props} />;
    case 'rollback':
      return <RollbackDialog {...props} />;
    case 'migrate':
      return <MigrateDialog {...props} />;
    case 'remove':
      return <RemoveDialog {...props} />;
    default:
      return <PowerDialog {...props} action={action} />;
  }
}

/** Starts the operation and replaces the form with the results. */
async function runAndShow(guests: readonly Guest[], operation: BulkOperation): Promise<typeof stayOpen> {
  setGuestDialog({ run: new BulkRun(guests, operation) });
  return stayOpen;
}

const submitProps = (guests: readonly Guest[], operation: ReturnType<typeof operationOf>) => ({
  request: guests.map(operation.requestFor),
  onSubmit: () => runAndShow(guests, operation),
});

const maxListedGuests = 12;

function GuestList({ guests }: Pick<Props, 'guests'>) {
  const t = useT();
  return (
    <ul className="ry-id-list">
      {guests.slice(0, maxListedGuests).map((guest) => (
        <li key={guest.id}>{guestDisplayName(guest)}</li>
      ))}
      {guests.length > maxListedGuests ? (
        <li className="ry-subtle">{t('bulk.more', { count: guests.length - maxListedGuests })}</li>
      ) : null}
    </ul>
  );
}

/** A guest that already has this state is no obstacle. HA must still learn that a stopped guest shall stay off. */
const goals: Readonly<Partial<Record<PowerAction, string>>> = {
  start: 'running',
  shutdown: 'stopped',
  stop: 'stopped',
};

/** The table already shows the state of each guest, so the results open only on request. */
function PowerDialog({ guests: selected, action, onClose }: Props & { action: PowerAction }) {
  const t = useT();
  const can = useCan();
  const { eligible: guests, skipped } = partition(useCurrentGuests(selected).guests, (guest) => {
    const state = guestState(guest);
    const isAtGoal = !state.lock && powerState(state) === goals[action];
    const verdict = isAtGoal ? { action, allowed: true } : guestAction(action, state);
    return actionBlockingReason(verdict, guest, state, can, t);
  });
  const [first] = guests;
  const text = first && confirmText(first, action);
  return (
    <ConfirmDialog
      title={t('bulk.title', { action: t(actionLabels[action]), count: guests.length })}
      confirm={t(actionLabels[action])}
      danger={action === 'stop'}
      disabled={guests.length === 0}
      checks={skipped}
      onClose={onClose}
      request={guests.map(powerOperation(action).requestFor)}
      run={async () => {
        const run = new BulkRun(guests, powerOperation(action));
        const progress = toast({ ...run.summary(), link: run.link() });
        void run.finished.then(() => dismissToast(progress));
      }}
    >
      {text ? <p>{t(text)}</p> : null}
      <GuestList guests={guests} />
    </ConfirmDialog>
  );
}

function SnapshotDialog({ guests: selected, onClose }: Props) {
  const t = useT();
  const { eligible: guests, skipped } = useEligible(selected, {
    action: 'snapshot',
    privileges: ['VM.Snapshot'],
  });
  const format = useFormat();
  const [snapname, setName] = useState(() => proposedName(new Date()));
  const [description, setDescription] = useState('');
  const [expire, setExpire] = useState('');
  const running = guests.filter(hasMemoryState);
  const [ram, setRam] = useShownState<boolean>(running.length > 0, false);
  const size = format.bytes(running.reduce((sum, { maxmem = 0 }) => sum + maxmem, 0));
  const limits = useSnapshotLimits({
    vmid: (guests.length > 0 ? guests : selected).map(({ vmid }) => vmid).join(','),
  });
  const params = { snapname, ...(description ? { description } : {}), ...(expire ? { expire } : {}) };
  return (
    <FormDialog
      title={t('bulk.formTitle', { action: t('bulk.snapshot'), count: guests.length })}
      submit={t('snapshot.takeSubmit')}
      ready={snapname !== ''}
      checks={[...skipped, ...limits]}
      onClose={onClose}
      {...submitProps(guests, snapshotOperation(params, ram))}
    >
      <TextField
        id="snapname"
        label={t('column.name')}
        required
        mono
        value={snapname}
        onChange={(value) => setName(value.trim())}
        check={(value) => nameProblem(value, []) && t('snapshot.nameForm')}
      />
      <AreaField
        id="description"
        label={t('word.description')}
        value={description}
        onChange={setDescription}
      />
      <ExpiryField value={expire} onChange={setExpire} />
      {running.length > 0 ? (
        <CheckField
          id="vmstate"
          label={t('snapshot.withRam')}
          help={ram ? t('snapshot.withRamHelp', { size }) : t('snapshot.withoutRamHelp')}
          value={ram}
          onChange={setRam}
        />
      ) : null}
      <GuestList guests={guests} />
    </FormDialog>
  );
}

function BackupDialog({ guests: selected, onClose }: Props) {
  const t = useT();
  const { eligible: guests, skipped } = useEligible(selected, {
    // Like a clone, a backup needs an unlocked guest or template on a node that is online.
    action: 'clone',
    privileges: ['VM.Backup'],
    allowedLocks: ['backup', 'migrate'],
  });
  return (
    <BackupForm
      title={t('bulk.formTitle', { action: t('bulk.backup'), count: guests.length })}
      guests={guests.length > 0 ? guests : selected}
      checks={skipped}
      isRunning={guests.some(({ status }) => status !== 'stopped')}
      onClose={onClose}
      request={(options) =>
        [...new Set(guests.map(({ node }) => node))].map((node) => backupRequest(node, guests, options))
      }
      onSubmit={(options) => runAndShow(guests, backupOperation(guests, options))}
    >
      <GuestList guests={guests} />
    </BackupForm>
  );
}

const typedTags = (text: string) => tagsOf({ tags: text.normalize('NFKC').toLowerCase() });
const tagsIn = (rows: readonly Resource[]) => [...new Set(rows.flatMap(tagsOf))].sort();

function TagDialog({ guests: selected, onClose }: Props) {
  const t = useT();
  const { eligible: guests, skipped } = useEligible(selected, {
    action: 'edit',
    allowedLocks: ['backup'],
    privileges: ['VM.Config.Options'],
  });
  const { rows } = useResources();
  const [added, setAdded] = useState('');
  const [removed, setRemoved] = useState('');
  const check = (text: string) => {
    const problem = checkFormat('pve-tag-list', typedTags(text).join(';'));
    return problem === undefined ? undefined : localized(problem);
  };
  return (
    <FormDialog
      title={t('bulk.formTitle', { action: t('bulk.tagChange'), count: guests.length })}
      submit={t('action.save')}
      ready={typedTags(`${added};${removed}`).length > 0}
      checks={skipped}
      onClose={onClose}
      // Only the removal of a tag can take a guest out of a backup job.
      preview={typedTags(removed).some((tag) => tagsIn(guests).includes(tag))}
      {...submitProps(guests, tagOperation(typedTags(added), typedTags(removed)))}
    >
      <TextField
        id="added-tags"
        label={t('bulk.addTags')}
        help={t('wizard.tagsHelp')}
        suggestions={tagsIn(rows)}
        value={added}
        onChange={setAdded}
        check={check}
      />
      <TextField
        id="removed-tags"
        label={t('bulk.removeTags')}
        help={t('bulk.removeTagsHelp')}
        suggestions={tagsIn(guests)}
        value={removed}
        onChange={setRemoved}
      />
      <GuestList guests={guests} />
    </FormDialog>
  );
}

/** Not a valid pool name. '' means that the user has not chosen yet. */
const noPool = '*';

function PoolDialog({ guests: selected, onClose }: Props) {
  const t = useT();
  const { eligible: guests, skipped } = useEligible(selected, {
    privileges: ['VM.Allocate', 'Permissions.Modify'],
  });
  const can = useCan();
  const pools = guestGroups(useResources().rows, 'pool').flatMap(([name]) => name || []);
  const [pool, setPool] = useState('');
  return (
    <FormDialog
      title={t('bulk.formTitle', { action: t('bulk.poolChange'), count: guests.length })}
      submit={t('action.save')}
      ready={pool !== ''}
      checks={skipped}
      onClose={onClose}
      preview={pool !== ''}
      {...submitProps(guests, poolOperation(pool === noPool ? '' : pool))}
    >
      <SelectField
        id="pool"
        label={t('word.pool')}
        help={t('bulk.poolHelp')}
        required
        value={pool}
        onChange={setPool}
        choices={[
          ...pools.map((name) => ({
            value: name,
            label: name,
            disabled: !can(`/pool/${name}`, 'Pool.Allocate'),
          })),
          { value: noPool, label: t('group.noPool') },
        ]}
      />
      <GuestList guests={guests} />
    </FormDialog>
  );
}

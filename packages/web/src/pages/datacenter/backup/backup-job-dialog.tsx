import { digestMismatch } from '@ryokan/api/errors.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import {
  backupJobCreate,
  backupJobs,
  backupJobUpdate,
  guestsNotBackedUp,
} from '@ryokan/api/methods/backup/backup-jobs.ts';
import { guestBackupStates } from '@ryokan/api/methods/backup/backup-verification.ts';
import { storageList } from '@ryokan/api/methods/storage/storage.ts';
import { proposedRetention } from '@ryokan/api/retention.ts';
import { useState } from 'react';
import { useNodeNames, useResources } from '../../../api/hooks.ts';
import { invalidate, useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { isGuest } from '../../../api/rows.ts';
import { api } from '../../../api/session.ts';
import { useUnseen } from '../../../api/visibility.ts';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { useShownState } from '../../../forms/core/shown-state.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { isSchedule, ScheduleField } from '../../../forms/schedule-field.tsx';
import { type Key, useT } from '../../../i18n/index.ts';
import { backupModes, modeHelp, modeNames } from '../../guest/backups/modes.ts';
import { isSame } from '../changed-values.ts';
import { deduplicates, type StorageDefinition } from '../storage/storage-definition.ts';
import { type BackupStorage, backupStoragesIn, holdsDisks, nodesToAsk } from './backup-storages.ts';
import {
  type GuestSelection,
  isSelectionComplete,
  matchingGuests,
  selectionOf,
  selectionParams,
} from './guest-selection.ts';
import { GuestSelectionFields } from './guest-selection-fields.tsx';
import { JobNodeField } from './job-node-field.tsx';
import { areValidCounts, RetentionFields, retentionOf } from './retention-fields.tsx';
import { RetentionPreview, useRetentionProposal } from './retention-preview.tsx';
import { SpaceEstimate } from './space-estimate.tsx';

const rules = ['keep-last', 'keep-daily', 'keep-weekly', 'keep-monthly'] as const;

const schedules = ['22:00', 'mon..fri 22:00', 'sat 2:30', '*/6:00'];

const tests = {
  off: 'backupJob.testOff',
  random: 'backupJob.testRandom',
  all: 'backupJob.testAll',
} as const satisfies Record<string, Key>;
type Test = keyof typeof tests;

/**
 * Creates or edits a backup job. Previews the next runs and how many existing backups the retention rules
 * would remove. With `vmid`, a new job starts with that guest selected.
 */
export function BackupJobDialog(props: {
  job?: ResultOf<typeof backupJobs>[number];
  vmid?: number;
  onClose: () => void;
}) {
  const t = useT();
  const unseenStorages = useUnseen('storages');
  const { job, vmid, onClose } = props;
  const nodeNames = useNodeNames();
  const { rows } = useResources();
  const storages = backupStoragesIn(rows);
  const form = useEditForm(
    backupJobUpdate,
    job,
    {
      schedule: '22:00',
      enabled: true,
      'boot-test': 'off',
      ...(job ? {} : { storage: storages[0]?.storage, mode: 'snapshot' }),
    },
    ['repeat-missed'],
  );
  const storage = form.text('storage').value;
  const node = form.text('node').value;
  const schedule = form.text('schedule').value.trim();
  const copyTo = form.text('copy-to').value;
  const mode = backupModes.find((option) => option === form.text('mode').value);
  // A job without a storage writes to its `dumpdir`, or to the default destination of each node.
  const otherDestination =
    job && job.storage === undefined
      ? [{ value: '', label: String(job.dumpdir ?? t('backupJob.nodeDefault')) }]
      : [];
  const [{ guests }, bind] = useFields({
    guests: (vmid === undefined
      ? selectionOf(job)
      : { ...selectionOf(undefined), mode: 'some', ids: String(vmid) }) as GuestSelection,
  });
  const [enteredKeep, setKeep] = useState<Readonly<Record<string, string>> | undefined>(() => {
    if (!job) return undefined;
    const saved = Object.entries(job['prune-backups'] ?? {});
    const counts = saved.filter(([key]) => key !== 'keep-all');
    // `keep-all` has no field of its own.
    if (saved.length > 0 && counts.length === 0) return { 'keep-last': '0' };
    return Object.fromEntries(counts.map(([key, value]) => [key, String(value)]));
  });
  // A job from the CLI may only verify, without a boot test. Its checkbox stays visible, so that saving keeps it.
  const offersTestsOnly =
    form.text('boot-test').value !== 'off' ||
    (Number(job?.['test-only']) === 1 && (job?.['boot-test'] ?? 'off') === 'off');
  const [testsOnly, setTestsOnly] = useShownState(
    offersTestsOnly,
    Boolean(Number(job?.['test-only'] ?? 0)),
    false,
  );
  const destination = storages.find((entry) => entry.storage === storage);
  const warning = useStorageWarning(destination, guests, node || undefined);
  const copyTargets = useCopyTargets(storage, copyTo);
  const definitions: readonly StorageDefinition[] = useCall(storageList, {}).data ?? [];
  const definition = definitions.find((entry) => entry.storage === storage);
  const selected = matchingGuests(guests, rows.filter(isGuest)).filter(
    (guest) => !node || guest.node === node,
  );
  const proposal = useRetentionProposal(
    job ? undefined : definition,
    destination ? nodesToAsk(destination) : [],
    selected,
  );
  const keep = enteredKeep ?? (proposal === 'apply' ? proposedRetention : {});
  const retention = retentionOf(keep);
  const [initialRetention] = useState(retention);
  const selection = selectionParams(guests);
  const reselects = job && !isSame(selection, selectionParams(selectionOf(job)));
  const changes = form.changesWith({
    'test-only': testsOnly,
    ...(retention === initialRetention ? {} : { 'prune-backups': retention }),
    ...(reselects ? { exclude: selection.exclude ?? '' } : {}),
  });
  const request = job
    ? requestOf(backupJobUpdate, { ...changes, ...(reselects ? selection : {}), id: job.id, schedule })
    : requestOf(backupJobCreate, {
        ...form.values,
        ...selection,
        'prune-backups': retention || undefined,
        schedule,
        'test-only': testsOnly,
      });
  return (
    <FormDialog
      title={t(job ? 'backupJob.editTitle' : 'backupJob.add')}
      submit={t(job ? 'action.save' : 'access.add')}
      ready={
        (storage !== '' || otherDestination.length > 0) && isSchedule(schedule) && isSelectionComplete(guests)
      }
      onClose={onClose}
      request={request}
      refresh={[backupJobs, guestsNotBackedUp, guestBackupStates]}
      onSubmit={(send) => (reselects ? assertSameSelection(job).then(() => send()) : send())}
    >
      <SelectField
        id="storage"
        label={t('column.storage')}
        problem={
          storage === '' && otherDestination.length === 0
            ? (unseenStorages?.text ?? t('backup.noStorage'))
            : undefined
        }
        warning={warning}
        {...form.text('storage')}
        choices={[
          ...otherDestination,
          ...storages.map(({ storage: name, nodes }) => ({
            value: name,
            label:
              nodes.length < nodeNames.length
                ? t('backupJob.onlyOn', { name, nodes: nodes.join(', ') })
                : name,
          })),
        ]}
      />
      <ScheduleField id="schedule" {...form.text('schedule')} suggestions={schedules} />
      <GuestSelectionFields {...bind('guests')} />
      {job?.node ? <JobNodeField {...form.text('node')} selection={guests} /> : null}
      <SelectField
        id="mode"
        label={t('backup.mode')}
        help={mode === undefined ? t('backupJob.nodeDefaultMode') : t(modeHelp[mode])}
        {...form.text('mode')}
        choices={[
          ...(job && job.mode === undefined ? [{ value: '', label: t('backupJob.nodeDefault') }] : []),
          ...backupModes.map((option) => ({ value: option, label: t(modeNames[option]) })),
        ]}
      />
      <div className="ry-form-grid ry-form-pairs">
        <RetentionFields rules={rules} value={keep} onChange={setKeep} />
      </div>
      {!job && proposal === 'offer' && retention === '' ? (
        <div>
          <button type="button" className="ry-link" onClick={() => setKeep(proposedRetention)}>
            {t('reclaim.useProposal')}
          </button>
        </div>
      ) : null}
      {areValidCounts(keep) ? (
        <RetentionPreview
          nodes={destination ? nodesToAsk(destination, node || undefined) : []}
          storage={storage}
          retention={retention}
          definition={definition}
          job={job}
          guests={selected}
        />
      ) : null}
      {!job && definition && areValidCounts(keep) ? (
        <SpaceEstimate storage={definition} retention={retention} guests={selected} />
      ) : null}
      {copyTargets.length > 0 || copyTo !== '' ? (
        <SelectField
          id="copy-to"
          label={t('backupJob.copyTo')}
          help={t('backupJob.copyToHelp')}
          {...form.text('copy-to')}
          choices={[{ value: '', label: t('backupJob.copyNowhere') }, ...copyTargets]}
        />
      ) : null}
      <SelectField
        id="boot-test"
        label={t('backupJob.test')}
        help={t('backupJob.testHelp')}
        {...form.text('boot-test')}
        choices={(Object.keys(tests) as Test[]).map((option) => ({ value: option, label: t(tests[option]) }))}
      />
      {!offersTestsOnly ? null : (
        <CheckField
          id="test-only"
          label={t('backupJob.testOnly')}
          help={t('backupJob.testOnlyHelp')}
          value={testsOnly}
          onChange={setTestsOnly}
        />
      )}
      <CheckField
        id="repeat"
        label={t('backupJob.repeat')}
        help={t('backupJob.repeatHelp')}
        {...form.flag('repeat-missed')}
      />
      <TextField id="comment" label={t('access.comment')} {...form.text('comment')} />
      <CheckField id="enabled" label={t('access.enabled')} {...form.flag('enabled')} />
    </FormDialog>
  );
}

/** Jobs have no digest, and a new selection would silently drop a guest that another user has added meanwhile. */
async function assertSameSelection(shown: ResultOf<typeof backupJobs>[number]): Promise<void> {
  const current = (await api.call(backupJobs, {})).find(({ id }) => id === shown.id);
  if (!current || isSame(selectionOf(current), selectionOf(shown))) return;
  void invalidate(backupJobs);
  throw digestMismatch();
}

/** Returns why the storage is a poor destination for the selected guests. `onlyNode` is the job's restriction. */
function useStorageWarning(
  storage: BackupStorage | undefined,
  selection: GuestSelection,
  onlyNode: string | undefined,
): string | undefined {
  const t = useT();
  const { rows } = useResources();
  if (!storage) return undefined;
  if (!storage.isAvailable) return t('backupJob.storageUnavailable');
  const nodes = new Set(matchingGuests(selection, rows.filter(isGuest)).map(({ node }) => node));
  const lacking = [...nodes].filter((node) => node === (onlyNode ?? node) && !storage.nodes.includes(node));
  if (lacking.length > 0) return t('backupJob.notOnNodes', { nodes: lacking.sort().join(', ') });
  return holdsDisks(storage) ? t('backupJob.localStorage') : undefined;
}

/**
 * Returns the storages that backups can be copied to. These are all other deduplicating backup storages, even
 * if they are available only on other nodes. No storage qualifies if the job's own storage holds plain
 * archives. The currently selected target is always included, so that the user can deselect it.
 */
function useCopyTargets(
  jobStorage: string,
  chosen: string,
): { readonly value: string; readonly label: string }[] {
  const { data = [] } = useCall(storageList, {});
  const definitions: readonly StorageDefinition[] = data;
  const possible = definitions.filter(({ type, deduplicate, disable, content = '' }) => {
    const isOn = !Number(disable ?? 0) && content.split(',').includes('backup');
    return isOn && deduplicates(type, deduplicate);
  });
  const canCopy = possible.some(({ storage }) => storage === jobStorage);
  return definitions
    .filter(
      (definition) =>
        definition.storage === chosen ||
        (canCopy && definition.storage !== jobStorage && possible.includes(definition)),
    )
    .map(({ storage, nodes }) => ({
      value: storage,
      label: nodes === undefined ? storage : `${storage} (${String(nodes)})`,
    }));
}

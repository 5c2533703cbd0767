/** The wizard that adds a storage and the form that edits one. The node tests the storage before it is saved. */

import {
  nodeStorageStatus,
  storageCreate,
  storageList,
  storageUpdate,
} from '@ryokan/api/methods/storage/storage.ts';
import { storagePluginList } from '@ryokan/api/methods/storage/storage-plugins.ts';
import { storageTypeInfo } from '@ryokan/api/schema/storage-types.ts';
import { useState } from 'react';
import { invalidate, useCall } from '../../../api/query.ts';
import { Facts } from '../../../components/facts.tsx';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { rulesOf } from '../../../forms/core/rules.ts';
import { DialogSteps } from '../../../forms/dialog-steps.tsx';
import { TextField } from '../../../forms/fields.tsx';
import { type Check, FormDialog, stayOpen } from '../../../forms/form-dialog.tsx';
import { isStorageName } from '../../../forms/storage-name.ts';
import { type Translate, useT } from '../../../i18n/index.ts';
import { storageTypeName } from '../../../util/storage-type.ts';
import { KeyDialog } from '../access/key-dialog.tsx';
import {
  contentText,
  deduplicates,
  draftOf,
  formatStorageLocation,
  formOptions,
  inputOf,
  newDraft,
  type StorageDefinition,
  type StorageDraft,
  withoutHiddenChanges,
  wizardDraft,
} from './storage-definition.ts';
import { StorageFields } from './storage-fields.tsx';
import './storage-form.css';
import { requestOf } from '../../../api/request.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { StorageTypeStep } from './storage-type-step.tsx';
import { hasContent, isUseComplete, retentionText, StorageUseFields } from './storage-use-fields.tsx';

/** Awaits the call that saves the storage, and shows the key if one was created. */
type Save = (name: string, draft: StorageDraft, call: Promise<{ config?: unknown }>) => Promise<unknown>;

const createsKey = ({ values }: StorageDraft): boolean => values['encryption-key'] === 'autogen';

export default function StorageForm(props: {
  definition?: StorageDefinition | undefined;
  onClose: () => void;
}) {
  const t = useT();
  const { definition, onClose } = props;
  const [created, setCreated] = useState<{ readonly storage: string; readonly key: string }>();
  const save: Save = async (storage, draft, call) => {
    const { config } = await call;
    await invalidate(storageList, nodeStorageStatus);
    if (!createsKey(draft)) return undefined;
    const key = String((config as Readonly<Record<string, unknown>> | undefined)?.['encryption-key']);
    setCreated({ storage, key });
    return stayOpen;
  };
  if (created)
    return (
      <KeyDialog
        title={t('storageKey.title', { storage: created.storage })}
        label={t('storageKey.file')}
        text={created.key}
        onClose={onClose}
      />
    );
  return definition ? (
    <EditStorage definition={definition} save={save} onClose={onClose} />
  ) : (
    <AddStorage save={save} onClose={onClose} />
  );
}

const contentChecks = (type: string, draft: StorageDraft, t: Translate): Check[] =>
  hasContent(type, draft) ? [] : [{ state: 'error', text: t('storageWizard.noContent') }];

function EditStorage(props: { definition: StorageDefinition; save: Save; onClose: () => void }) {
  const t = useT();
  const { definition } = props;
  const { type, storage, digest } = definition;
  const before = draftOf(definition);
  const [draft, , setDraft] = useFields(before);
  const shown = withoutHiddenChanges(type, before, draft);
  const form = useEditForm(storageUpdate, { ...inputOf(type, before), digest });
  return (
    <FormDialog
      title={t('storage.editTitle', { storage })}
      ready={isUseComplete(type, shown)}
      rules={rulesOf(storageUpdate)}
      returnsSecret={createsKey(shown)}
      checks={contentChecks(type, shown, t)}
      onClose={props.onClose}
      request={requestOf(storageUpdate, { ...form.changesWith(inputOf(type, shown)), storage })}
      preview={before.content.includes('backup') && !shown.content.includes('backup')}
      onSubmit={(send) => props.save(storage, shown, send())}
    >
      <Facts
        rows={[
          [t('storage.type'), storageTypeName(type, t)],
          [t('storageWizard.location'), formatStorageLocation(definition) || undefined],
        ]}
      />
      <StorageUseFields
        type={type}
        draft={draft}
        currentKey={before.values['encryption-key']}
        onChange={setDraft}
      />
      <StorageFields
        type={type}
        options={formOptions(type, false)}
        isNew={false}
        values={draft.values}
        onChange={(values) => setDraft({ values })}
      />
    </FormDialog>
  );
}

const steps = [
  'storage.type',
  'storageWizard.location',
  'storageWizard.use',
  'storageWizard.confirm',
] as const;
type Step = (typeof steps)[number];

function AddStorage({ save, onClose }: { save: Save; onClose: () => void }) {
  const t = useT();
  const [step, setStep] = useState<Step>('storage.type');
  const [{ type, name, edited, hasChosenContent }, bind, set] = useFields({
    type: 'dir',
    name: '',
    edited: wizardDraft('dir'),
    hasChosenContent: false,
  });
  const isTaken = useCall(storageList, {}).data?.some(({ storage }) => storage === name) ?? false;
  // The default content also depends on the node's kernel.
  const content = useCall(storagePluginList, {}).data?.find((plugin) => plugin.type === type)?.content
    .default;
  const draft = content && !hasChosenContent ? { ...edited, content } : edited;
  const edit = (next: StorageDraft) =>
    set({ edited: next, hasChosenContent: hasChosenContent || next.content !== draft.content });
  const chooseType = (chosen: string) =>
    set({ type: chosen, edited: wizardDraft(chosen), hasChosenContent: false });
  const shown = withoutHiddenChanges(type, newDraft(type), draft);
  const required = storageTypeInfo(type)?.required ?? [];
  const isReady: Readonly<Record<Step, boolean>> = {
    'storage.type': true,
    'storageWizard.location':
      isStorageName(name) && !isTaken && required.every((option) => option in shown.values),
    'storageWizard.use': isUseComplete(type, shown),
    'storageWizard.confirm': true,
  };
  const [previous, next] = [steps[steps.indexOf(step) - 1], steps[steps.indexOf(step) + 1]];
  const go = async (to: Step) => {
    setStep(to);
    return stayOpen;
  };
  const request = {
    type,
    storage: name,
    content: contentText(type, shown.content) || 'none',
    ...(shown.enabled ? {} : { disable: true }),
    ...shown.values,
  };
  return (
    <FormDialog
      wide
      title={t('storage.add')}
      header={
        <DialogSteps
          label={t('storageWizard.steps')}
          steps={steps}
          current={step}
          focus={step === 'storage.type' ? 'input:checked' : undefined}
        />
      }
      submit={t(next ? 'word.next' : 'access.add')}
      ready={isReady[step]}
      rules={rulesOf(storageCreate)}
      returnsSecret={createsKey(shown)}
      checks={step === 'storageWizard.use' ? contentChecks(type, shown, t) : []}
      others={previous ? [{ text: t('word.back'), run: () => go(previous) }] : []}
      remedyFor={() => ({ text: t('storageWizard.changeLocation'), run: () => go('storageWizard.location') })}
      onClose={onClose}
      request={!next && requestOf(storageCreate, request)}
      onSubmit={(send) => (next ? go(next) : save(name, shown, send()))}
    >
      {step === 'storage.type' ? <StorageTypeStep value={type} onChange={chooseType} /> : null}
      {step === 'storageWizard.location' ? (
        <>
          <TextField
            {...bind('name', 'storage-name')}
            name="storage"
            label={t('column.name')}
            help={t('storage.nameHelp')}
            problem={isTaken ? t('storageWizard.taken', { name }) : undefined}
            check={(value) => (isStorageName(value) ? undefined : t('storageWizard.invalidName'))}
            required
            mono
            trim
          />
          <StorageFields
            type={type}
            options={formOptions(type, true)}
            isNew
            values={draft.values}
            onChange={(values) => edit({ ...draft, values })}
          />
        </>
      ) : null}
      {step === 'storageWizard.use' ? <StorageUseFields type={type} draft={draft} onChange={edit} /> : null}
      {step === 'storageWizard.confirm' ? <Summary type={type} name={name} draft={shown} /> : null}
    </FormDialog>
  );
}

function Summary({ type, name, draft }: { type: string; name: string; draft: StorageDraft }) {
  const t = useT();
  const { values } = draft;
  const content = (storageTypeInfo(type)?.content ?? []).filter((kind) => draft.content.includes(kind));
  const keepsBackups = draft.content.includes('backup');
  const isDeduplicated = keepsBackups && deduplicates(type, values.deduplicate);
  const yesOrNo = (value: unknown) => t(value ? 'word.yes' : 'word.no');
  return (
    <>
      <Facts
        rows={[
          [t('column.name'), name],
          [t('storage.type'), storageTypeName(type, t)],
          [t('storageWizard.location'), formatStorageLocation(values)],
          [t('storage.content'), content.map((kind) => t(`content.${kind}`)).join(', ') || undefined],
          [t('word.nodes'), String(values.nodes ?? t('storageOption.allNodes')).replaceAll(',', ', ')],
          [t('storage.shared'), yesOrNo(storageTypeInfo(type)?.shared ?? values.shared)],
          [
            t('storageOption.retention'),
            keepsBackups ? retentionText(values['prune-backups'], t) : undefined,
          ],
          [t('storageOption.deduplicate'), keepsBackups ? yesOrNo(isDeduplicated) : undefined],
          [t('storageKey.label'), isDeduplicated ? yesOrNo(values['encryption-key']) : undefined],
          [t('access.enabled'), yesOrNo(draft.enabled)],
        ]}
      />
      {draft.enabled ? <p className="ry-subtle">{t('storageScan.help')}</p> : null}
    </>
  );
}

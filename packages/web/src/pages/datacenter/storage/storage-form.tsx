import {
  nodeStorageStatus,
  storageCreate,
  storageList,
  storageUpdate,
} from '@ryokan/api/methods/storage/storage.ts';
import { type StorageTypeName, storageTypeInfo, storageTypes } from '@ryokan/api/schema/storage-types.ts';
import { useState } from 'react';
import { invalidate } from '../../../api/query.ts';
import { api } from '../../../api/session.ts';
import { Facts } from '../../../components/facts.tsx';
import { ChecksField } from '../../../forms/checks-field.tsx';
import { CheckField, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog, stayOpen } from '../../../forms/form-dialog.tsx';
import { isStorageName, storageNameHelp } from '../../../forms/storage-name.ts';
import { type PlainKey, useT } from '../../../i18n/index.ts';
import { storageTypeName } from '../../../util/storage-type.ts';
import { KeyDialog } from '../access/key-dialog.tsx';
import {
  changesOf,
  contentText,
  draftOf,
  formatStorageLocation,
  formOptions,
  newDraft,
  type StorageDefinition,
  type StorageDraft,
} from './storage-definition.ts';
import { StorageFields } from './storage-fields.tsx';

const typeNames = Object.keys(storageTypes) as StorageTypeName[];

const isShared = (type: StorageTypeName) => storageTypeInfo(type)?.shared ?? false;
const supportsDiskImages = (type: StorageTypeName) =>
  storageTypeInfo(type)?.content.some((content) => content === 'images') ?? false;

/** Storage types grouped by use case, because users start their choice from the use case. */
const typeGroups = [
  { title: 'storageHelp.ofNode', types: typeNames.filter((type) => !isShared(type)) },
  {
    title: 'storageHelp.ofAll',
    types: typeNames.filter((type) => isShared(type) && supportsDiskImages(type)),
  },
  { title: 'storageHelp.ofBackups', types: typeNames.filter((type) => !supportsDiskImages(type)) },
] as const satisfies readonly { title: PlainKey; types: readonly StorageTypeName[] }[];

/** Help text that describes the typical use of each storage type. */
const help: Readonly<Record<StorageTypeName, PlainKey>> = {
  btrfs: 'storageHelp.btrfs',
  cifs: 'storageHelp.cifs',
  dir: 'storageHelp.dir',
  iscsi: 'storageHelp.iscsi',
  iscsidirect: 'storageHelp.iscsidirect',
  lvm: 'storageHelp.lvm',
  lvmthin: 'storageHelp.lvmthin',
  nfs: 'storageHelp.nfs',
  pbs: 'storageHelp.pbs',
  rbd: 'storageHelp.rbd',
  s3: 'storageHelp.s3',
  zfspool: 'storageHelp.zfspool',
};

/** Form for creating or editing a storage. The node tests the storage before the definition is saved. */
export default function StorageForm(props: {
  definition?: StorageDefinition | undefined;
  onClose: () => void;
}) {
  const t = useT();
  const { definition } = props;
  const [type, setType] = useState<string>(definition?.type ?? 'dir');
  const [name, setName] = useState(definition?.storage ?? '');
  const before = definition ? draftOf(definition) : newDraft(type);
  const [draft, setDraft] = useState<StorageDraft>(before);
  const set = (part: Partial<StorageDraft>) => setDraft({ ...draft, ...part });
  const choose = (value: string) => {
    setType(value);
    setDraft(newDraft(value));
  };
  const [key, setKey] = useState<string>();
  if (key !== undefined)
    return (
      <KeyDialog
        title={t('storageKey.title', { storage: name })}
        label={t('storageKey.file')}
        text={key}
        onClose={props.onClose}
      />
    );
  const facts = storageTypeInfo(type);
  const known = typeNames.find((candidate) => candidate === type);
  const isComplete =
    isStorageName(name) && (facts?.required ?? []).every((option) => draft.values[option] !== undefined);
  const save = () => {
    if (!definition) {
      const { content, enabled, values } = draft;
      const disable = enabled ? {} : { disable: true };
      const request = {
        type,
        storage: name,
        content: contentText(type, content) || 'none',
        ...disable,
        ...values,
      };
      return api.call(storageCreate, request);
    }
    const { storage, digest } = definition;
    const changes = changesOf(type, before, draft);
    return api.call(storageUpdate, { storage, ...changes, ...(digest ? { digest } : {}) });
  };
  return (
    <FormDialog
      title={definition ? t('storage.editTitle', { storage: name }) : t('storage.add')}
      submit={t(definition ? 'action.save' : 'access.add')}
      ready={
        (definition !== undefined || isComplete) && (draft.content.length > 0 || facts?.content.length === 0)
      }
      onClose={props.onClose}
      onSubmit={async () => {
        const { config } = await save();
        await invalidate(storageList, nodeStorageStatus);
        if (draft.values['encryption-key'] !== 'autogen') return undefined;
        setKey(String((config as Readonly<Record<string, unknown>> | undefined)?.['encryption-key']));
        return stayOpen;
      }}
    >
      {definition ? (
        <Facts
          rows={[
            [t('storage.type'), storageTypeName(type, t)],
            [t('storage.place'), formatStorageLocation(definition) || undefined],
          ]}
        />
      ) : (
        <>
          <p className="ry-subtle">{t('storageHelp.choose')}</p>
          <SelectField
            id="storage-type"
            label={t('storage.type')}
            help={known ? t(help[known]) : undefined}
            value={type}
            onChange={choose}
            choices={typeGroups.flatMap(({ title, types }) =>
              types.map((typeName) => ({
                value: typeName,
                label: storageTypeName(typeName, t),
                group: t(title),
              })),
            )}
          />
          <TextField
            id="storage-name"
            label={t('column.name')}
            required
            mono
            value={name}
            onChange={setName}
            {...storageNameHelp(name, t)}
          />
        </>
      )}
      <StorageFields
        key={type}
        type={type}
        options={formOptions(type, !definition)}
        isNew={!definition}
        values={draft.values}
        onChange={(values) => set({ values })}
      />
      <ChecksField
        id="storage-content"
        title={t('storage.content')}
        choices={(facts?.content ?? []).map((contentType) => ({
          value: contentType,
          label: t(`content.${contentType}`),
        }))}
        chosen={draft.content}
        onChange={(content) => set({ content })}
      />
      <CheckField
        id="storage-enabled"
        label={t('storage.enabled')}
        help={t('storage.enabledHelp')}
        value={draft.enabled}
        onChange={(enabled) => set({ enabled })}
      />
    </FormDialog>
  );
}

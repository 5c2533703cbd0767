/** Fields for what a storage is used for: its content, its nodes, and how it keeps backups. */
import { storageOptionSchema, storageTypeInfo } from '@ryokan/api/schema/storage-types.ts';
import { useNodeNames } from '../../../api/hooks.ts';
import { ChecksField } from '../../../forms/checks-field.tsx';
import { CheckField, NumberField } from '../../../forms/fields.tsx';
import { type FieldValue, SchemaField } from '../../../forms/schema-field.tsx';
import { type PlainKey, type Translate, useT } from '../../../i18n/index.ts';
import {
  deduplicates,
  formOptions,
  retentionCounts,
  type StorageDraft,
  withRetentionCount,
} from './storage-definition.ts';
import { EncryptionField } from './storage-key.tsx';

const retentionLabels: Readonly<Record<string, PlainKey>> = {
  'keep-last': 'storageKeep.last',
  'keep-hourly': 'storageKeep.hourly',
  'keep-daily': 'storageKeep.daily',
  'keep-weekly': 'storageKeep.weekly',
  'keep-monthly': 'storageKeep.monthly',
  'keep-yearly': 'storageKeep.yearly',
};

export function retentionText(value: FieldValue, t: Translate): string {
  const counts = retentionCounts(value);
  const rules = Object.entries(retentionLabels).filter(([rule]) => Number(counts[rule]) > 0);
  return rules.map(([rule, label]) => `${t(label)}: ${counts[rule]}`).join(', ') || t('storageKeep.all');
}

export const hasContent = (type: string, { content }: StorageDraft): boolean =>
  content.length > 0 || storageTypeInfo(type)?.content.length === 0;

export const isUseComplete = (type: string, draft: StorageDraft): boolean =>
  hasContent(type, draft) && draft.values.nodes !== '' && draft.values['encryption-key'] !== '';

export function StorageUseFields(props: {
  type: string;
  draft: StorageDraft;
  /** Fingerprint of the key that the storage has now. */
  currentKey?: FieldValue;
  onChange: (draft: StorageDraft) => void;
}) {
  const t = useT();
  const { type, draft, onChange } = props;
  const { values } = draft;
  const options = formOptions(type, false);
  const set = (option: string, value: FieldValue) =>
    onChange({ ...draft, values: { ...values, [option]: value } });
  const key = values['encryption-key'];
  return (
    <>
      <ChecksField
        id="storage-content"
        title={t('storage.content')}
        choices={(storageTypeInfo(type)?.content ?? []).map((content) => ({
          value: content,
          label: t(`content.${content}`),
        }))}
        chosen={draft.content}
        onChange={(content) => onChange({ ...draft, content })}
      />
      <NodesField value={values.nodes} onChange={(nodes) => set('nodes', nodes)} />
      {draft.content.includes('backup') ? (
        <>
          <RetentionField value={values['prune-backups']} onChange={(rules) => set('prune-backups', rules)} />
          {options.includes('deduplicate') ? (
            <SchemaField
              name="storage-deduplicate"
              schema={storageOptionSchema('deduplicate')}
              words={{ label: 'storageOption.deduplicate', help: 'storageOption.deduplicateHelp' }}
              value={values.deduplicate}
              onChange={(value) => set('deduplicate', value)}
            />
          ) : null}
          {options.includes('encryption-key') && deduplicates(type, values.deduplicate) ? (
            <EncryptionField
              present={props.currentKey === undefined ? undefined : String(props.currentKey)}
              value={key === undefined ? undefined : String(key)}
              onChange={(value) => set('encryption-key', value)}
            />
          ) : null}
        </>
      ) : null}
      <CheckField
        id="storage-enabled"
        label={t('access.enabled')}
        help={t('storage.enabledHelp')}
        value={draft.enabled}
        onChange={(enabled) => onChange({ ...draft, enabled })}
      />
    </>
  );
}

/** `value` is a comma-separated list, or undefined for all nodes, including those that join later. */
function NodesField({ value, onChange }: { value: FieldValue; onChange: (value: FieldValue) => void }) {
  const t = useT();
  const known = useNodeNames();
  const chosen = String(value ?? '')
    .split(',')
    .filter(Boolean);
  if (value === undefined && known.length < 2) return null;
  return (
    <>
      <CheckField
        id="storage-nodes"
        label={t('storageOption.allNodes')}
        help={t('storageOption.nodesHelp')}
        problem={value === '' ? t('storageWizard.noNodes') : undefined}
        value={value === undefined}
        onChange={(isAll) => onChange(isAll ? undefined : known.join(','))}
      />
      {value === undefined ? null : (
        <ChecksField
          id="storage-node"
          title={t('word.nodes')}
          choices={[...new Set([...known, ...chosen])]}
          chosen={chosen}
          onChange={(nodes) => onChange([...nodes].sort().join(','))}
        />
      )}
    </>
  );
}

function RetentionField({ value, onChange }: { value: FieldValue; onChange: (value: FieldValue) => void }) {
  const t = useT();
  const counts = retentionCounts(value);
  return (
    <fieldset className="ry-form-rows">
      <legend className="ry-small-heading">{t('storageOption.retention')}</legend>
      <div className="ry-form-grid ry-storage-retention">
        {Object.entries(retentionLabels).map(([rule, label]) => (
          <NumberField
            key={rule}
            id={`storage-${rule}`}
            label={t(label)}
            whole
            min={0}
            value={counts[rule] ?? ''}
            onChange={(count) => onChange(withRetentionCount(value, rule, count))}
          />
        ))}
      </div>
      <p className="ry-subtle">
        {t(value === undefined ? 'storageOption.retentionUnset' : 'storageOption.retentionHelp')}
      </p>
    </fieldset>
  );
}

import type { ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import {
  type MetricServerType,
  metricServerCreate,
  metricServerGet,
  metricServerList,
  metricServerOptions,
  metricServerStatus,
  metricServerUpdate,
} from '@ryokan/api/methods/cluster/metric-servers.ts';
import type { TSchema } from '@ryokan/api/schema/types.ts';
import { mask } from '@ryokan/api/secrets/secrets.ts';
import { useState } from 'react';
import { requestOf } from '../../../api/request.ts';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { rulesOf } from '../../../forms/core/rules.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, NumberField, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import {
  type Draft,
  draftOf,
  fieldsOf,
  isJsonOption,
  newDrafts,
  type OptionField,
  shownOptions,
  typeNames,
} from './draft.ts';

export interface StoredServer {
  readonly id: string;
  readonly config: ResultOf<typeof metricServerGet>;
  readonly hasCredentials: boolean;
}

/** Adds a metric server, or edits `server`. */
export function ServerDialog({
  server,
  onClose,
}: {
  server?: StoredServer | undefined;
  onClose: () => void;
}) {
  const t = useT();
  const [{ id, type, showsAdvanced, removesCredentials }, bind, set] = useFields({
    id: server?.id ?? '',
    type: (server?.config.type ?? 'influxdb') as MetricServerType,
    showsAdvanced: false,
    removesCredentials: false,
  });
  const [draft, setDraft] = useState<Draft>(server ? draftOf(server.config) : newDrafts[type]);
  const { basic, advanced } = fieldsOf(type, draft);
  const input = (field: OptionField, required = false) => (
    <OptionInput
      key={field[0]}
      field={field}
      required={required}
      hasCredentials={server?.hasCredentials === true && !removesCredentials}
      value={draft[field[0]] ?? ''}
      onChange={(text) => setDraft({ ...draft, [field[0]]: text })}
    />
  );
  const credential = type === 'influxdb' ? 'token' : 'otel-headers';
  // The API does not return the credential, so a mask stands in for it. An empty field keeps it.
  const form = useEditForm(metricServerUpdate, server && { ...server.config, [credential]: mask });
  const shown = shownOptions(type, draft);
  const options = { ...shown, [credential]: shown[credential] || (removesCredentials ? '' : undefined) };
  const request = server
    ? requestOf(metricServerUpdate, { ...form.changesWith(options), id })
    : requestOf(metricServerCreate, { ...form.valuesWith(options), id, type } as ParamsOf<
        typeof metricServerCreate
      >);
  return (
    <FormDialog
      title={server ? t('metrics.editTitle', { name: id }) : t('metrics.add')}
      submit={t(server ? 'action.save' : 'access.add')}
      rules={rulesOf(metricServerCreate, 'otel-headers', 'otel-resource-attributes')}
      ready={id !== '' && Boolean(draft.server) && Boolean(draft.port)}
      onClose={onClose}
      request={request}
      refresh={[metricServerList, metricServerGet, metricServerStatus]}
    >
      {server ? null : (
        <div className="ry-form-grid">
          <TextField {...bind('id')} label={t('column.name')} required />
          <SelectField
            id="type"
            label={t('word.type')}
            value={type}
            choices={Object.entries(typeNames).map(([value, label]) => ({ value, label }))}
            onChange={(value) => {
              set({ type: value as MetricServerType });
              setDraft({ ...newDrafts[value as MetricServerType], server: draft.server ?? '' });
            }}
          />
        </div>
      )}
      <div className="ry-form-grid">
        {input(['server', 'word.server'], true)}
        {input(['port', 'word.port'], true)}
      </div>
      {basic.map((field) => input(field))}
      {server?.hasCredentials ? (
        <CheckField
          {...bind('removesCredentials', 'remove-credentials')}
          label={t('metrics.removeCredential')}
        />
      ) : null}
      <CheckField
        id="enabled"
        label={t('access.enabled')}
        help={t('metrics.enabledHelp')}
        value={draft.disable !== '1'}
        onChange={(isOn) => setDraft({ ...draft, disable: isOn ? '' : '1' })}
      />
      <CheckField {...bind('showsAdvanced', 'advanced')} label={t('metrics.advanced')} />
      {showsAdvanced ? advanced.map((field) => input(field)) : null}
    </FormDialog>
  );
}

/** Selects the control from the schema of the option. */
function OptionInput(props: {
  field: OptionField;
  required: boolean;
  hasCredentials: boolean;
  value: string;
  onChange: (text: string) => void;
}) {
  const t = useT();
  const { field, required, hasCredentials, value, onChange } = props;
  const [id, label, placeholder = ''] = field;
  const schema: TSchema = metricServerOptions.properties[id];
  const common = { id, name: id, label: t(label), required, value, onChange };
  if (schema.type === 'boolean')
    return <CheckField {...common} value={value !== '0'} onChange={(isOn) => onChange(isOn ? '' : '0')} />;
  if (schema.type === 'integer')
    return <NumberField {...common} placeholder={placeholder} min={schema.minimum} max={schema.maximum} />;
  if (schema.enum) {
    const choices = (schema.enum as string[]).map((choice) => ({ value: choice, label: choice }));
    return <SelectField {...common} value={value || (schema.default ?? schema.enum[0])} choices={choices} />;
  }
  return (
    <TextField
      {...common}
      mono
      placeholder={placeholder}
      type={schema.secret && !isJsonOption(id) ? 'password' : 'text'}
      {...(schema.secret && hasCredentials ? { help: t('metrics.keepCredential') } : {})}
    />
  );
}

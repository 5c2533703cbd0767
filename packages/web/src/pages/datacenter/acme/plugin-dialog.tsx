import type { ResultOf } from '@ryokan/api/method.ts';
import {
  acmeChallengeSchema,
  acmePluginCreate,
  type acmePluginGet,
  acmePluginList,
  acmePluginUpdate,
} from '@ryokan/api/methods/cluster/acme.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { rulesOf } from '../../../forms/core/rules.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { AreaField, CheckField, NumberField, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { toBase64 } from '../../../util/base64.ts';

export type PluginRow = ResultOf<typeof acmePluginGet>;

export function PluginDialog({ row, onClose }: { row: PluginRow | undefined; onClose: () => void }) {
  const t = useT();
  const providers = useCall(acmeChallengeSchema, {}).data?.filter(({ type }) => type === 'dns');
  const [{ id, data }, bind] = useFields({ id: row?.plugin ?? '', data: '' });
  const form = useEditForm(acmePluginUpdate, row, { 'validation-delay': 30 });
  const provider = form.text('api').value;
  const selected = providers?.find((candidate) => candidate.id === provider);
  const fields = Object.entries(selected?.schema.fields ?? {});
  const storedKeys = row?.['data-keys'] ?? [];
  const values = {
    ...form.changes,
    id: id.trim(),
    ...(data.trim() === '' ? {} : { data: toBase64(data) }),
  };
  return (
    <FormDialog
      title={row ? t('certs.editOf', { name: row.plugin }) : t('certs.addPlugin')}
      submit={t(row ? 'action.save' : 'certs.addPlugin')}
      rules={rulesOf(acmePluginCreate, 'data')}
      ready={id.trim() !== '' && provider !== '' && /^\d+$/.test(form.text('validation-delay').value)}
      onClose={onClose}
      request={
        row ? requestOf(acmePluginUpdate, values) : requestOf(acmePluginCreate, { ...values, type: 'dns' })
      }
      refresh={[acmePluginList]}
    >
      {row ? null : <TextField {...bind('id', 'plugin-id')} label={t('column.name')} required mono />}
      <SelectField
        id="plugin-provider"
        label={t('certs.provider')}
        required
        problem={providers?.length === 0 ? t('certs.noProviders') : undefined}
        {...form.text('api')}
        choices={[
          ...(selected ? [] : [{ value: provider, label: provider || t('certs.chooseProvider') }]),
          ...(providers ?? []).map(({ id: value, name }) => ({ value, label: `${name} (${value})` })),
        ]}
      />
      <AreaField
        {...bind('data', 'plugin-data')}
        label={t('certs.credentials')}
        help={
          <>
            {storedKeys.length > 0
              ? t('certs.credentialsKeep', { keys: storedKeys.join(', ') })
              : t('certs.credentialsHelp')}
            {fields.map(([name, { description }]) => (
              <div key={name}>
                <span className="ry-id">{name}</span>: {description}
              </div>
            ))}
          </>
        }
        placeholder={fields.map(([name]) => `${name}=`).join('\n')}
        mono
        rows={4}
      />
      <NumberField
        id="plugin-delay"
        required
        label={t('certs.delay')}
        help={t('certs.delayHelp')}
        min={0}
        max={172_800}
        {...form.text('validation-delay')}
      />
      <CheckField id="plugin-enabled" label={t('access.enabled')} {...form.invertedFlag('disable')} />
    </FormDialog>
  );
}

import { Button } from '@patternfly/react-core';
import type { ResultOf } from '@ryokan/api/method.ts';
import { registryList, registryRemove, registrySet } from '@ryokan/api/methods/storage/registries.ts';
import { useState } from 'react';
import { useCan } from '../../api/privileges.ts';
import { useCall } from '../../api/query.ts';
import { requestOf } from '../../api/request.ts';
import { ConfirmDialog } from '../../components/confirm-dialog.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { DataTable } from '../../components/tables/data-table.tsx';
import { useEditForm } from '../../forms/core/edit-form.ts';
import { rulesOf } from '../../forms/core/rules.ts';
import { AreaField, CheckField, TextField } from '../../forms/fields.tsx';
import { FormDialog } from '../../forms/form-dialog.tsx';
import { useT } from '../../i18n/index.ts';

type Registry = ResultOf<typeof registryList>[number];

/** Lists the stored logins and TLS settings of OCI registries, and leads to their forms. */
export function RegistriesDialog({ onClose }: { onClose: () => void }) {
  const t = useT();
  const mayChange = useCan()('/', 'Sys.Modify');
  const list = useCall(registryList, {});
  const [open, setOpen] = useState<{ entry?: Registry; removes?: boolean }>();
  const back = () => setOpen(undefined);
  if (open?.entry && open.removes)
    return (
      <ConfirmDialog
        title={t('registries.removeTitle', { name: open.entry.registry })}
        confirm={t('action.remove')}
        request={requestOf(registryRemove, { registry: open.entry.registry })}
        refresh={[registryList]}
        onClose={back}
      >
        <p>{t('registries.removeHelp')}</p>
      </ConfirmDialog>
    );
  if (open) return <RegistryForm entry={open.entry} onClose={back} />;
  const loginOf = ({ username = '', shared }: Registry) =>
    username && shared ? t('registries.sharedLogin', { username }) : username;
  const entries = (entry: Registry) => [
    { key: 'edit', label: t('action.edit'), onClick: () => setOpen({ entry }) },
    {
      key: 'remove',
      label: t('action.remove'),
      danger: true,
      onClick: () => setOpen({ entry, removes: true }),
    },
  ];
  return (
    <Dialog size="medium" title={t('registries.title')} onClose={onClose}>
      <Loaded answer={list}>
        {(rows) => (
          <DataTable<Registry>
            wraps
            label={t('registries.title')}
            rows={rows}
            rowKey={({ registry }) => registry}
            columns={[
              { key: 'registry', title: t('registries.host'), render: ({ registry }) => registry },
              { key: 'username', title: t('registries.username'), render: loginOf },
            ]}
            {...(mayChange ? { menu: { nameOf: ({ registry }: Registry) => registry, entries } } : {})}
            actions={mayChange ? <Button onClick={() => setOpen({})}>{t('registries.add')}</Button> : null}
            empty={<p className="ry-subtle">{t('registries.empty')}</p>}
          />
        )}
      </Loaded>
    </Dialog>
  );
}

function RegistryForm({ entry, onClose }: { entry: Registry | undefined; onClose: () => void }) {
  const t = useT();
  const form = useEditForm(registrySet, entry);
  const [registry, username] = [form.text('registry').value, form.text('username').value];
  const needsPassword = username !== '' && username !== entry?.username;
  return (
    <FormDialog
      title={entry?.registry ?? t('registries.add')}
      rules={rulesOf(registrySet)}
      ready={registry !== '' && (!needsPassword || form.text('password').value !== '')}
      request={requestOf(registrySet, { ...form.changes, registry })}
      refresh={[registryList]}
      onClose={onClose}
    >
      {entry ? null : (
        <TextField
          id="registry"
          label={t('registries.host')}
          help={t('registries.hostHelp')}
          required
          trim
          suggestions={['docker.io', 'ghcr.io', 'quay.io']}
          {...form.text('registry')}
        />
      )}
      <TextField id="username" label={t('registries.username')} trim {...form.text('username')} />
      <TextField
        id="password"
        type="password"
        label={t('registries.password')}
        help={username && !needsPassword ? t('registries.passwordKept') : undefined}
        required={needsPassword}
        {...form.text('password')}
      />
      <CheckField
        id="shared"
        label={t('registries.shared')}
        help={t('registries.sharedHelp')}
        {...form.flag('shared')}
      />
      <AreaField id="ca" label={t('registries.ca')} mono {...form.text('ca')} />
      <CheckField
        id="insecure"
        label={t('registries.insecure')}
        help={t('registries.insecureHelp')}
        {...form.flag('insecure')}
      />
    </FormDialog>
  );
}

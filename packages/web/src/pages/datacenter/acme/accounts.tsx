import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import {
  acmeAccountDeactivate,
  acmeAccountGet,
  acmeAccountList,
  acmeAccountUpdate,
} from '@ryokan/api/methods/cluster/acme.ts';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Facts } from '../../../components/facts.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { RootButton, useIsRoot } from '../../../components/root-button.tsx';
import { DataTable } from '../../../components/tables/data-table.tsx';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { RegisterDialog } from './register-dialog.tsx';

type Open = { readonly mode: 'add' } | { readonly mode: 'edit' | 'remove'; readonly name: string };

export function AcmeAccounts() {
  const t = useT();
  const isRoot = useIsRoot();
  const answer = useCall(acmeAccountList, {});
  const [open, setOpen] = useState<Open>();
  const close = () => setOpen(undefined);
  const menu = {
    nameOf: ({ name }: { name: string }) => name,
    entries: ({ name }: { name: string }) => [
      { key: 'edit', label: t('action.edit'), onClick: () => setOpen({ mode: 'edit', name }) },
      {
        key: 'remove',
        label: t('certs.deactivate'),
        danger: true,
        onClick: () => setOpen({ mode: 'remove', name }),
      },
    ],
  };
  return (
    <>
      <Loaded answer={answer}>
        {(rows) => (
          <DataTable<{ name: string }>
            label={t('certs.accounts')}
            rows={rows}
            rowKey={({ name }) => name}
            columns={[
              {
                key: 'name',
                title: t('column.name'),
                render: ({ name }) => <span className="ry-id">{name}</span>,
              },
            ]}
            {...(isRoot ? { menu } : {})}
            empty={<Empty title={t('certs.noAccounts')}>{t('certs.noAccountsBody')}</Empty>}
            actions={
              isRoot || answer.data?.length === 0 ? (
                <RootButton size="sm" icon={<PlusIcon />} onClick={() => setOpen({ mode: 'add' })}>
                  {t('certs.register')}
                </RootButton>
              ) : null
            }
          />
        )}
      </Loaded>
      {open?.mode === 'add' ? <RegisterDialog isFirst={answer.data?.length === 0} onClose={close} /> : null}
      {open?.mode === 'edit' ? <EditDialog name={open.name} onClose={close} /> : null}
      {open?.mode === 'remove' ? <DeactivateDialog name={open.name} onClose={close} /> : null}
    </>
  );
}

function EditDialog({ name, onClose }: { name: string; onClose: () => void }) {
  const t = useT();
  const answer = useCall(acmeAccountGet, { name });
  const [edited, setContact] = useState<string>();
  const stored = answer.data?.account?.contact;
  const contact = edited ?? (Array.isArray(stored) ? stored.join(', ').replaceAll('mailto:', '') : '');
  return (
    <FormDialog
      title={t('certs.editOf', { name })}
      ready={contact.trim() !== ''}
      onClose={onClose}
      request={requestOf(acmeAccountUpdate, { name, contact: contact.trim() })}
      awaitsTask
      refresh={[acmeAccountGet]}
    >
      <Loaded answer={answer}>
        {({ directory, location }) => (
          <Facts
            rows={[
              [t('certs.directory'), directory],
              [t('certs.accountUrl'), location],
            ]}
          />
        )}
      </Loaded>
      <TextField
        id="acme-contact"
        label={t('certs.contact')}
        required
        value={contact}
        onChange={setContact}
      />
    </FormDialog>
  );
}

function DeactivateDialog({ name, onClose }: { name: string; onClose: () => void }) {
  const t = useT();
  const [{ force }, bind] = useFields({ force: false });
  return (
    <ConfirmDialog
      title={t('certs.deactivateTitle', { name })}
      confirm={t('certs.deactivate')}
      onClose={onClose}
      request={requestOf(acmeAccountDeactivate, { name, force })}
      awaitsTask
      refresh={[acmeAccountList]}
    >
      <p>{t('certs.deactivateBody')}</p>
      <CheckField {...bind('force', 'acme-force')} label={t('certs.deactivateForce')} />
    </ConfirmDialog>
  );
}

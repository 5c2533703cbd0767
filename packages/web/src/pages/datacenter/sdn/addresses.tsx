/** The addresses that an IPAM has allocated, and the dialogs that reserve, change and release one. */

import { Button } from '@patternfly/react-core';
import type { ResultOf } from '@ryokan/api/method.ts';
import { sdnIpamStatus, sdnIpCreate, sdnIpDelete, sdnIpUpdate } from '@ryokan/api/methods/sdn/addresses.ts';
import { sdnZones } from '@ryokan/api/methods/sdn/networks.ts';
import { type ReactNode, useState } from 'react';
import { guestNameOf } from '../../../api/guest-names.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Panel } from '../../../components/facts.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { DataTable } from '../../../components/tables/data-table.tsx';
import { editAndRemoveEntries } from '../../../components/tables/row-entries.ts';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { rulesOf } from '../../../forms/core/rules.ts';
import { TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { polled, refreshSdn } from './refresh.ts';

type Address = ResultOf<typeof sdnIpamStatus>[number];

export function Addresses({ zone, vnet, mayChange }: { zone: string; vnet: string; mayChange: boolean }) {
  const t = useT();
  const ipam = useCall(sdnZones.list, {}).data?.find((row) => row.zone === zone)?.ipam ?? 'pve';
  const answer = useCall(sdnIpamStatus, { ipam }, polled);
  const [dialog, setDialog] = useState<ReactNode>();
  const close = () => setDialog(undefined);
  const edit = (saved?: Address) =>
    setDialog(<AddressDialog zone={zone} vnet={vnet} saved={saved} onClose={close} />);
  const release = ({ ip, mac }: Address) =>
    setDialog(
      <ConfirmDialog
        title={t('access.removeTitle', { name: ip })}
        confirm={t('action.remove')}
        onClose={close}
        request={requestOf(sdnIpDelete, { zone, vnet, ip, mac: mac || undefined })}
        refresh={refreshSdn}
      >
        <p>{t('sdn.releaseBody')}</p>
      </ConfirmDialog>,
    );
  const userOf = ({ vmid, gateway }: Address) =>
    vmid ? guestNameOf(vmid) : t(gateway ? 'word.gateway' : 'sdn.reserved');
  // An address is changed through its MAC address.
  const entries = (row: Address) =>
    editAndRemoveEntries(t, (mode) => (mode === 'edit' ? edit(row) : release(row))).filter(
      ({ key }) => mayChange && !row.gateway && (key === 'remove' || row.mac),
    );
  const add = (
    <Button size="sm" variant="secondary" isDisabled={!mayChange} onClick={() => edit()}>
      {t('sdn.reserve')}
    </Button>
  );
  return (
    <Panel title={t('sdn.addresses')} actions={add}>
      <Loaded answer={answer}>
        {(rows) => (
          <DataTable<Address>
            inline
            label={t('sdn.addresses')}
            rows={rows.filter((row) => row.vnet === vnet)}
            rowKey={({ ip }) => ip}
            filterBy={(row) => [row.ip, row.mac, userOf(row)]}
            initialSort={{ key: 'ip' }}
            columns={[
              { key: 'ip', title: t('column.ip'), sort: ({ ip }) => ip, render: ({ ip }) => ip },
              { key: 'user', title: t('sdn.usedBy'), sort: userOf, render: userOf },
              { key: 'mac', title: t('column.mac'), wide: true, render: ({ mac }) => mac },
            ]}
            menu={{ nameOf: ({ ip }) => ip, entries }}
            empty={<p className="ry-subtle">{t('sdn.aboutAddresses')}</p>}
          />
        )}
      </Loaded>
      {dialog}
    </Panel>
  );
}

function AddressDialog(props: {
  zone: string;
  vnet: string;
  saved: Address | undefined;
  onClose: () => void;
}) {
  const t = useT();
  const { zone, vnet, saved } = props;
  const form = useEditForm(sdnIpCreate, undefined, { ip: saved?.ip, mac: saved?.mac });
  const params = { ip: '', ...form.values, zone, vnet };
  return (
    <FormDialog
      title={saved ? t('sdn.edit', { name: saved.ip }) : t('sdn.reserve')}
      rules={rulesOf(sdnIpCreate)}
      ready={params.ip !== ''}
      onClose={props.onClose}
      request={saved ? requestOf(sdnIpUpdate, params) : requestOf(sdnIpCreate, params)}
      refresh={refreshSdn}
    >
      <TextField id="ip" {...form.text('ip')} label={t('column.ip')} required mono />
      <TextField id="mac" {...form.text('mac')} label={t('column.mac')} disabled={saved !== undefined} mono />
    </FormDialog>
  );
}

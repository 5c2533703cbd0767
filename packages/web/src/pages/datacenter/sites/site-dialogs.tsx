/** The dialogs in the menu of a site. */
import {
  type SiteRow,
  siteGuests,
  siteList,
  siteRelease,
  siteRemove,
  siteStopWaiting,
  siteUpdate,
} from '@ryokan/api/methods/sites/sites.ts';
import { storageList } from '@ryokan/api/methods/storage/storage.ts';
import { useState } from 'react';
import { requestOf } from '../../../api/request.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { ChecksField } from '../../../forms/checks-field.tsx';
import { rulesOf } from '../../../forms/core/rules.ts';
import { SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { useGrant } from './grant-fields.tsx';

interface Props {
  readonly row: SiteRow;
  readonly onClose: () => void;
}

function EditDialog({ row: { site, access, ...row }, onClose }: Props) {
  const t = useT();
  const [address, setAddress] = useState(row.address);
  const grant = useGrant(access);
  return (
    <FormDialog
      title={t('sites.editTitle', { site })}
      ready={address !== '' && grant.isReady}
      rules={rulesOf(siteUpdate)}
      request={requestOf(siteUpdate, { site, address, ...(access && grant.params) })}
      refresh={[siteList]}
      onClose={onClose}
    >
      {address === undefined ? null : (
        <TextField
          id="address"
          required
          trim
          label={t('sites.address')}
          help={t('sites.addressHelp')}
          value={address}
          onChange={setAddress}
        />
      )}
      {access ? grant.fields : null}
    </FormDialog>
  );
}

function ReleaseDialog({ row: { site, access }, onClose }: Props) {
  const t = useT();
  const [followed] = useState(access?.followed.map(String) ?? []);
  const [vmids, setVmids] = useState<readonly string[]>(followed);
  const storages = access?.storage ?? [];
  const [storage, setStorage] = useState(storages.length === 1 ? (storages[0] ?? '') : '');
  return (
    <FormDialog
      danger
      awaitsTask
      title={t('sites.releaseTitle', { site })}
      submit={t('sites.action.release')}
      ready={vmids.length > 0 && storage !== ''}
      request={requestOf(siteRelease, { site, storage, vmid: vmids.join(',') })}
      refresh={[siteList]}
      onClose={onClose}
    >
      <p>{t('sites.releaseBody')}</p>
      <ChecksField id="vmid" title={t('tab.guests')} choices={followed} chosen={vmids} onChange={setVmids} />
      <SelectField
        id="storage"
        required
        label={t('column.storage')}
        choices={storages}
        value={storage}
        onChange={setStorage}
      />
    </FormDialog>
  );
}

function StopWaitingDialog({ row: { site }, onClose }: Props) {
  const t = useT();
  return (
    <ConfirmDialog
      title={t('sites.stopWaitingTitle', { site })}
      confirm={t('sites.action.stopWaiting')}
      request={requestOf(siteStopWaiting, { site })}
      refresh={[siteList]}
      onClose={onClose}
    >
      <p>{t('sites.stopWaitingBody')}</p>
    </ConfirmDialog>
  );
}

function RemoveDialog({ row: { site, access }, onClose }: Props) {
  const t = useT();
  return (
    <ConfirmDialog
      title={t('sites.removeTitle', { site })}
      confirm={t('action.remove')}
      request={requestOf(siteRemove, { site })}
      refresh={[siteList, siteGuests, storageList]}
      onClose={onClose}
    >
      <p>{t('sites.removeBody')}</p>
      {access?.followed.length ? <p>{t('sites.removeFollowed')}</p> : null}
    </ConfirmDialog>
  );
}

export const siteDialogs = {
  edit: EditDialog,
  release: ReleaseDialog,
  stopWaiting: StopWaitingDialog,
  remove: RemoveDialog,
};
export type SiteAction = keyof typeof siteDialogs;

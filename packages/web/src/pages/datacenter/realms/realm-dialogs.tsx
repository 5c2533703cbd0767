import type { ParamsOf } from '@ryokan/api/method.ts';
import {
  accessRealm,
  accessRealmCreate,
  accessRealmPreview,
  accessRealmSync,
  accessRealms,
  accessRealmUpdate,
} from '@ryokan/api/methods/access/access-realms.ts';
import { useState } from 'react';
import { invalidate, useCall } from '../../../api/query.ts';
import { requestOf, sendRequests } from '../../../api/request.ts';
import { run } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { rulesOf } from '../../../forms/core/rules.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog, stayOpen } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import {
  type AddableType,
  addableTypes,
  createParams,
  draftOf,
  isComplete,
  isDirectory,
  newDraft,
  previewParams,
  type RealmDraft,
  typeNames,
} from './realm-draft.ts';
import { RealmFields } from './realm-fields.tsx';
import { type Preview, SyncPreview } from './sync-preview.tsx';

/**
 * Dialog for adding a realm. LDAP and AD realms take two steps: the settings, then a preview of the users and
 * groups found. OpenID realms take one step.
 */
export function AddRealmDialog({ onClose }: { onClose: () => void }) {
  const t = useT();
  const [preview, setPreview] = useState<Preview>();
  const [{ draft, syncNow }, bind] = useFields({ draft: newDraft('ldap'), syncNow: true });
  const test = async () => {
    setPreview(await api.call(accessRealmPreview, previewParams(draft)));
    return stayOpen;
  };
  const { realm } = draft;
  const create = requestOf(accessRealmCreate, createParams(draft));
  const sync = preview && syncNow && requestOf(accessRealmSync, { realm });
  const add = async () => {
    await sendRequests(create);
    await invalidate(accessRealms);
    // The realm already exists at this point, so a failure to start the sync must not make the user submit
    // the form again.
    if (sync) void run(t('realms.syncFailed', { realm }), () => sendRequests(sync));
  };
  const back = async () => {
    setPreview(undefined);
    return stayOpen;
  };
  const ready = isComplete(draft);
  const needsTest = isDirectory(draft.type) && !preview;
  return (
    <FormDialog
      wide={preview !== undefined}
      title={t('realms.add')}
      submit={needsTest ? t('realms.test') : t('access.add')}
      rules={rulesOf(accessRealmCreate)}
      ready={ready}
      onClose={onClose}
      request={[create, sync]}
      onSubmit={needsTest ? test : add}
      others={[
        ...(needsTest ? [{ text: t('realms.addUntested'), disabled: !ready, run: add }] : []),
        ...(preview ? [{ text: t('realms.back'), run: back }] : []),
      ]}
    >
      {preview ? (
        <>
          <SyncPreview preview={preview} />
          <CheckField {...bind('syncNow', 'realm-sync-now')} label={t('realms.syncNow')} />
        </>
      ) : (
        <Settings draft={draft} onChange={bind('draft').onChange} />
      )}
    </FormDialog>
  );
}

function Settings({ draft, onChange }: { draft: RealmDraft; onChange: (draft: RealmDraft) => void }) {
  const t = useT();
  const change = (type: string) => {
    const fresh = newDraft(addableTypes.find((candidate) => candidate === type) ?? ('ldap' as AddableType));
    onChange({ ...fresh, realm: draft.realm, values: { ...draft.values, ...fresh.values } });
  };
  return (
    <>
      <SelectField
        id="realm-type"
        label={t('word.type')}
        value={draft.type}
        onChange={change}
        choices={addableTypes.map((type) => ({ value: type, label: typeNames[type] }))}
      />
      <TextField
        id="realm-name"
        name="realm"
        label={t('login.realm')}
        help={t('realms.nameHelp')}
        required
        value={draft.realm}
        onChange={(realm) => onChange({ ...draft, realm: realm.trim() })}
      />
      <RealmFields draft={draft} onChange={onChange} existing={false} />
    </>
  );
}

/** Dialog for editing a realm. For LDAP and AD realms, the connection can be tested on save. */
export function EditRealmDialog({ realm, onClose }: { realm: string; onClose: () => void }) {
  // Bypass the cache, because the update needs the current digest.
  const { data } = useCall(accessRealm, { realm }, { staleTime: 0 });
  return data ? <EditForm before={draftOf(realm, data)} digest={data.digest} onClose={onClose} /> : null;
}

function EditForm(props: { before: RealmDraft; digest: string; onClose: () => void }) {
  const t = useT();
  const { before, digest } = props;
  const form = useEditForm(accessRealmUpdate, { ...before.values, digest });
  const [{ draft, check }, bind] = useFields({ draft: before, check: true });
  const canTestConnection = isDirectory(before.type);
  return (
    <FormDialog
      wide
      title={t('realms.edit', { realm: before.realm })}
      rules={rulesOf(accessRealmUpdate)}
      ready={isComplete(draft)}
      onClose={props.onClose}
      request={requestOf(accessRealmUpdate, {
        ...form.changesWith(draft.values as Partial<ParamsOf<typeof accessRealmUpdate>>),
        realm: before.realm,
        'check-connection': canTestConnection ? check : undefined,
      })}
      refresh={[accessRealms, accessRealm]}
    >
      <RealmFields draft={draft} onChange={bind('draft').onChange} existing />
      {canTestConnection ? <CheckField {...bind('check', 'realm-check')} label={t('realms.check')} /> : null}
    </FormDialog>
  );
}

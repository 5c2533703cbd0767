import type { ResultOf } from '@ryokan/api/method.ts';
import {
  acmeAccountList,
  acmeAccountRegister,
  acmeDirectories,
  acmeMeta,
} from '@ryokan/api/methods/cluster/acme.ts';
import { defaultAcmeAccount } from '@ryokan/api/methods/node/acme-options.ts';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { api } from '../../../api/session.ts';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { rulesOf } from '../../../forms/core/rules.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog, stayOpen } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';

const otherDirectory = 'other';

/** Registers an account in two steps. The certificate authority is contacted only after the user has chosen it. */
export function RegisterDialog({ isFirst, onClose }: { isFirst: boolean; onClose: () => void }) {
  const t = useT();
  const known = useCall(acmeDirectories, {}).data ?? [];
  const form = useEditForm(acmeAccountRegister, undefined, { name: isFirst ? defaultAcmeAccount : '' });
  const { name = '', contact = '', 'eab-kid': kid = '', 'eab-hmac-key': hmacKey = '' } = form.values;
  const [chosen, setChosen] = useState<string>();
  const [loaded, setLoaded] = useState<{ directory: string; meta: ResultOf<typeof acmeMeta> }>();
  const [{ accepted }, bind, set] = useFields({ accepted: false });
  const choice = chosen ?? known[0]?.url ?? otherDirectory;
  const directory = choice === otherDirectory ? (form.values.directory ?? '') : choice;
  const meta = loaded?.directory === directory ? loaded.meta : undefined;
  const terms = meta?.termsOfService;
  const needsBinding = meta?.externalAccountRequired === 1;
  const required = [name, contact, directory, ...(needsBinding ? [kid, hmacKey] : [])];
  const loadTerms = async () => {
    setLoaded({ directory, meta: await api.call(acmeMeta, { directory }) });
    set({ accepted: false });
    return stayOpen;
  };
  const request = requestOf(acmeAccountRegister, {
    name,
    contact,
    directory,
    ...(terms === undefined ? {} : { tos_url: terms }),
    ...(needsBinding ? { 'eab-kid': kid, 'eab-hmac-key': hmacKey.trim() } : {}),
  });
  return (
    <FormDialog
      title={t('certs.register')}
      submit={t(meta ? 'certs.register' : 'certs.continue')}
      rules={rulesOf(acmeAccountRegister)}
      ready={required.every((value) => value.trim() !== '') && (terms === undefined || accepted)}
      onClose={onClose}
      request={meta && request}
      awaitsTask
      refresh={[acmeAccountList]}
      onSubmit={meta ? undefined : loadTerms}
    >
      <TextField id="acme-name" label={t('column.name')} required mono {...form.text('name')} />
      <TextField id="acme-contact" label={t('certs.contact')} required {...form.text('contact')} />
      <SelectField
        id="acme-directory"
        label={t('certs.authority')}
        value={choice}
        onChange={setChosen}
        choices={[
          ...known.map(({ name: label, url }) => ({ value: url, label })),
          { value: otherDirectory, label: t('certs.otherAuthority') },
        ]}
      />
      {choice === otherDirectory ? (
        <TextField id="acme-url" label={t('certs.directory')} required mono {...form.text('directory')} />
      ) : null}
      {needsBinding ? (
        <>
          <TextField id="acme-kid" label={t('certs.eabKid')} required mono {...form.text('eab-kid')} />
          <TextField
            id="acme-hmac-key"
            label={t('certs.eabKey')}
            type="password"
            required
            {...form.text('eab-hmac-key')}
          />
        </>
      ) : null}
      {terms === undefined ? null : (
        <div>
          <CheckField {...bind('accepted', 'acme-terms')} label={t('certs.acceptTerms')} />
          {/^https?:\/\//.test(terms) ? (
            <a href={terms} target="_blank" rel="noreferrer">
              {t('certs.readTerms')}
            </a>
          ) : (
            terms
          )}
        </div>
      )}
    </FormDialog>
  );
}

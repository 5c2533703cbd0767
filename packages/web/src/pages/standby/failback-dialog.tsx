import { standbyFailback } from '@ryokan/api/methods/backup/standby.ts';
import { requestOf } from '../../api/request.ts';
import { rulesOf } from '../../forms/core/rules.ts';
import { useFields } from '../../forms/core/use-fields.ts';
import { AreaField, CheckField, TextField } from '../../forms/fields.tsx';
import { FormDialog } from '../../forms/form-dialog.tsx';
import { useT } from '../../i18n/index.ts';

/** Brings the guests that have failed over back to this site. Those that it no longer has go to the node that responds. */
export function FailbackDialog({ onClose }: { readonly onClose: () => void }) {
  const t = useT();
  const [fields, bind] = useFields({ site: '', 'pairing-code': '', start: true });
  const { site, start } = fields;
  const code = fields['pairing-code'].replace(/\s/g, '');
  return (
    <FormDialog
      danger
      title={t('standby.failbackTitle')}
      submit={t('standby.failback')}
      ready={site !== ''}
      rules={rulesOf(standbyFailback)}
      request={requestOf(standbyFailback, {
        node: 'localhost',
        site,
        'pairing-code': code || undefined,
        start,
      })}
      onClose={onClose}
    >
      <p>{t('standby.failbackBody')}</p>
      <TextField {...bind('site')} required trim label={t('standby.failbackSite')} />
      <AreaField
        {...bind('pairing-code')}
        mono
        label={t('standby.failbackCode')}
        help={t('standby.failbackCodeHelp')}
      />
      <CheckField {...bind('start')} label={t('standby.start')} />
    </FormDialog>
  );
}

import { Button } from '@patternfly/react-core';
import { certificateUpload, nodeCertificates } from '@ryokan/api/methods/node/certificates.ts';
import { useRef } from 'react';
import { requestOf } from '../../../api/request.ts';
import { fileText } from '../../../forms/core/file-text.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { AreaField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';

export function UploadCertificateDialog(props: { node: string; replaces: boolean; onClose: () => void }) {
  const t = useT();
  const { node, replaces } = props;
  const [{ certificates, key }, bind] = useFields({ certificates: '', key: '' });
  return (
    <FormDialog
      wide
      title={t('certs.upload')}
      submit={t(replaces ? 'certs.replace' : 'certs.install')}
      ready={certificates.trim() !== ''}
      onClose={props.onClose}
      request={requestOf(certificateUpload, {
        node,
        certificates,
        force: replaces,
        ...(key.trim() ? { key } : {}),
      })}
      refresh={[nodeCertificates]}
    >
      <PemField
        {...bind('certificates', 'certificate-chain')}
        label={t('certs.chain')}
        help={t('certs.chainHelp')}
      />
      <PemField
        {...bind('key', 'certificate-key')}
        label={t('certs.key')}
        help={t(replaces ? 'certs.keyHelpKeep' : 'certs.keyHelp')}
      />
      <p>{t('certs.reloadHint')}</p>
    </FormDialog>
  );
}

/** One byte more than the API accepts, so that it rejects a file that was selected by mistake. */
const maxFileBytes = 65_537;

function PemField(props: {
  id: string;
  label: string;
  help: string;
  value: string;
  onChange: (text: string) => void;
}) {
  const t = useT();
  const picker = useRef<HTMLInputElement>(null);
  return (
    <div>
      <AreaField {...props} mono rows={5} />
      <Button variant="link" isInline size="sm" onClick={() => picker.current?.click()}>
        {t('certs.fromFile')}
      </Button>
      <input
        ref={picker}
        type="file"
        hidden
        onChange={(event) => {
          const file = event.target.files?.[0];
          if (file) void fileText(file.slice(0, maxFileBytes)).then(props.onChange);
          // Reset the input so that the same file can be selected again.
          event.target.value = '';
        }}
      />
    </div>
  );
}

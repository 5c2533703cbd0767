import type { ResultOf } from '@ryokan/api/method.ts';
import { queryUrlMetadata, storageDownload } from '@ryokan/api/methods/storage/uploads.ts';
import { useState } from 'react';
import { requestOf } from '../../api/request.ts';
import { api } from '../../api/session.ts';
import { LookupButton } from '../../forms/core/lookup-button.tsx';
import { useFields } from '../../forms/core/use-fields.ts';
import { CheckField, TextField } from '../../forms/fields.tsx';
import { compressionToUndo, fileNameHelp, isFileName, storedFileName } from '../../forms/file-name.ts';
import { FormDialog } from '../../forms/form-dialog.tsx';
import { useChecksum } from '../../forms/upload/checksum-fields.tsx';
import { useT } from '../../i18n/index.ts';
import { useFormat } from '../../util/use-format.ts';

/**
 * Dialog for downloading a file from a URL to a storage. The node first queries the file's name and size,
 * then downloads it in a task.
 */
export default function DownloadDialog(props: {
  node: string;
  storage: string;
  content: 'iso' | 'vztmpl' | 'import';
  onClose: () => void;
}) {
  const t = useT();
  const format = useFormat();
  const { node, storage, content } = props;
  const [{ url, filename, verify }, bind, set] = useFields({ url: '', filename: '', verify: true });
  const { algorithm, checksum, checksumFields } = useChecksum('download');
  const [found, setFound] = useState<ResultOf<typeof queryUrlMetadata>>();

  const queryMetadata = async () => {
    const answer = await api.call(queryUrlMetadata, { node, url, 'verify-certificates': verify });
    setFound(answer);
    if (answer.filename) set({ filename: storedFileName(content, answer.filename) });
  };
  const compression = compressionToUndo(found?.filename ?? url, filename);
  const validUrl = /^https?:\/\/\S+$/.test(url);
  const facts = found && [
    found.size === undefined ? t('download.sizeUnknown') : format.bytes(found.size),
    found.mimetype,
  ];
  return (
    <FormDialog
      title={t('download.title')}
      submit={t('word.download')}
      failed={t('download.failed')}
      ready={validUrl && isFileName(content, filename) && (algorithm === '' || checksum !== '')}
      onClose={props.onClose}
      request={requestOf(storageDownload, {
        node,
        storage,
        content,
        url,
        filename,
        'verify-certificates': verify,
        compression: compression || undefined,
        ...(algorithm ? { checksum: checksum.trim().toLowerCase(), 'checksum-algorithm': algorithm } : {}),
      })}
    >
      <TextField
        id="url"
        check={() => (validUrl ? undefined : t('form.notUrl'))}
        label="URL"
        mono
        required
        placeholder="https://"
        value={url}
        onChange={(value) => {
          set({ url: value.trim() });
          setFound(undefined);
        }}
      />
      <LookupButton
        text={t('download.query')}
        failed={t('download.queryFailed')}
        disabled={!validUrl}
        result={facts?.filter(Boolean).join(' · ')}
        run={queryMetadata}
      />
      <TextField
        {...bind('filename', 'download-name')}
        name="filename"
        label={t('upload.name')}
        mono
        required
        {...fileNameHelp(content, filename, t)}
      />
      {checksumFields}
      <CheckField {...bind('verify')} label={t('word.verifyCertificate')} />
    </FormDialog>
  );
}

import { Button } from '@patternfly/react-core';
import {
  checksumAlgorithms,
  queryUrlMetadata,
  storageDownload,
} from '@ryokan/api/methods/storage/storage.ts';
import { useState } from 'react';
import { requestOf } from '../../api/request.ts';
import { api } from '../../api/session.ts';
import { ErrorNotice } from '../../components/feedback/error-notice.tsx';
import { useShownState } from '../../forms/core/shown-state.ts';
import { CheckField, SelectField, TextField } from '../../forms/fields.tsx';
import { checksumProblem } from '../../forms/file-checks.ts';
import { compressionToUndo, fileNameHelp, isFileName, storedFileName } from '../../forms/file-name.ts';
import { FormDialog } from '../../forms/form-dialog.tsx';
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
  const [url, setUrl] = useState('');
  const [filename, setFilename] = useState('');
  const [algorithm, setAlgorithm] = useState('');
  const [checksum, setChecksum] = useShownState(algorithm !== '', '');
  const [verify, setVerify] = useState(true);
  const [found, setFound] = useState<{
    size?: number | undefined;
    mimetype?: string | undefined;
    filename?: string | undefined;
  }>();
  const [querying, setQuerying] = useState(false);
  const [queryError, setQueryError] = useState<unknown>();

  const queryMetadata = async () => {
    setQuerying(true);
    setQueryError(undefined);
    try {
      const answer = await api.call(queryUrlMetadata, { node, url, 'verify-certificates': verify });
      setFound({ size: answer.size, mimetype: answer.mimetype, filename: answer.filename });
      if (answer.filename) setFilename(storedFileName(content, answer.filename));
    } catch (error) {
      setQueryError(error);
    }
    setQuerying(false);
  };
  const known = checksumAlgorithms.find((candidate) => candidate === algorithm);
  const compression = compressionToUndo(found?.filename ?? url, filename);
  const validUrl = /^https?:\/\/\S+$/.test(url);
  const facts = found && [
    found.size === undefined ? t('download.sizeUnknown') : format.bytes(found.size),
    found.mimetype,
  ];
  return (
    <FormDialog
      title={t('download.title')}
      submit={t('download.start')}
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
        ...(compression ? { compression } : {}),
        ...(known ? { checksum: checksum.trim().toLowerCase(), 'checksum-algorithm': known } : {}),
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
          setUrl(value.trim());
          setFound(undefined);
        }}
      />
      {queryError ? <ErrorNotice title={t('download.queryFailed')} error={queryError} /> : null}
      <div className="ry-inline-action">
        {/* Pressing Enter queries the URL. Once the metadata has arrived, pressing Enter starts the download. */}
        <Button
          type={found ? 'button' : 'submit'}
          variant="secondary"
          isDisabled={!validUrl || querying}
          isLoading={querying}
          onClick={(event) => {
            event.preventDefault();
            void queryMetadata();
          }}
        >
          {t('download.query')}
        </Button>
        <span className="ry-subtle" role="status">
          {facts?.filter(Boolean).join(' · ')}
        </span>
      </div>
      <TextField
        id="download-name"
        name="filename"
        label={t('upload.name')}
        mono
        required
        value={filename}
        onChange={setFilename}
        {...fileNameHelp(content, filename, t)}
      />
      <SelectField
        id="download-algorithm"
        label={t('upload.checksum')}
        help={t('upload.checksumHelp')}
        value={algorithm}
        onChange={setAlgorithm}
        choices={[
          { value: '', label: t('upload.noChecksum') },
          ...checksumAlgorithms.map((name) => ({ value: name, label: name.toUpperCase() })),
        ]}
      />
      {algorithm ? (
        <TextField
          id="download-sum"
          name="checksum"
          label={algorithm.toUpperCase()}
          mono
          required
          check={(text) => checksumProblem(algorithm, text, t)}
          value={checksum}
          onChange={setChecksum}
        />
      ) : null}
      <CheckField id="verify" label={t('download.verify')} value={verify} onChange={setVerify} />
    </FormDialog>
  );
}

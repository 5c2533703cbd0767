import { Form } from '@patternfly/react-core';
import { importMetadata } from '@ryokan/api/methods/storage/storage-import.ts';
import { type ImportableFormat, importableFormats, isDiskImageName } from '@ryokan/api/schema/volume-id.ts';
import { useEffect } from 'react';
import { useSearchParams } from 'react-router';
import { useNextVmid, useNodeNames } from '../../api/hooks.ts';
import { useCall } from '../../api/query.ts';
import { ErrorNotice } from '../../components/feedback/error-notice.tsx';
import { Loading } from '../../components/feedback/loading.tsx';
import { SelectField } from '../../forms/fields.tsx';
import { MissingPermissions } from '../../forms/wizard/missing-permissions.tsx';
import { useT } from '../../i18n/index.ts';
import { ImportForm } from './import-form.tsx';
import { SourceField } from './source-field.tsx';

/**
 * Page for importing a VM. The user selects a file, reviews and adjusts the detected settings, and starts the
 * import.
 */
export default function ImportPage() {
  const t = useT();
  const [search, setSearch] = useSearchParams();
  const nodes = useNodeNames();
  const node = search.get('node') ?? nodes[0] ?? '';
  const nextid = useNextVmid();
  const volume = search.get('volume') ?? '';
  const format = importableFormats.find((candidate) => candidate === search.get('format'));
  useEffect(() => {
    document.title = `${t('import.title')} – Ryokan`;
  }, [t]);
  const choose = (next: { node?: string; volume: string; format?: string }) =>
    setSearch({ node, ...next }, { replace: volume !== '' });
  return (
    <div className="ry-page">
      <header className="ry-page-header">
        <div className="ry-page-title">
          <h1>{t('import.title')}</h1>
        </div>
      </header>
      <div className="ry-page-body ry-import">
        <Form className="ry-wizard-form" onSubmit={(event) => event.preventDefault()}>
          <MissingPermissions kind="import" node={node} vmid={String(nextid ?? '')} />
          <SourceField node={node} volume={volume} onChange={choose} />
          {isDiskImageName(volume) ? (
            <SelectField
              id="import-format"
              label={t('import.sourceFormat')}
              value={format ?? ''}
              onChange={(next) => choose({ volume, format: next })}
              empty={t('import.detectFormat')}
              choices={importableFormats}
            />
          ) : null}
        </Form>
        {node !== '' && volume !== '' ? (
          <Description key={`${volume} ${format}`} node={node} volume={volume} format={format} />
        ) : null}
      </div>
    </div>
  );
}

function Description(props: { node: string; volume: string; format: ImportableFormat | undefined }) {
  const { node, volume, format } = props;
  const t = useT();
  const storage = volume.slice(0, volume.indexOf(':'));
  const { data, error, refetch } = useCall(
    importMetadata,
    { node, storage, volume, ...(format ? { 'import-format': format } : {}) },
    { staleTime: Number.POSITIVE_INFINITY },
  );
  if (error) return <ErrorNotice title={t('import.unreadable')} error={error} onRetry={refetch} />;
  if (!data) return <Loading />;
  return <ImportForm node={node} metadata={data} />;
}

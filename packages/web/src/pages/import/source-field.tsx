import { Button } from '@patternfly/react-core';
import UploadIcon from '@patternfly/react-icons/dist/esm/icons/upload-icon';
import { lazy, Suspense, useState } from 'react';
import { useOnlineNodeNames } from '../../api/hooks.ts';
import { hasAreaPrivilege } from '../../api/session.ts';
import { useUnseen } from '../../api/visibility.ts';
import { useStorages, useTargetStorages, useVolumes, volumeName } from '../../api/volumes.ts';
import { SelectField } from '../../forms/fields.tsx';
import { useT } from '../../i18n/index.ts';
import { useFormat } from '../../util/use-format.ts';

const UploadDialog = lazy(() =>
  import('../../forms/upload-dialog.tsx').then((all) => ({ default: all.UploadDialog })),
);

/** Field for selecting an existing file to import or uploading a new one. */
export function SourceField(props: {
  node: string;
  volume: string;
  onChange: (choice: { node?: string; volume: string }) => void;
}) {
  const t = useT();
  const unseenStorages = useUnseen('storages');
  const unseenFiles = useUnseen('files');
  const format = useFormat();
  const { node, volume, onChange } = props;
  const nodes = useOnlineNodeNames();
  const { storages, loaded: storagesLoaded } = useStorages(node, 'import');
  const { volumes, loaded, refetch } = useVolumes(node, 'import');
  const [uploading, setUploading] = useState(false);
  const writable = useTargetStorages(node, 'import').storages;
  const known = volumes.some((file) => file.volid === volume);
  const empty =
    loaded && volumes.length === 0 ? (unseenFiles?.title ?? t('import.noFiles')) : t('import.choose');
  return (
    <>
      {nodes.length > 1 ? (
        <SelectField
          id="node"
          label={t('column.node')}
          value={node}
          onChange={(next) => onChange({ node: next, volume: '' })}
          choices={nodes}
        />
      ) : null}
      <SelectField
        id="volume"
        label={t('import.file')}
        help={t('import.fileHelp')}
        value={loaded ? volume : ''}
        onChange={(next) => onChange({ volume: next })}
        problem={
          storagesLoaded && storages.length === 0
            ? (unseenStorages?.text ?? t('import.noStorage'))
            : undefined
        }
        choices={[
          ...(known ? [] : [{ value: '', label: loaded ? empty : t('page.loading'), disabled: true }]),
          ...volumes.map((file) => ({
            value: file.volid,
            label: `${volumeName(file.volid)} (${file.volid.split(':')[0]}, ${format.bytes(file.size)})`,
          })),
        ]}
      >
        {writable.length > 0 && hasAreaPrivilege('storage', 'Datastore.AllocateTemplate') ? (
          <Button variant="secondary" icon={<UploadIcon />} onClick={() => setUploading(true)}>
            {t('upload.open')}
          </Button>
        ) : null}
      </SelectField>
      {uploading ? (
        <Suspense fallback={null}>
          <UploadDialog
            node={node}
            storages={writable.map((entry) => entry.storage)}
            content="import"
            onClose={() => setUploading(false)}
            onDone={(volid) => {
              refetch();
              onChange({ volume: volid });
            }}
          />
        </Suspense>
      ) : null}
    </>
  );
}

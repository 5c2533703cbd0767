import { Button } from '@patternfly/react-core';
import { lazy, Suspense, useState } from 'react';
import { useUnseen } from '../../../api/visibility.ts';
import { useVolumes, volumeName } from '../../../api/volumes.ts';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';
import { SelectField } from '../../fields.tsx';
import { useWizardStorages } from '../storage-field.tsx';

const UploadDialog = lazy(() =>
  import('../../upload-dialog.tsx').then((all) => ({ default: all.UploadDialog })),
);

interface IsoFieldProps {
  readonly id: string;
  readonly node: string;
  readonly label: string;
  readonly value: string;
  readonly onChange: (volid: string) => void;
  /** Label of the empty choice. Without it, an image must be selected. */
  readonly none?: string;
  readonly help?: string;
  readonly problem?: string | undefined;
}

/** Selects or uploads an ISO image. */
export function IsoField({ node, value, none, help, ...field }: IsoFieldProps) {
  const t = useT();
  const unseenFiles = useUnseen('files');
  const format = useFormat();
  const { volumes, loaded, refetch } = useVolumes(node, 'iso');
  const { storages } = useWizardStorages(node, 'iso');
  const [uploading, setUploading] = useState(false);
  const sorted = [...volumes].sort((a, b) => (a.volid < b.volid ? -1 : 1));
  return (
    <>
      <SelectField
        {...field}
        value={loaded ? value : ''}
        help={help ?? (loaded && sorted.length === 0 ? (unseenFiles?.text ?? t('wizard.noIso')) : undefined)}
        choices={[
          {
            value: '',
            label: loaded ? (none ?? t('wizard.chooseIso')) : t('page.loading'),
            disabled: none === undefined,
          },
          ...sorted.map((volume) => ({
            value: volume.volid,
            label: `${volumeName(volume.volid)} (${volume.volid.split(':')[0]}, ${format.bytes(volume.size ?? 0)})`,
          })),
        ]}
      >
        {storages.length > 0 ? (
          <Button variant="secondary" onClick={() => setUploading(true)}>
            {t('upload.open')}
          </Button>
        ) : null}
      </SelectField>
      {uploading ? (
        <Suspense fallback={null}>
          <UploadDialog
            node={node}
            storages={storages.map((entry) => entry.storage)}
            content="iso"
            onClose={() => setUploading(false)}
            onDone={(iso) => {
              refetch();
              field.onChange(iso);
            }}
          />
        </Suspense>
      ) : null}
    </>
  );
}

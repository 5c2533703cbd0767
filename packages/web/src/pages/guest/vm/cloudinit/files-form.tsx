/** Form for selecting, editing or creating the snippets that replace the generated cloud-init files. */
import { Button } from '@patternfly/react-core';
import { lazy, Suspense, useState } from 'react';
import { useUnseen } from '../../../../api/visibility.ts';
import { useStorages, useTargetStorages, useVolumes, volumeName } from '../../../../api/volumes.ts';
import { SelectField } from '../../../../forms/fields.tsx';
import { type PlainKey, useT } from '../../../../i18n/index.ts';
import { ConfigDialog } from '../../config/config-dialog.tsx';
import { changeOf } from '../../config/device-change.ts';
import type { CloudInitFormProps } from './cloudinit-model.ts';
import { type FileKind, fileKinds, readFiles, writeFiles } from './cloudinit-model.ts';

const SnippetDialog = lazy(() => import('./snippet-dialog.tsx'));

export const fileLabels: Readonly<Record<FileKind, PlainKey>> = {
  user: 'cloudinit.fileUser',
  network: 'word.network',
  meta: 'cloudinit.fileMeta',
  vendor: 'cloudinit.fileVendor',
};

export function FilesForm(props: CloudInitFormProps) {
  const t = useT();
  const unseenStorages = useUnseen('storages');
  const { target, row } = props;
  const [files, setFiles] = useState(() => readFiles(props.value));
  const [editing, setEditing] = useState<FileKind>();
  const { volumes, loaded, refetch } = useVolumes(target.node, 'snippets');
  const { storages, loaded: storagesLoaded } = useStorages(target.node, 'snippets');
  const known = volumes.map((volume) => volume.volid);
  const writable = useTargetStorages(target.node, 'snippets').storages;
  const mayWrite = writable.length > 0;
  const set = (kind: FileKind, file: string) => setFiles({ ...files, [kind]: file });
  // Only one dialog can be open at a time, so the snippet editor replaces this form until the editor closes.
  if (editing)
    return (
      <Suspense fallback={null}>
        <SnippetDialog
          target={target}
          kind={editing}
          volid={files[editing] || undefined}
          storages={writable.map((entry) => entry.storage)}
          taken={known}
          onClose={() => setEditing(undefined)}
          onSaved={(volid) => {
            set(editing, volid);
            refetch();
          }}
        />
      </Suspense>
    );
  return (
    <ConfigDialog
      title={props.title}
      target={target}
      change={changeOf({ [row.key]: props.value }, { [row.key]: writeFiles(files) })}
      onClose={props.onClose}
    >
      <p>{t('cloudinit.filesHelp')}</p>
      {storagesLoaded && storages.length === 0 ? (
        <p className="ry-subtle">{unseenStorages?.text ?? t('cloudinit.noSnippets')}</p>
      ) : null}
      {fileKinds.map((kind) => {
        const value = files[kind] ?? '';
        return (
          <SelectField
            key={kind}
            id={`file-${kind}`}
            label={t(fileLabels[kind])}
            value={value}
            onChange={(file) => set(kind, file)}
            empty={t('cloudinit.generated')}
            choices={(value === '' || known.includes(value) ? known : [value, ...known]).map((volid) => ({
              value: volid,
              label: `${volumeName(volid)} (${volid.split(':')[0]})`,
            }))}
          >
            <Button
              variant="secondary"
              isDisabled={!mayWrite || !loaded}
              aria-label={`${value ? t('action.edit') : t('cloudinit.newSnippet')}: ${t(fileLabels[kind])}`}
              onClick={() => setEditing(kind)}
            >
              {value ? t('action.edit') : t('cloudinit.newSnippet')}
            </Button>
          </SelectField>
        );
      })}
    </ConfigDialog>
  );
}

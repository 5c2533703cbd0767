import { volumeCopy } from '@ryokan/api/methods/storage/storage.ts';
import { useState } from 'react';
import { useOnlineNodeNames } from '../../api/hooks.ts';
import { useCan } from '../../api/privileges.ts';
import { requestOf } from '../../api/request.ts';
import { type ContentType, useStorages, type Volume, volumeName } from '../../api/volumes.ts';
import { useShownState } from '../../forms/core/shown-state.ts';
import { useFields } from '../../forms/core/use-fields.ts';
import { CheckField, SelectField, TextField } from '../../forms/fields.tsx';
import { fileNameHelp, isFileName } from '../../forms/file-name.ts';
import { FormDialog } from '../../forms/form-dialog.tsx';
import { StorageSelect } from '../../forms/storage-select.tsx';
import { useT } from '../../i18n/index.ts';
import { isWritableStorage } from '../../util/storage-type.ts';

/** Dialog for copying or moving a file to another storage, node or file name. */
export default function CopyVolumeDialog(props: {
  node: string;
  storage: string;
  content: ContentType & ('iso' | 'vztmpl' | 'import');
  volume: Volume;
  onClose: () => void;
}) {
  const t = useT();
  const can = useCan();
  const { node, storage, content, volume } = props;
  const nodes = useOnlineNodeNames();
  const [target, setTarget] = useShownState(nodes.length > 1, node);
  const storages = useStorages(target, content).storages.filter(
    (entry) => isWritableStorage(entry) && can(`/storage/${entry.storage}`, 'Datastore.Allocate'),
  );
  const [wanted, setWanted] = useState('');
  // Default to a storage other than the source, because users usually want the same file in a different
  // location.
  const chosen =
    storages.find((candidate) => candidate.storage === wanted) ??
    storages.find((candidate) => target !== node || candidate.storage !== storage) ??
    storages[0];
  const [{ name, isMove }, bind] = useFields({ name: volumeName(volume.volid), isMove: false });
  const copy = `${chosen?.storage}:${content}/${name}`;
  const isSame = copy === volume.volid && (target === node || chosen?.shared === 1);
  return (
    <FormDialog
      title={t('copy.title', { name: volumeName(volume.volid) })}
      submit={t(isMove ? 'copy.move' : 'action.copy')}
      ready={chosen !== undefined && isFileName(content, name) && !isSame}
      onClose={props.onClose}
      request={requestOf(volumeCopy, {
        node,
        storage,
        volume: volume.volid,
        target: copy,
        ...(target === node ? {} : { target_node: target }),
        ...(isMove ? { delete: true } : {}),
      })}
    >
      {nodes.length > 1 ? (
        <SelectField
          id="copy-node"
          name="target_node"
          label={t('column.node')}
          value={target}
          onChange={setTarget}
          choices={nodes}
        />
      ) : null}
      <StorageSelect
        id="copy-storage"
        label={t('clone.storage')}
        value={chosen?.storage ?? ''}
        onChange={setWanted}
        storages={storages}
        size={volume.size}
      />
      <TextField
        {...bind('name', 'copy-name')}
        name="target"
        label={t('upload.name')}
        mono
        required
        {...(isSame ? { help: t('copy.same') } : fileNameHelp(content, name, t))}
      />
      <CheckField {...bind('isMove', 'copy-move')} label={t('copy.delete')} />
    </FormDialog>
  );
}

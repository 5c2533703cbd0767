import { ExpandableSection } from '@patternfly/react-core';
import { useState } from 'react';
import { trackTask } from '../../../../api/run.ts';
import { CopyTargetFields } from '../../../../forms/copy-target.tsx';
import type { DiskFormat } from '../../../../forms/disk-formats.ts';
import { CheckField, NumberField } from '../../../../forms/fields.tsx';
import { FormDialog } from '../../../../forms/form-dialog.tsx';
import { useT } from '../../../../i18n/index.ts';
import { parseSize } from '../../../../util/format.ts';
import { startMove } from '../../actions/copy-calls.ts';
import type { DiskDialogProps } from '../device-dialogs.tsx';
import { volumeOf } from '../hardware-model.ts';

/**
 * Dialog for moving a disk to another storage or format, even while the guest is running. Progress is shown
 * in the tab.
 */
export function MoveDiskDialog({ row, target, onClose }: DiskDialogProps) {
  const t = useT();
  const [storage, setStorage] = useState('');
  const [format, setFormat] = useState('');
  const [remove, setRemove] = useState(false);
  const [limit, setLimit] = useState('');
  const volume = volumeOf(row)?.volid ?? '';
  const currentStorage = volume.split(':')[0] ?? '';
  return (
    <FormDialog
      title={t('disk.moveTitle', { key: row.id })}
      submit={t('disk.move')}
      ready={storage !== '' || format !== ''}
      onClose={onClose}
      onSubmit={async () => {
        trackTask(
          await startMove(target, row.id, {
            storage: storage || currentStorage,
            delete: remove,
            ...(format ? { format: format as DiskFormat } : {}),
            ...(Number(limit) > 0 ? { bwlimit: Number(limit) * 1024 } : {}),
          }),
        );
      }}
    >
      <p className="ry-id">{volume}</p>
      <CopyTargetFields
        type={target.type}
        node={target.node}
        storage={storage}
        format={format}
        size={parseSize(volumeOf(row)?.size ?? '')}
        same={t('disk.sameStorage', { storage: currentStorage })}
        onChange={(next) => {
          setStorage(next.storage);
          setFormat(next.format);
        }}
      />
      <CheckField
        id="remove-source"
        label={t('disk.removeSource')}
        help={remove ? t('disk.removeSourceHelp') : t('disk.keepSourceHelp')}
        value={remove}
        onChange={setRemove}
      />
      <ExpandableSection toggleText={t('hardware.advanced')}>
        <NumberField
          id="bwlimit"
          label={t('disk.moveLimit')}
          unit="MiB/s"
          min={0}
          placeholder={t('hardware.noLimit')}
          value={limit}
          onChange={setLimit}
        />
      </ExpandableSection>
      <p className="ry-subtle">{t(target.type === 'lxc' ? 'container.moveCancel' : 'disk.moveCancel')}</p>
    </FormDialog>
  );
}

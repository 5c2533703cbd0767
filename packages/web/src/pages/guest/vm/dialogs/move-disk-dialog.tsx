import { ExpandableSection } from '@patternfly/react-core';
import { useQueries } from '@tanstack/react-query';
import { type GuestRef, kindOf } from '../../../../api/guest-kinds.ts';
import { queryOf, useCall } from '../../../../api/query.ts';
import { diskContentOf, useStorages } from '../../../../api/volumes.ts';
import { CopyTargetFields } from '../../../../forms/copy-target.tsx';
import { useFields } from '../../../../forms/core/use-fields.ts';
import type { DiskFormat } from '../../../../forms/disk-formats.ts';
import { CheckField, NumberField } from '../../../../forms/fields.tsx';
import { FormDialog } from '../../../../forms/form-dialog.tsx';
import { useT } from '../../../../i18n/index.ts';
import { parseSize } from '../../../../util/format.ts';
import { copyCalls, moveRequest } from '../../actions/copy-calls.ts';
import { type Config, volumesOf } from '../../config/config-model.ts';
import { currentName, type Snapshot } from '../../snapshots/snapshot-tree.ts';
import { volumeOf } from '../hardware-model.ts';
import type { DiskDialogProps } from './dialog-props.ts';

/** Returns true once the config of a snapshot is known to refer to the volume. */
function useIsInSnapshot(guest: GuestRef, volid: string): boolean {
  const { node, vmid } = guest;
  const snapshots: readonly Snapshot[] = useCall(copyCalls(guest).snapshots, { node, vmid }).data ?? [];
  const configs = useQueries({
    queries: snapshots
      .filter(({ name }) => name !== currentName)
      .map(({ name }) => queryOf(kindOf(guest).config, { node, vmid, snapshot: name })),
  });
  return configs.some(
    ({ data }) => data && volumesOf(data as Config).some((volume) => volume.volid === volid),
  );
}

/**
 * Dialog for moving a disk to another storage or format, even while the guest is running. Progress is shown
 * in the tab.
 */
export function MoveDiskDialog({ row, target, onClose }: DiskDialogProps) {
  const t = useT();
  const [{ storage, format, wantsRemove, limit }, bind, set] = useFields({
    storage: '',
    format: '',
    wantsRemove: false,
    limit: '',
  });
  const volume = volumeOf(row)?.volid ?? '';
  const currentStorage = volume.split(':')[0] ?? '';
  const isInSnapshot = useIsInSnapshot(target, volume);
  const remove = wantsRemove && !isInSnapshot;
  const keepHelp = t(isInSnapshot ? 'disk.removeSourceInSnapshot' : 'disk.keepSourceHelp');
  const { storages } = useStorages(target.node, diskContentOf(target));
  // A container has no format field, but a move within a btrfs storage converts its image to a subvolume.
  const becomesSubvolume =
    target.type === 'lxc' &&
    volume.endsWith('.raw') &&
    storages.some((entry) => entry.storage === currentStorage && entry.type === 'btrfs');
  return (
    <FormDialog
      title={t('disk.moveTitle', { key: row.id })}
      submit={t('disk.move')}
      ready={storage !== '' || format !== '' || becomesSubvolume}
      onClose={onClose}
      preview={remove && (storage !== '' || format !== '')}
      request={moveRequest(target, row.id, {
        storage: storage || currentStorage,
        delete: remove,
        ...(format ? { format: format as DiskFormat } : {}),
        ...(Number(limit) > 0 ? { bwlimit: Math.ceil(Number(limit) * 1024) } : {}),
      })}
    >
      <p className="ry-id">{volume}</p>
      <CopyTargetFields
        type={target.type}
        node={target.node}
        storage={storage}
        format={format}
        size={parseSize(volumeOf(row)?.size ?? '')}
        current={currentStorage}
        same={t('disk.sameStorage', { storage: currentStorage })}
        onChange={set}
      />
      <CheckField
        {...bind('wantsRemove', 'remove-source')}
        label={t('disk.removeSource')}
        help={remove ? t('disk.removeSourceHelp') : keepHelp}
        disabled={isInSnapshot}
        value={remove}
      />
      <ExpandableSection toggleText={t('word.advanced')}>
        <NumberField
          {...bind('limit', 'bwlimit')}
          label={t('disk.moveLimit')}
          unit="MiB/s"
          min={0}
          placeholder={t('hardware.noLimit')}
        />
      </ExpandableSection>
      <p className="ry-subtle">{t(target.type === 'lxc' ? 'container.moveCancel' : 'disk.moveCancel')}</p>
    </FormDialog>
  );
}

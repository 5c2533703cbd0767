import { kindOf } from '../../../../api/guest-kinds.ts';
import { requestOf } from '../../../../api/request.ts';
import { diskContentOf, useStorages } from '../../../../api/volumes.ts';
import { useFields } from '../../../../forms/core/use-fields.ts';
import { NumberField } from '../../../../forms/fields.tsx';
import { FormDialog } from '../../../../forms/form-dialog.tsx';
import { useT } from '../../../../i18n/index.ts';
import { parseSize } from '../../../../util/format.ts';
import { useFormat } from '../../../../util/use-format.ts';
import { volumeOf } from '../hardware-model.ts';
import type { DiskDialogProps } from './dialog-props.ts';

/** Dialog for growing a disk, even while the guest is running. */
export function ResizeDialog({ row, target, onClose }: DiskDialogProps) {
  const t = useT();
  const [{ grow }, bind] = useFields({ grow: '' });
  const format = useFormat();
  const size = parseSize(volumeOf(row)?.size ?? '');
  const { storages } = useStorages(target.node, diskContentOf(target));
  const storage = storages.find((entry) => volumeOf(row)?.volid.startsWith(`${entry.storage}:`));
  const free = storage?.avail ?? Number.POSITIVE_INFINITY;
  const { node, vmid, digest } = target;
  return (
    <FormDialog
      title={t('disk.growTitle', { key: row.id })}
      submit={t('hardware.grow')}
      ready={Number(grow) > 0}
      onClose={onClose}
      request={requestOf(kindOf(target).resize, {
        node,
        vmid,
        disk: row.id,
        size: `+${grow.trim()}G`,
        digest: digest || undefined,
      })}
    >
      <NumberField
        {...bind('grow')}
        name="size"
        check={(text) => (Number(text) > 0 ? undefined : t('form.positive'))}
        warning={
          Number(grow) * 1024 ** 3 > free ? t('wizard.doesNotFit', { free: format.bytes(free) }) : undefined
        }
        label={t('hardware.growBy')}
        help={t('hardware.growHelp', { size: size === undefined ? '?' : format.bytes(size) })}
        unit="GiB"
        required
        min={0}
      />
      <p className="ry-subtle">{t(target.type === 'lxc' ? 'container.growGuest' : 'disk.growGuest')}</p>
    </FormDialog>
  );
}

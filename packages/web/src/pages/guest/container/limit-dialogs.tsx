/**
 * Dialogs for the memory, swap and CPU limits of a container. Changes take effect immediately, even while it
 * is running.
 */

import { useFields } from '../../../forms/core/use-fields.ts';
import { NumberField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';
import { ConfigDialog } from '../config/config-dialog.tsx';
import { changeOf } from '../config/device-change.ts';
import type { DeviceDialogProps } from '../vm/dialogs/dialog-props.ts';

const defaultMemoryMib = '512';

/** Edits `memory` or `swap`, depending on the selected row. */
export function MemoryDialog({ group, row, target, onClose }: DeviceDialogProps) {
  const t = useT();
  const format = useFormat();
  const key = group === 'swap' ? 'swap' : 'memory';
  const before = row?.next[key] ?? defaultMemoryMib;
  const [{ value }, bind] = useFields({ value: before });
  const label = t(key === 'swap' ? 'container.swap' : 'column.memory');
  return (
    <ConfigDialog
      title={label}
      target={target}
      change={changeOf({ [key]: before }, { [key]: value })}
      onClose={onClose}
    >
      <NumberField
        {...bind('value', key)}
        label={label}
        unit="MiB"
        required
        whole
        min={key === 'swap' ? 0 : 16}
        step={128}
        help={
          key === 'swap' && value === '0'
            ? t('container.noSwap')
            : format.bytes(Number(value) * 1024 ** 2 || 0)
        }
      />
    </ConfigDialog>
  );
}

export function CpuDialog({ row, target, onClose }: DeviceDialogProps) {
  const t = useT();
  const before = row?.next ?? {};
  const [values, bind] = useFields({
    cores: before.cores ?? '',
    cpulimit: before.cpulimit ?? '',
    cpuunits: before.cpuunits ?? '',
  });
  return (
    <ConfigDialog
      title={t('hardware.processors')}
      target={target}
      change={changeOf(before, values)}
      onClose={onClose}
    >
      <NumberField
        {...bind('cores')}
        label={t('container.cores')}
        help={t('container.coresHelp')}
        min={1}
        placeholder={t('container.allCores')}
      />
      <NumberField
        {...bind('cpulimit')}
        label={t('hardware.cpulimit')}
        help={t('hardware.cpulimitHelp')}
        min={0}
        step={0.5}
        placeholder={t('hardware.noLimit')}
      />
      <NumberField
        {...bind('cpuunits')}
        label={t('hardware.cpuunits')}
        help={t('hardware.cpuunitsHelp')}
        min={0}
        placeholder="100"
      />
    </ConfigDialog>
  );
}

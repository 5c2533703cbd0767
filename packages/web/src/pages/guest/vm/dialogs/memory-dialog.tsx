import { ExpandableSection } from '@patternfly/react-core';
import { qemuConfigFields } from '@ryokan/api/schema/qemu-config.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { useShownState } from '../../../../forms/core/shown-state.ts';
import { useFields } from '../../../../forms/core/use-fields.ts';
import { CheckField, NumberField } from '../../../../forms/fields.tsx';
import { type FieldValue, type FieldValues, SchemaFields } from '../../../../forms/schema-field.tsx';
import { useT } from '../../../../i18n/index.ts';
import { useFormat } from '../../../../util/use-format.ts';
import { ConfigDialog } from '../../config/config-dialog.tsx';
import { changeOf } from '../../config/device-change.ts';
import type { DeviceDialogProps } from './dialog-props.ts';
import { memoryFieldTexts } from './field-texts.ts';

const { shares, hugepages, keephugepages } = qemuConfigFields;
const memoryFields = Type.Object({ shares, hugepages, keephugepages });

export function MemoryDialog({ row, target, onClose }: DeviceDialogProps) {
  const t = useT();
  const format = useFormat();
  const before = row?.next ?? {};
  const [{ memory, ballooning, advanced }, bind] = useFields({
    memory: before.memory ?? '512',
    ballooning: before.balloon !== '0',
    advanced: {
      shares: before.shares === undefined ? undefined : Number(before.shares),
      hugepages: before.hugepages,
      keephugepages: before.keephugepages === '1' || undefined,
    } as FieldValues,
  });
  const [balloon, setBalloon] = useShownState(
    ballooning,
    before.balloon === '0' ? '' : (before.balloon ?? ''),
  );
  const text = (value: FieldValue) => (value === undefined ? '' : value === true ? '1' : String(value));
  return (
    <ConfigDialog
      title={t('column.memory')}
      target={target}
      change={changeOf(before, {
        memory,
        balloon: ballooning ? balloon : '0',
        shares: ballooning ? text(advanced.shares) : (before.shares ?? ''),
        hugepages: text(advanced.hugepages),
        keephugepages: text(advanced.keephugepages),
      })}
      onClose={onClose}
    >
      <NumberField
        {...bind('memory')}
        label={t('column.memory')}
        unit="MiB"
        required
        whole
        min={16}
        step={256}
        help={format.bytes(Number(memory) * 1024 ** 2 || 0)}
      />
      <CheckField
        {...bind('ballooning')}
        label={t('hardware.ballooning')}
        help={t('hardware.ballooningHelp')}
      />
      {ballooning ? (
        <NumberField
          id="balloon"
          label={t('hardware.minMemory')}
          unit="MiB"
          whole
          min={16}
          placeholder={memory}
          value={balloon}
          onChange={setBalloon}
        />
      ) : null}
      <ExpandableSection toggleText={t('word.advanced')}>
        <SchemaFields
          fields={memoryFields}
          words={memoryFieldTexts}
          names={ballooning ? ['shares', 'hugepages', 'keephugepages'] : ['hugepages', 'keephugepages']}
          values={advanced}
          onChange={bind('advanced').onChange}
        />
      </ExpandableSection>
    </ConfigDialog>
  );
}

import { Advanced } from '../../../../forms/core/advanced.tsx';
import { type FieldValues, SchemaFields } from '../../../../forms/schema-field.tsx';
import { useT } from '../../../../i18n/index.ts';
import { driveFields } from '../../config/device-change.ts';
import { diskFieldTexts } from './field-texts.ts';

const basicOptions = ['cache', 'discard', 'ssd', 'iothread', 'ro', 'backup', 'replicate'];
const advancedOptions = ['aio', 'queues', 'serial', 'wwn', 'werror', 'rerror', 'detect_zeroes', 'snapshot'];
const limits = ['mbps_rd', 'mbps_wr', 'iops_rd', 'iops_wr'];
const bursts = limits.map((name) => `${name}_max`);

/** Fields for the disk options that the disk's bus supports. */
export function DiskOptions(props: {
  /** Any config key on the bus, such as `scsi0`. */
  driveKey: string;
  values: FieldValues;
  onChange: (values: FieldValues) => void;
}) {
  const t = useT();
  const common = {
    fields: driveFields(props.driveKey),
    words: diskFieldTexts,
    values: props.values,
    onChange: props.onChange,
  };
  return (
    <>
      <SchemaFields {...common} names={basicOptions} />
      <Advanced title={t('word.advanced')}>
        <SchemaFields {...common} names={advancedOptions} />
      </Advanced>
      <Advanced title={t('hardware.limits')}>
        <p className="ry-subtle">{t('disk.limitsHelp')}</p>
        <SchemaFields {...common} names={[...limits, ...bursts]} />
      </Advanced>
    </>
  );
}

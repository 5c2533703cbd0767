import type { GuestType } from '../api/guest-kinds.ts';
import { useStorages } from '../api/volumes.ts';
import { useT } from '../i18n/index.ts';
import { useFormat } from '../util/use-format.ts';
import { diskFormats, formatLabel } from './disk-formats.ts';
import { SelectField } from './fields.tsx';

/** Fields for the target storage and format of copied disks. Container volumes have no choice of format. */
export function CopyTargetFields(props: {
  type: GuestType;
  node: string;
  storage: string;
  format: string;
  onChange: (next: { storage: string; format: string }) => void;
  /** Label of the option that is used when no storage is selected. */
  same: string;
}) {
  const t = useT();
  const units = useFormat();
  const { storages } = useStorages(props.node, props.type === 'lxc' ? 'rootdir' : 'images');
  const chosen = storages.find((candidate) => candidate.storage === props.storage);
  const formats: readonly string[] = diskFormats.filter(
    (format) => chosen?.formats?.supported.includes(format) ?? format !== 'vmdk',
  );
  return (
    <div className="ry-form-grid">
      <SelectField
        id="target-storage"
        label={t('clone.storage')}
        value={props.storage}
        onChange={(storage) => props.onChange({ storage, format: props.format })}
        choices={[
          { value: '', label: props.same },
          ...storages.map((entry) => ({
            value: entry.storage,
            label: t('wizard.storageFree', { storage: entry.storage, free: units.bytes(entry.avail ?? 0) }),
          })),
        ]}
      />
      {props.type === 'lxc' ? null : (
        <SelectField
          id="target-format"
          label={t('column.format')}
          value={formats.includes(props.format) ? props.format : ''}
          onChange={(format) => props.onChange({ storage: props.storage, format })}
          choices={[
            { value: '', label: t('clone.sameFormat') },
            ...formats.map((format) => ({ value: format, label: formatLabel(t, format) })),
          ]}
        />
      )}
    </div>
  );
}

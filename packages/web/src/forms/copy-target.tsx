import type { GuestType } from '../api/guest-kinds.ts';
import { diskContentOf, useTargetStorages } from '../api/volumes.ts';
import { useT } from '../i18n/index.ts';
import { useRecoveryKeyWarning } from './core/recovery-key-warning.ts';
import { diskFormats, formatLabel } from './disk-formats.ts';
import { SelectField } from './fields.tsx';
import { StorageSelect } from './storage-select.tsx';

/** Fields for the target storage and format of copied disks. Container volumes have no choice of format. */
export function CopyTargetFields(props: {
  type: GuestType;
  node: string;
  storage: string;
  format: string;
  onChange: (next: { storage: string; format: string }) => void;
  /** Label of the option that is used when no storage is selected. */
  same: string;
  /** The storage that the `same` option refers to. It is not listed a second time. */
  current?: string;
  /** Size of the disks in bytes, if it is known. */
  size?: number | undefined;
}) {
  const t = useT();
  const { storages } = useTargetStorages(props.node, diskContentOf(props));
  const others = storages.filter((candidate) => candidate.storage !== props.current);
  const find = (storage: string) =>
    storages.find((candidate) => candidate.storage === (storage || props.current));
  const formatsOn = (storage: string): readonly string[] => {
    const supported = find(storage)?.formats?.supported;
    return diskFormats.filter((format) => supported?.includes(format) ?? format !== 'vmdk');
  };
  const formats = formatsOn(props.storage);
  const keyWarning = useRecoveryKeyWarning(props.format === 'luks');
  return (
    <div className="ry-form-grid">
      <StorageSelect
        id="target-storage"
        label={t('clone.storage')}
        value={props.storage}
        onChange={(storage) =>
          props.onChange({ storage, format: formatsOn(storage).includes(props.format) ? props.format : '' })
        }
        empty={props.same}
        storages={others}
        size={props.size}
        fallback={props.format ? find('') : undefined}
      />
      {props.type === 'lxc' ? null : (
        <SelectField
          id="target-format"
          label={t('column.format')}
          value={props.format}
          onChange={(format) => props.onChange({ storage: props.storage, format })}
          empty={t('clone.sameFormat')}
          warning={keyWarning}
          choices={formats.map((format) => ({ value: format, label: formatLabel(t, format) }))}
        />
      )}
    </div>
  );
}

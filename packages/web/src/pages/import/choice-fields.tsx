import { type ImportMetadata, withFirmware } from '@ryokan/api/import-plan.ts';
import { useStorages, volumeName } from '../../api/volumes.ts';
import { BridgeField } from '../../forms/bridge-field.tsx';
import { bindingsOf } from '../../forms/core/use-fields.ts';
import { newDiskFormats, offeredFormat } from '../../forms/disk-formats.ts';
import { CheckField, SelectField } from '../../forms/fields.tsx';
import { nicModels } from '../../forms/nic-models.ts';
import { StorageField } from '../../forms/wizard/storage-field.tsx';
import { type Translate, useT } from '../../i18n/index.ts';
import { useFormat } from '../../util/use-format.ts';
import type { DiskChoice, ImportDraft, NetChoice } from './import-draft.ts';

interface ChoiceProps {
  readonly node: string;
  readonly metadata: ImportMetadata;
  readonly draft: ImportDraft;
  readonly change: (part: Partial<ImportDraft>) => void;
  readonly problem: (key: string) => string | undefined;
}

/** Fields for the target storage and format of each disk. */
export function DiskChoiceFields(props: ChoiceProps) {
  const { metadata, draft, change } = props;
  const { disks } = withFirmware(metadata, draft.bios);
  const choices = Object.entries(draft.disks).filter(([key]) => key in disks);
  return choices.map(([key, choice]) => (
    <DiskFields
      key={key}
      {...props}
      name={key}
      disk={disks[key]}
      choice={choice}
      onChange={(part) => change({ disks: { ...draft.disks, [key]: { ...choice, ...part } } })}
    />
  ));
}

function DiskFields(
  props: ChoiceProps & {
    name: string;
    disk: ImportMetadata['disks'][string] | undefined;
    choice: DiskChoice;
    onChange: (part: Partial<DiskChoice>) => void;
  },
) {
  const t = useT();
  const format = useFormat();
  const { name, disk, choice, onChange } = props;
  const { storages } = useStorages(props.node, 'images');
  const formats = storages.find((candidate) => candidate.storage === choice.storage)?.formats;
  const size =
    disk === undefined || disk === 1 || disk.size === undefined ? '' : ` · ${format.bytes(disk.size)}`;
  const bind = bindingsOf(choice, onChange);
  return (
    <fieldset className="ry-card">
      <legend className="ry-id">{name}</legend>
      <CheckField {...bind('use', `${name}-use`)} label={`${diskText(disk, t)}${size}`} />
      {choice.use ? (
        <div className="ry-form-grid">
          <StorageField
            id={`${name}-storage`}
            label={t('column.storage')}
            node={props.node}
            value={choice.storage}
            onChange={(storage) =>
              onChange({ storage, format: offeredFormat(storages, storage, choice.format) })
            }
            problem={props.problem(name)}
          />
          {name === 'tpmstate0' ? null : (
            <SelectField
              {...bind('format', `${name}-format`)}
              label={t('column.format')}
              choices={newDiskFormats(t, formats)}
            />
          )}
        </div>
      ) : null}
    </fieldset>
  );
}

function diskText(disk: ImportMetadata['disks'][string] | undefined, t: Translate): string {
  if (disk === undefined || disk === 1) return t('import.newState');
  return disk.volid === undefined ? t('import.emptyDisk') : volumeName(disk.volid);
}

/** Fields for the bridge and model of each network device. */
export function NetChoiceFields({ node, metadata, draft, change, problem }: ChoiceProps) {
  const t = useT();
  return Object.entries(draft.nets).map(([key, choice]) => {
    const netDevice = metadata.net[key];
    const set = (part: Partial<NetChoice>) =>
      change({ nets: { ...draft.nets, [key]: { ...choice, ...part } } });
    const models: readonly { value: string; label: string }[] = nicModels;
    const known = models.some((option) => option.value === choice.model);
    return (
      <fieldset key={key} className="ry-card">
        <legend className="ry-id">{key}</legend>
        <CheckField
          id={`${key}-use`}
          label={[netDevice?.network ?? t('word.networkDevice'), netDevice?.macaddr]
            .filter(Boolean)
            .join(' · ')}
          value={choice.use}
          onChange={(use) => set({ use })}
        />
        {choice.use ? (
          <>
            <BridgeField
              id={`${key}-bridge`}
              node={node}
              value={choice.bridge}
              onChange={(bridge) => set({ bridge })}
              problem={problem(key)}
            />
            <SelectField
              id={`${key}-model`}
              label={t('hardware.model')}
              value={choice.model}
              onChange={(model) => set({ model })}
              choices={known ? models : [{ value: choice.model, label: choice.model }, ...models]}
            />
          </>
        ) : null}
      </fieldset>
    );
  });
}

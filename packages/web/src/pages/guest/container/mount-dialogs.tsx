/** Dialogs for the mount points and the root file system options of a container. */

import { withoutLaterMembers } from '@ryokan/api/later-members.ts';
import { lxcConfigFields, mountPointFields, rootfsFields } from '@ryokan/api/schema/lxc-config.ts';
import { formatPropertyString, readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { useState } from 'react';
import { useSession } from '../../../api/session.ts';
import { Advanced } from '../../../forms/core/advanced.tsx';
import { RadioOptions } from '../../../forms/core/radio-options.tsx';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, NumberField, SelectField, TextField } from '../../../forms/fields.tsx';
import { type FieldValues, SchemaFields } from '../../../forms/schema-field.tsx';
import { StorageField } from '../../../forms/wizard/storage-field.tsx';
import { useT } from '../../../i18n/index.ts';
import { ConfigDialog } from '../config/config-dialog.tsx';
import { freeKey } from '../config/config-model.ts';
import type { DeviceDialogProps } from '../vm/dialogs/dialog-props.ts';
import { TextDialog } from '../vm/dialogs/text-dialog.tsx';
import { type HardwareRow, volumeOf } from '../vm/hardware-model.ts';
import { isAbsolute, toggleOption } from './container-model.ts';
import { mountFieldTexts } from './field-texts.ts';

type MountSource = 'volume' | 'directory';

/**
 * Adds a mount point backed by a new volume or a host directory. If `row` is given, reattaches that unused
 * volume instead.
 */
export function AddMountDialog({ target, entries, row, onClose }: DeviceDialogProps) {
  const t = useT();
  const unused = row && volumeOf(row)?.volid;
  const [{ source, storage, size, directory, path, options }, bindField] = useFields({
    source: 'volume' as MountSource,
    storage: '',
    size: '8',
    directory: '',
    path: '',
    options: {} as FieldValues,
  });
  const isRoot = useSession()?.username === 'root@pam';
  const key = freeKey('mp', new Set(entries.keys()), lxcConfigFields);
  const bind = !unused && source === 'directory';
  const volume = unused ?? (bind ? bindSource(directory) : newVolume(storage, size));
  const mp = path.trim();
  const values = { ...(bind ? withoutVolumeOptions(options) : options), volume: volume ?? '', mp };
  const ready = key && volume && isAbsolute(mp);
  return (
    <ConfigDialog
      title={unused ? t('hardware.attachTitle', { volume: unused }) : t('container.addMount')}
      submit={unused ? t('hardware.attach') : t('access.add')}
      target={target}
      change={ready ? { [key]: formatPropertyString(mountPointFields, values) } : undefined}
      onClose={onClose}
    >
      <PathField {...bindField('path')} />
      {unused ? null : (
        <RadioOptions<MountSource>
          name="mount-way"
          {...bindField('source')}
          ways={[
            {
              key: 'volume',
              label: t('container.newVolume'),
              body: (
                <div className="ry-form-grid">
                  <StorageField
                    {...bindField('storage')}
                    label={t('column.storage')}
                    node={target.node}
                    content="rootdir"
                  />
                  <NumberField
                    {...bindField('size')}
                    required
                    check={(text) => (Number(text) > 0 ? undefined : t('form.positive'))}
                    label={t('column.size')}
                    unit="GiB"
                    min={0}
                  />
                </div>
              ),
            },
            {
              key: 'directory',
              disabled: !isRoot,
              label: t('container.directory'),
              help: t(isRoot ? 'container.directoryHelp' : 'container.directoryRoot'),
              body: (
                <TextField
                  {...bindField('directory')}
                  required
                  label={t('container.directory')}
                  placeholder="/srv/shared"
                  mono
                  problem={absoluteProblem(directory, t('container.absolute'))}
                />
              ),
            },
          ]}
        />
      )}
      <MountOptions values={options} onChange={bindField('options').onChange} bind={bind} fresh={!unused} />
    </ConfigDialog>
  );
}

const bindSource = (text: string) => (isAbsolute(text.trim()) ? text.trim() : undefined);
const newVolume = (storage: string, size: string) =>
  storage && Number(size) > 0 ? `${storage}:${size.trim()}` : undefined;
const volumeOptions = ['quota', 'acl', 'backup', 'mountoptions', 'keepattrs'];
const withoutVolumeOptions = (options: FieldValues): FieldValues =>
  Object.fromEntries(Object.entries(options).filter(([name]) => !volumeOptions.includes(name)));
const absoluteProblem = (text: string, problem: string) =>
  text === '' || isAbsolute(text.trim()) ? undefined : problem;

/** Edits the options of the root file system or of an existing mount point. */
export function EditMountDialog(props: DeviceDialogProps & { row: HardwareRow }) {
  const t = useT();
  const { row, target, onClose } = props;
  const root = row.group === 'rootfs';
  const fields = root ? rootfsFields : mountPointFields;
  const text = row.next[row.id] ?? '';
  const before = readPropertyString(fields, text).value;
  const [values, setValues] = useState((before ?? {}) as FieldValues);
  // Fall back to editing the raw text if it does not match the schema.
  if (!before) return <TextDialog {...props} row={row} />;
  const write = (all: FieldValues) => formatPropertyString(fields, withoutLaterMembers(all) as typeof before);
  const next = write({ ...values, ...(root ? {} : { mp: String(values.mp ?? '').trim() }) });
  const complete = root || isAbsolute(String(values.mp ?? '').trim());
  const changed = next !== write(before as FieldValues);
  return (
    <ConfigDialog
      title={root ? t('container.rootfs') : t('container.editMount', { key: row.id })}
      target={target}
      change={complete && changed ? { [row.id]: next } : undefined}
      onClose={onClose}
    >
      <p className="ry-id">{before.volume}</p>
      {root ? null : (
        <PathField value={String(values.mp ?? '')} onChange={(mp) => setValues({ ...values, mp })} />
      )}
      <MountOptions
        values={values}
        onChange={setValues}
        bind={before.volume.startsWith('/')}
        root={root}
        fresh={false}
      />
    </ConfigDialog>
  );
}

function PathField({ value, onChange }: { value: string; onChange: (path: string) => void }) {
  const t = useT();
  return (
    <TextField
      id="mp"
      label={t('container.path')}
      help={t('container.pathHelp')}
      placeholder="/srv/data"
      mono
      required
      value={value}
      onChange={onChange}
      problem={absoluteProblem(value, t('container.absolute'))}
    />
  );
}

const mountOptions = ['noatime', 'lazytime', 'discard', 'nodev', 'noexec', 'nosuid'] as const;

function MountOptions(props: {
  values: FieldValues;
  onChange: (values: FieldValues) => void;
  /** True for a host directory or device, whose file system is managed by the host. */
  bind: boolean;
  root?: boolean;
  /** True if the volume is created together with the mount point. */
  fresh: boolean;
}) {
  const t = useT();
  const { values, onChange, bind, root } = props;
  const chosen = String(values.mountoptions ?? '');
  const common = { fields: mountPointFields, words: mountFieldTexts, values, onChange };
  return (
    <>
      <SchemaFields {...common} names={bind || root ? ['ro'] : ['ro', 'backup']} />
      <Advanced title={t('word.advanced')}>
        {bind ? null : (
          <SelectField
            id="acl"
            label={t('container.acl')}
            value={values.acl === undefined ? '' : values.acl ? '1' : '0'}
            onChange={(acl) => onChange({ ...values, acl: acl === '' ? undefined : acl === '1' })}
            choices={[
              { value: '', label: t('container.aclDefault') },
              { value: '1', label: t('word.yes') },
              { value: '0', label: t('word.no') },
            ]}
          />
        )}
        <SchemaFields
          {...common}
          names={[
            ...(bind ? [] : ['quota']),
            'replicate',
            'shared',
            ...(props.fresh && !bind ? ['keepattrs'] : []),
            'idmap',
          ]}
        />
        {bind ? null : (
          <fieldset className="ry-form-rows">
            <legend className="ry-small-heading">{t('container.mountOptions')}</legend>
            <div className="ry-form-checks">
              {mountOptions.map((option) => (
                <CheckField
                  key={option}
                  id={`option-${option}`}
                  label={option}
                  value={chosen.split(';').includes(option)}
                  onChange={() =>
                    onChange({ ...values, mountoptions: toggleOption(chosen, option) || undefined })
                  }
                />
              ))}
            </div>
          </fieldset>
        )}
      </Advanced>
    </>
  );
}

/** Edit dialogs for the cloud-init options. The module is lazy-loaded when the first dialog opens. */

import { readSshKeys } from '@ryokan/api/schema/ssh-keys.ts';
import { useState } from 'react';
import { useGuestConfig } from '../../../../api/hooks.ts';
import { useAddressWarning } from '../../../../forms/core/address-warning.ts';
import { useFields } from '../../../../forms/core/use-fields.ts';
import { CheckField, SelectField, TextField } from '../../../../forms/fields.tsx';
import { SshKeysField } from '../../../../forms/ssh-keys-field.tsx';
import { type PlainKey, useT } from '../../../../i18n/index.ts';
import { ConfigDialog } from '../../config/config-dialog.tsx';
import { changeOf } from '../../config/device-change.ts';
import {
  type Addresses,
  addressesReady,
  type CloudInitFormProps,
  hasPrefixLength,
  type Mode6,
  readAddresses,
  readKeys,
  writeAddresses,
  writeKeys,
} from './cloudinit-model.ts';
import { FilesForm } from './files-form.tsx';

const forms = {
  text: TextForm,
  password: PasswordForm,
  keys: KeysForm,
  flag: UpgradeForm,
  addresses: AddressForm,
  form: TypeForm,
  files: FilesForm,
};

export default function CloudInitDialog(props: CloudInitFormProps) {
  const Form = forms[props.row.kind];
  return <Form {...props} />;
}

/** Returns the change that sets the row's key to `text`. An empty string deletes the key. */
const changeForRow = (props: CloudInitFormProps, text: string) =>
  changeOf({ [props.row.key]: props.value }, { [props.row.key]: text });

function TextForm(props: CloudInitFormProps) {
  const t = useT();
  const [{ text }, bind] = useFields({ text: props.value ?? '' });
  return (
    <ConfigDialog {...props} change={changeForRow(props, text)}>
      <TextField
        {...bind('text')}
        name={props.row.key}
        label={props.title}
        help={props.row.help ? t(props.row.help) : undefined}
      />
    </ConfigDialog>
  );
}

/** The current password is never displayed, because the server stores only its hash. */
function PasswordForm(props: CloudInitFormProps) {
  const t = useT();
  const [{ text, remove }, bind] = useFields({ text: '', remove: false });
  const { key } = props.row;
  const change = remove ? { delete: key } : text === '' ? undefined : { [key]: text };
  return (
    <ConfigDialog {...props} change={change}>
      <TextField
        id="text"
        name={key}
        type="password"
        label={t('login.password')}
        help={props.value ? t('cloudinit.passwordKeep') : t('cloudinit.passwordHelp')}
        disabled={remove}
        value={remove ? '' : text}
        onChange={bind('text').onChange}
      />
      {props.value ? <CheckField {...bind('remove')} label={t('cloudinit.passwordRemove')} /> : null}
    </ConfigDialog>
  );
}

function KeysForm(props: CloudInitFormProps) {
  const [{ text }, bind] = useFields({ text: readKeys(props.value) });
  const keys = readSshKeys(text).lines?.join('\n');
  const isChanged = keys !== undefined && keys !== readKeys(props.value);
  return (
    <ConfigDialog {...props} change={isChanged ? changeForRow(props, writeKeys(keys)) : undefined}>
      <SshKeysField {...bind('text', 'keys')} name={props.row.key} />
    </ConfigDialog>
  );
}

function UpgradeForm(props: CloudInitFormProps) {
  const t = useT();
  const [{ on }, bind] = useFields({ on: props.value !== '0' });
  const next = on ? '1' : '0';
  return (
    <ConfigDialog {...props} change={next === (props.value ?? '1') ? undefined : { [props.row.key]: next }}>
      <CheckField
        {...bind('on', 'upgrade')}
        label={t('cloudinit.upgrade')}
        help={t('cloudinit.upgradeHelp')}
      />
    </ConfigDialog>
  );
}

const modes: Readonly<Record<Mode6, PlainKey>> = {
  none: 'cloudinit.modeNone',
  dhcp: 'cloudinit.modeDhcp',
  auto: 'cloudinit.modeAuto',
  static: 'cloudinit.modeStatic',
};

const families = [
  {
    title: 'IPv4',
    mode: 'mode4',
    modes: ['none', 'dhcp', 'static'],
    fields: [
      { key: 'ip', label: 'cloudinit.address', example: '192.0.2.10/24' },
      { key: 'gw', label: 'word.gateway', example: '192.0.2.1' },
    ],
  },
  {
    title: 'IPv6',
    mode: 'mode6',
    modes: ['none', 'auto', 'dhcp', 'static'],
    fields: [
      { key: 'ip6', label: 'cloudinit.address', example: '2001:db8::10/64' },
      { key: 'gw6', label: 'word.gateway', example: '2001:db8::1' },
    ],
  },
] as const;

function AddressForm(props: CloudInitFormProps) {
  const t = useT();
  const [addresses, setAddresses] = useState(() => readAddresses(props.value));
  const set = (part: Partial<Addresses>) => setAddresses({ ...addresses, ...part });
  const device = String(useGuestConfig(props.target).data?.[props.row.key.replace('ipconfig', 'net')]);
  const [bridge, tag] = ['bridge', 'tag'].map((name) => new RegExp(`,${name}=([^,]+)`).exec(device)?.[1]);
  const place = { ...props.target, bridge, tag };
  const warnings: Readonly<Record<string, string | undefined>> = {
    ip: useAddressWarning(place, addresses.ip),
    ip6: useAddressWarning(place, addresses.ip6),
  };
  return (
    <ConfigDialog
      {...props}
      change={addressesReady(addresses) ? changeForRow(props, writeAddresses(addresses)) : undefined}
    >
      {families.map(({ title, mode, modes: possible, fields }) => (
        <fieldset key={mode} className="ry-card">
          <legend>{title}</legend>
          <SelectField
            id={mode}
            label={t('word.ipAddresses')}
            value={addresses[mode]}
            onChange={(value) => set({ [mode]: value })}
            choices={possible.map((kind) => ({ value: kind, label: t(modes[kind]) }))}
          />
          {addresses[mode] === 'static' ? (
            <div className="ry-form-grid">
              {fields.map(({ key, label, example }) => (
                <TextField
                  key={key}
                  id={key}
                  required={key.startsWith('ip')}
                  check={(text) =>
                    key.startsWith('gw') || hasPrefixLength(text)
                      ? undefined
                      : t('cloudinit.needsPrefix', { example })
                  }
                  label={t(label)}
                  mono
                  placeholder={example}
                  warning={warnings[key]}
                  value={addresses[key]}
                  onChange={(value) => set({ [key]: value })}
                />
              ))}
            </div>
          ) : null}
        </fieldset>
      ))}
    </ConfigDialog>
  );
}

function TypeForm(props: CloudInitFormProps) {
  const t = useT();
  const [{ type }, bind] = useFields({ type: props.value ?? '' });
  return (
    <ConfigDialog {...props} change={changeForRow(props, type)}>
      <SelectField
        {...bind('type', 'citype')}
        label={t('cloudinit.type')}
        choices={{
          '': t('cloudinit.typeDefault'),
          nocloud: 'NoCloud',
          configdrive2: 'ConfigDrive v2',
          opennebula: 'OpenNebula',
        }}
      />
    </ConfigDialog>
  );
}

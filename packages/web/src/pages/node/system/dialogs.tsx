/** Dialogs that edit the time, name resolution, KSM and wake-on-LAN settings of a node. */

import type { Method, ResultOf } from '@ryokan/api/method.ts';
import { nodeDns, nodeDnsSet, nodeHosts, nodeHostsSet } from '@ryokan/api/methods/network/node-network.ts';
import { nodeConfigGet, nodeConfigSet, wakeOnLanFields } from '@ryokan/api/methods/node/node-options.ts';
import { nodeTime } from '@ryokan/api/methods/node/nodes.ts';
import { nodeTimeSync, nodeTimeSyncSet, nodeTimeZoneSet } from '@ryokan/api/methods/node/system.ts';
import { formatPropertyString, readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { type ReactNode, useState } from 'react';
import { invalidate } from '../../../api/query.ts';
import { type ApiRequest, requestOf } from '../../../api/request.ts';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { rulesOf } from '../../../forms/core/rules.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { AreaField, CheckField, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { timeZoneNames } from './time-zones.ts';

interface DialogProps<M extends Method> {
  readonly node: string;
  readonly present: ResultOf<M>;
  readonly onClose: () => void;
}

function SettingsDialog(props: {
  title: string;
  ready?: boolean;
  wide?: boolean;
  request: ApiRequest;
  /** The query that shows these settings. */
  shownBy: { readonly id: string };
  onClose: () => void;
  children: ReactNode;
}) {
  const t = useT();
  return (
    <FormDialog
      title={t('system.edit', { title: props.title })}
      ready={props.ready ?? true}
      rules={rulesOf(props.request.method)}
      wide={props.wide ?? false}
      onClose={props.onClose}
      request={props.request}
      onSubmit={(send) => send().finally(() => invalidate(props.shownBy))}
    >
      {props.children}
    </FormDialog>
  );
}

export function TimeZoneDialog({ node, present, onClose }: DialogProps<typeof nodeTime>) {
  const t = useT();
  const form = useEditForm(nodeTimeZoneSet, undefined, { timezone: present.timezone });
  const { timezone = '' } = form.values;
  return (
    <SettingsDialog
      title={t('system.timeZone')}
      ready={timezone !== ''}
      request={requestOf(nodeTimeZoneSet, { node, timezone })}
      shownBy={nodeTime}
      onClose={onClose}
    >
      <TextField
        id="system-timezone"
        {...form.text('timezone')}
        label={t('system.timeZone')}
        help={t('system.timeZoneHelp')}
        suggestions={timeZoneNames()}
        required
      />
    </SettingsDialog>
  );
}

export function TimeSyncDialog({ node, present, onClose }: DialogProps<typeof nodeTimeSync>) {
  const t = useT();
  const form = useEditForm(nodeTimeSyncSet, {
    enable: present.active,
    'ntp-servers': present.servers.join(' '),
  });
  return (
    <SettingsDialog
      title={t('system.timeSync')}
      request={requestOf(nodeTimeSyncSet, { ...form.changes, node })}
      shownBy={nodeTimeSync}
      onClose={onClose}
    >
      <CheckField id="system-sync" {...form.flag('enable')} label={t('system.syncEnable')} />
      <TextField
        id="system-servers"
        {...form.text('ntp-servers')}
        label={t('system.timeServers')}
        help={t('system.timeServersHelp')}
        mono
      />
    </SettingsDialog>
  );
}

const dnsKeys = ['dns1', 'dns2', 'dns3'] as const;

/** Trims the values and drops the empty ones. */
const filled = <K extends string>(values: Partial<Record<K, string>>): Partial<Record<K, string>> =>
  Object.fromEntries(
    Object.entries<string | undefined>(values).flatMap(([key, value]) =>
      value?.trim() ? [[key, value.trim()]] : [],
    ),
  ) as Partial<Record<K, string>>;

export function DnsDialog({ node, present, onClose }: DialogProps<typeof nodeDns>) {
  const t = useT();
  // The method replaces all settings, so it gets every value and not only the changed ones.
  const form = useEditForm(nodeDnsSet, undefined, present);
  const { search = '' } = form.values;
  return (
    <SettingsDialog
      title={t('tab.dns')}
      ready={search !== ''}
      request={requestOf(nodeDnsSet, { ...form.values, node, search })}
      shownBy={nodeDns}
      onClose={onClose}
    >
      <TextField id="system-search" label={t('system.searchDomain')} {...form.text('search')} required />
      {dnsKeys.map((key, index) => (
        <TextField
          key={key}
          id={`system-${key}`}
          label={t('system.dnsServer', { number: index + 1 })}
          {...form.text(key)}
          mono
        />
      ))}
    </SettingsDialog>
  );
}

export function HostsDialog({ node, present, onClose }: DialogProps<typeof nodeHosts>) {
  const t = useT();
  // Keep the digest of the text that the user started from, even if the query is refreshed.
  const [hosts, bind] = useFields(present);
  return (
    <SettingsDialog
      wide
      title={t('system.hosts')}
      request={requestOf(nodeHostsSet, { node, ...hosts })}
      shownBy={nodeHosts}
      onClose={onClose}
    >
      <AreaField {...bind('data', 'system-hosts')} name="data" label="/etc/hosts" rows={12} mono />
    </SettingsDialog>
  );
}

const wakeFields = [
  { key: 'mac', label: 'column.mac', help: 'system.wakeHelp.mac' },
  { key: 'bind-interface', label: 'system.wake.bind-interface', help: 'system.wakeHelp.bind-interface' },
  {
    key: 'broadcast-address',
    label: 'system.wake.broadcast-address',
    help: 'system.wakeHelp.broadcast-address',
  },
] as const;

export function WakeOnLanDialog({ node, present, onClose }: DialogProps<typeof nodeConfigGet>) {
  const t = useT();
  const [values, setValues] = useState<Partial<Record<(typeof wakeFields)[number]['key'], string>>>(() => {
    const result = readPropertyString(wakeOnLanFields, present.wakeonlan ?? '');
    return result.errors ? {} : result.value;
  });
  const form = useEditForm(nodeConfigSet, present);
  const { mac, ...sender } = filled(values);
  const wakeonlan = mac === undefined ? '' : formatPropertyString(wakeOnLanFields, { mac, ...sender });
  return (
    <SettingsDialog
      title={t('system.wakeOnLan')}
      ready={mac !== undefined || Object.keys(sender).length === 0}
      request={requestOf(nodeConfigSet, { ...form.changesWith({ wakeonlan }), node })}
      shownBy={nodeConfigGet}
      onClose={onClose}
    >
      {wakeFields.map(({ key, label, help }) => (
        <TextField
          key={key}
          id={`system-${key}`}
          label={t(label)}
          required={key === 'mac' && Object.keys(sender).length > 0}
          help={t(help)}
          value={values[key] ?? ''}
          onChange={(value) => setValues({ ...values, [key]: value })}
          mono
        />
      ))}
    </SettingsDialog>
  );
}

export const ksmLabels = {
  unset: 'system.ksmUnset',
  off: 'system.ksmOff',
  auto: 'system.ksmAuto',
  on: 'system.ksmOn',
} as const;

export function KsmDialog({ node, present, onClose }: DialogProps<typeof nodeConfigGet>) {
  const t = useT();
  const form = useEditForm(nodeConfigSet, present);
  return (
    <SettingsDialog
      title={t('system.ksm')}
      request={requestOf(nodeConfigSet, { ...form.changes, node })}
      shownBy={nodeConfigGet}
      onClose={onClose}
    >
      <SelectField
        id="system-ksm"
        label={t('system.ksmMode')}
        help={t('system.ksmHelp')}
        {...form.text('ksm')}
        choices={Object.entries(ksmLabels).map(([value, label]) => ({
          value: value === 'unset' ? '' : value,
          label: t(label),
        }))}
      />
    </SettingsDialog>
  );
}

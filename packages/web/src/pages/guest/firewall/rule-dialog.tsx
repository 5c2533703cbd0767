import { textOf } from '@ryokan/api/errors.ts';
import { clusterFirewall } from '@ryokan/api/methods/firewall/firewall.ts';
import { firewallLogLevels } from '@ryokan/api/schema/firewall.ts';
import type { GuestRef } from '../../../api/guest-kinds.ts';
import { useGuestConfig } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { rulesOf } from '../../../forms/core/rules.ts';
import { CheckField, type Choice, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { currentLanguage, useT } from '../../../i18n/index.ts';
import { japaneseMacros } from '../../../i18n/ja/firewall-macros.ts';
import { localized } from '../../../i18n/messages.ts';
import { commitFirewallChange, type FirewallTarget, type Rule } from './firewall-calls.ts';

interface Props {
  readonly target: FirewallTarget;
  /** True if the rule inserts a security group. */
  readonly group: boolean;
  /** The rule being edited, or undefined when adding a rule. */
  readonly rule?: Rule;
  readonly onClose: () => void;
}

type TextKey =
  'macro' | 'iface' | 'source' | 'dest' | 'proto' | 'dport' | 'sport' | 'icmp-type' | 'log' | 'comment';

function unusedFields(macro = '', proto = ''): readonly TextKey[] {
  if (macro !== '') return ['proto', 'dport', 'sport', 'icmp-type'];
  return /^(icmp|icmpv6|ipv6-icmp)$/i.test(proto) ? ['dport', 'sport'] : ['icmp-type'];
}

/**
 * Returns the fields that are neither shown nor submitted. A stored rule may use one nevertheless, such as a port
 * that narrows its macro. That field stays, because the rule would match other packets without it.
 */
function hiddenFields(macro: string, proto: string, rule: Rule | undefined): readonly TextKey[] {
  const kept = unusedFields(rule?.macro, rule?.proto).filter((key) => rule?.[key] !== undefined);
  return unusedFields(macro, proto).filter((key) => !kept.includes(key));
}

const plain = (values: readonly string[]): Choice[] => values.map((value) => ({ value, label: value }));

export default function RuleDialog(props: Props) {
  const t = useT();
  const { target, group, rule, onClose } = props;
  const isVnet = target.level === 'vnet';
  const { create, update } = target.calls.rules;
  const defaults = {
    type: group ? 'group' : isVnet ? 'forward' : 'in',
    action: group ? '' : 'ACCEPT',
    enable: rule ? 0 : 1,
  };
  const form = useEditForm(update, rule, defaults);
  const text = (key: TextKey) => ({ id: key, ...form.text(key) });
  const action = form.text('action').value;
  const hidden = hiddenFields(text('macro').value, text('proto').value, rule);
  const cleared = Object.fromEntries(hidden.map((key) => [key, '']));
  const required = {
    ...target.path,
    action,
    type: form.text('type').value as 'in' | 'out' | 'forward' | 'group',
  };
  const groups = useCall(clusterFirewall.groups.list, {}, { enabled: group });
  const title = rule
    ? t('firewall.ruleTitle', { pos: rule.pos })
    : t(group ? 'firewall.addGroup' : 'word.addRule');
  return (
    <FormDialog
      title={title}
      rules={rulesOf(create)}
      ready={action !== ''}
      onClose={onClose}
      request={
        rule
          ? requestOf(update, { ...form.changesWith(cleared), ...required, pos: rule.pos })
          : requestOf(create, { ...form.valuesWith(cleared), ...required })
      }
      onSubmit={(send) => commitFirewallChange(target, send())}
    >
      <CheckField id="enable" label={t('access.enabled')} {...form.flag('enable')} />
      {group ? (
        <SelectField
          id="action"
          label={t('firewall.group')}
          required
          {...form.text('action')}
          choices={[{ value: '', label: '' }, ...plain((groups.data ?? []).map((entry) => entry.group))]}
          help={groups.data?.length === 0 ? t('firewall.groupNone') : undefined}
          problem={groups.error ? localized(textOf(groups.error)) : undefined}
        />
      ) : (
        <>
          <SelectField
            id="type"
            label={t('firewall.direction')}
            {...form.text('type')}
            choices={[
              { value: 'in', label: t('firewall.in') },
              { value: 'out', label: t('firewall.out') },
              { value: 'forward', label: t('firewall.forward') },
            ].filter(({ value }) => value === rule?.type || (value === 'forward' ? !target.guest : !isVnet))}
          />
          <SelectField
            id="action"
            label={t('firewall.verdict')}
            {...form.text('action')}
            choices={plain(['ACCEPT', 'DROP', ...(isVnet ? [] : ['REJECT'])])}
          />
        </>
      )}
      {target.guest ? (
        <NetDeviceField guest={target.guest} {...text('iface')} />
      ) : target.level === 'group' || isVnet ? null : (
        <TextField label={t('firewall.iface')} mono {...text('iface')} />
      )}
      {group ? null : <PacketMatchFields hidden={hidden} text={text} />}
      <TextField label={t('access.comment')} {...text('comment')} />
    </FormDialog>
  );
}

function NetDeviceField(field: {
  guest: GuestRef;
  id: string;
  value: string;
  onChange: (value: string) => void;
}) {
  const t = useT();
  const { guest, ...rest } = field;
  const config = useGuestConfig(guest).data ?? {};
  const netDevices = Object.keys(config).filter((key) => /^net\d+$/.test(key));
  if (rest.value !== '' && !netDevices.includes(rest.value)) netDevices.push(rest.value);
  return (
    <SelectField
      label={t('word.networkDevice')}
      choices={[{ value: '', label: t('firewall.anyNetDevice') }, ...plain(netDevices.sort())]}
      {...rest}
    />
  );
}

/** Fields that define which packets the rule matches. */
function PacketMatchFields(props: {
  hidden: readonly TextKey[];
  text: (key: TextKey) => { id: string; value: string; onChange: (value: string) => void };
}) {
  const t = useT();
  const { hidden, text } = props;
  const macros = useCall(clusterFirewall.macros, {}, { staleTime: Number.POSITIVE_INFINITY }).data ?? [];
  const translated = currentLanguage() === 'ja' ? japaneseMacros : {};
  return (
    <>
      <SelectField
        label={t('firewall.macro')}
        empty={t('firewall.macroNone')}
        choices={macros.map(({ macro, descr }) => ({
          value: macro,
          label: `${macro}: ${translated[macro] ?? descr}`,
        }))}
        {...text('macro')}
      />
      {hidden.includes('proto') ? null : (
        <TextField label={t('word.protocol')} help={t('firewall.protocolHelp')} {...text('proto')} />
      )}
      {hidden.includes('icmp-type') ? null : (
        <TextField label={t('firewall.icmpType')} {...text('icmp-type')} />
      )}
      {hidden.includes('dport') ? null : (
        <TextField label={t('firewall.dport')} help={t('firewall.dportHelp')} {...text('dport')} />
      )}
      {hidden.includes('sport') ? null : <TextField label={t('firewall.sport')} {...text('sport')} />}
      <TextField label={t('firewall.source')} help={t('firewall.sourceHelp')} mono {...text('source')} />
      <TextField label={t('firewall.dest')} help={t('firewall.sourceHelp')} mono {...text('dest')} />
      <SelectField
        label={t('firewall.log')}
        choices={[{ value: '', label: t('firewall.logOff') }, ...plain(firewallLogLevels.slice(0, -1))]}
        {...text('log')}
      />
    </>
  );
}

import { textOf } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import { clusterFirewall } from '@ryokan/api/methods/firewall/firewall.ts';
import { firewallLogLevels } from '@ryokan/api/schema/firewall.ts';
import { useState } from 'react';
import type { GuestRef } from '../../../api/guest-kinds.ts';
import { useGuestConfig } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import { api } from '../../../api/session.ts';
import { rulesOf } from '../../../forms/core/rules.ts';
import { CheckField, type Choice, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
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

const texts = [
  'macro',
  'iface',
  'source',
  'dest',
  'proto',
  'dport',
  'sport',
  'icmp-type',
  'log',
  'comment',
] as const;
type TextKey = (typeof texts)[number];

/** Form state. An empty string means that the field is not set. */
type Draft = Record<TextKey, string> & { type: Rule['type']; action: string; enable: boolean };

function draftOf({ target, rule, group }: Props): Draft {
  const fields = Object.fromEntries(texts.map((key) => [key, rule?.[key] ?? ''])) as Record<TextKey, string>;
  return {
    ...fields,
    type: rule?.type ?? (group ? 'group' : target.level === 'vnet' ? 'forward' : 'in'),
    action: rule?.action ?? (group ? '' : 'ACCEPT'),
    enable: rule ? Boolean(rule.enable) : true,
  };
}

function unusedFields(macro = '', proto = ''): readonly TextKey[] {
  if (macro !== '') return ['proto', 'dport', 'sport', 'icmp-type'];
  return /^(icmp|icmpv6|ipv6-icmp)$/i.test(proto) ? ['dport', 'sport'] : ['icmp-type'];
}

/**
 * Returns the fields that are neither shown nor submitted. A stored rule may use one nevertheless, such as a port
 * that narrows its macro. That field stays, because the rule would match other packets without it.
 */
function hiddenFields(draft: Draft, rule: Rule | undefined): readonly TextKey[] {
  const kept = unusedFields(rule?.macro, rule?.proto).filter((key) => rule?.[key] !== undefined);
  return unusedFields(draft.macro, draft.proto).filter((key) => !kept.includes(key));
}

const plain = (values: readonly string[]): Choice[] => values.map((value) => ({ value, label: value }));

export default function RuleDialog(props: Props) {
  const t = useT();
  const { target, group, rule, onClose } = props;
  const [draft, setDraft] = useState(() => draftOf(props));
  const set = (fields: Partial<Draft>) => setDraft((before) => ({ ...before, ...fields }));
  const text = (key: TextKey) => ({
    id: key,
    value: draft[key],
    onChange: (value: string) => set({ [key]: value }),
  });
  const isVnet = target.level === 'vnet';
  const groups = useCall(clusterFirewall.groups.list, {}, { enabled: group });
  const title = rule
    ? t('firewall.ruleTitle', { pos: rule.pos })
    : t(group ? 'firewall.addGroup' : 'firewall.addRule');
  return (
    <FormDialog
      title={title}
      submit={t('action.save')}
      rules={rulesOf(target.calls.rules.create)}
      ready={draft.action !== ''}
      onClose={onClose}
      onSubmit={() => save(target, draft, rule)}
    >
      <CheckField
        id="enable"
        label={t('firewall.enabled')}
        value={draft.enable}
        onChange={(enable) => set({ enable })}
      />
      {group ? (
        <SelectField
          id="action"
          label={t('firewall.group')}
          required
          value={draft.action}
          onChange={(action) => set({ action })}
          choices={[{ value: '', label: '' }, ...plain((groups.data ?? []).map((entry) => entry.group))]}
          help={groups.data?.length === 0 ? t('firewall.groupNone') : undefined}
          problem={groups.error ? localized(textOf(groups.error)) : undefined}
        />
      ) : (
        <>
          <SelectField
            id="type"
            label={t('firewall.direction')}
            value={draft.type}
            onChange={(type) => set({ type })}
            choices={[
              { value: 'in', label: t('firewall.in') },
              { value: 'out', label: t('firewall.out') },
              { value: 'forward', label: t('firewall.forward') },
            ].filter(({ value }) => value === rule?.type || (value === 'forward' ? !target.guest : !isVnet))}
          />
          <SelectField
            id="action"
            label={t('firewall.verdict')}
            value={draft.action}
            onChange={(action) => set({ action })}
            choices={plain(['ACCEPT', 'DROP', ...(isVnet ? [] : ['REJECT'])])}
          />
        </>
      )}
      {target.guest ? (
        <NetDeviceField guest={target.guest} {...text('iface')} />
      ) : target.level === 'group' || isVnet ? null : (
        <TextField label={t('firewall.iface')} mono {...text('iface')} />
      )}
      {group ? null : <PacketMatchFields hidden={hiddenFields(draft, rule)} text={text} />}
      <TextField label={t('firewall.comment')} {...text('comment')} />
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
      label={t('firewall.netDevice')}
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
  return (
    <>
      <SelectField
        label={t('firewall.macro')}
        choices={[
          { value: '', label: t('firewall.macroNone') },
          ...macros.map(({ macro, descr }) => ({ value: macro, label: `${macro}: ${descr}` })),
        ]}
        {...text('macro')}
      />
      {hidden.includes('proto') ? null : (
        <TextField label={t('firewall.protocol')} help={t('firewall.protocolHelp')} {...text('proto')} />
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

/**
 * Returns the non-empty fields, except those that the form currently hides, such as the ports when a macro or
 * ICMP is selected.
 */
function submittedFields(draft: Draft, rule: Rule | undefined): Partial<Record<TextKey, string>> {
  const hidden = hiddenFields(draft, rule);
  return Object.fromEntries(
    texts.flatMap((key) => {
      const value = draft[key].trim();
      return value === '' || hidden.includes(key) ? [] : [[key, value]];
    }),
  );
}

type RuleType = 'in' | 'out' | 'forward' | 'group';

async function save(target: FirewallTarget, draft: Draft, rule: Rule | undefined): Promise<void> {
  const fields = submittedFields(draft, rule);
  const all = {
    ...target.path,
    ...fields,
    type: draft.type as RuleType,
    action: draft.action,
    enable: draft.enable ? 1 : 0,
  } as ParamsOf<FirewallTarget['calls']['rules']['create']>;
  if (!rule) return commitFirewallChange(target, api.call(target.calls.rules.create, all));
  const cleared = texts.filter((key) => rule[key] !== undefined && fields[key] === undefined);
  await commitFirewallChange(
    target,
    api.call(target.calls.rules.update, {
      ...all,
      pos: rule.pos,
      ...(rule.digest ? { digest: rule.digest } : {}),
      ...(cleared.length > 0 ? { delete: cleared.join(',') } : {}),
    }),
  );
}

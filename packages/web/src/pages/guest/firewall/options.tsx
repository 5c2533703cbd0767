import type { Method } from '@ryokan/api/method.ts';
import { firewallLogLevels } from '@ryokan/api/schema/firewall.ts';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { Panel } from '../../../components/facts.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { RowButton, ValueRow, ValueTable } from '../../../components/tables/value-table.tsx';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { NumberField, SelectField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { type PlainKey, type Translate, useT } from '../../../i18n/index.ts';
import { commitFirewallChange, type FirewallTarget, type Options } from './firewall-calls.ts';

type Key = Exclude<keyof Options | NodeKey | 'policy_forward' | 'log_level_forward', 'digest'>;
type NodeKey =
  | 'nosmurfs'
  | 'tcpflags'
  | 'protection_synflood'
  | 'log_nf_conntrack'
  | 'nf_conntrack_max'
  | 'nf_conntrack_tcp_timeout_established';

interface OptionRow {
  readonly key: Key;
  readonly label: PlainKey;
  readonly kind: 'switch' | 'policy' | 'forwardPolicy' | 'log' | 'number';
  /** Default value. An empty string means that the kernel's setting applies. */
  readonly preset: string;
}

const guestRows: readonly OptionRow[] = [
  { key: 'enable', label: 'word.firewall', kind: 'switch', preset: '0' },
  { key: 'policy_in', label: 'firewall.optionPolicyIn', kind: 'policy', preset: 'DROP' },
  { key: 'policy_out', label: 'firewall.optionPolicyOut', kind: 'policy', preset: 'ACCEPT' },
  { key: 'log_level_in', label: 'firewall.logLevelIn', kind: 'log', preset: 'nolog' },
  { key: 'log_level_out', label: 'firewall.logLevelOut', kind: 'log', preset: 'nolog' },
  { key: 'dhcp', label: 'firewall.optionDhcp', kind: 'switch', preset: '1' },
  { key: 'ndp', label: 'firewall.optionNdp', kind: 'switch', preset: '1' },
  { key: 'radv', label: 'firewall.optionRadv', kind: 'switch', preset: '0' },
  { key: 'macfilter', label: 'firewall.optionMacfilter', kind: 'switch', preset: '1' },
  { key: 'ipfilter', label: 'firewall.optionIpfilter', kind: 'switch', preset: '0' },
];

const common = guestRows.filter(({ key }) => /^(policy_in|policy_out|log_level_in|log_level_out)$/.test(key));

/** Option rows for each level. Nodes have no policy options, because they use the datacenter's policies. */
const rowsOf: Readonly<Record<FirewallTarget['level'], readonly OptionRow[]>> = {
  guest: guestRows,
  group: [],
  vnet: [
    { key: 'enable', label: 'word.firewall', kind: 'switch', preset: '0' },
    { key: 'policy_forward', label: 'firewall.optionPolicyForward', kind: 'forwardPolicy', preset: 'ACCEPT' },
    { key: 'log_level_forward', label: 'firewall.logLevelForward', kind: 'log', preset: 'nolog' },
  ],
  datacenter: [
    { key: 'enable', label: 'word.firewall', kind: 'switch', preset: '0' },
    ...common.filter(({ kind }) => kind === 'policy'),
  ],
  node: [
    { key: 'enable', label: 'word.firewall', kind: 'switch', preset: '1' },
    ...common.filter(({ kind }) => kind === 'log'),
    { key: 'ndp', label: 'firewall.optionNdp', kind: 'switch', preset: '1' },
    { key: 'nosmurfs', label: 'firewall.optionSmurfs', kind: 'switch', preset: '1' },
    { key: 'tcpflags', label: 'firewall.optionTcpFlags', kind: 'switch', preset: '0' },
    { key: 'protection_synflood', label: 'firewall.optionSynFlood', kind: 'switch', preset: '0' },
    { key: 'log_nf_conntrack', label: 'firewall.optionLogConnections', kind: 'switch', preset: '0' },
    { key: 'nf_conntrack_max', label: 'firewall.optionMaxConnections', kind: 'number', preset: '' },
    {
      key: 'nf_conntrack_tcp_timeout_established',
      label: 'firewall.optionTcpTimeout',
      kind: 'number',
      preset: '',
    },
  ],
};

const values: Readonly<Record<Exclude<OptionRow['kind'], 'number'>, readonly string[]>> = {
  switch: ['1', '0'],
  policy: ['ACCEPT', 'DROP', 'REJECT'],
  forwardPolicy: ['ACCEPT', 'DROP'],
  log: firewallLogLevels,
};

function valueText(t: Translate, kind: OptionRow['kind'], value: string): string {
  if (kind === 'switch') return value === '1' ? t('access.enabled') : t('word.disabled');
  return value === 'nolog' ? t('firewall.logOff') : value;
}

const optionValue = (options: Options, { key }: OptionRow): string | number | undefined =>
  (options as Readonly<Partial<Record<Key, string | number>>>)[key];

const defaultText = (t: Translate, { kind, preset }: OptionRow): string =>
  preset === ''
    ? t('firewall.defaultOfKernel')
    : t('firewall.default', { value: valueText(t, kind, preset) });

export function FirewallOptions({ target }: { target: FirewallTarget }) {
  const t = useT();
  const answer = useCall(target.calls.options.get, target.path);
  const [open, setOpen] = useState<OptionRow>();
  return (
    <Panel title={t('firewall.options')}>
      <Loaded answer={answer}>
        {(options) => (
          <>
            <ValueTable label={t('firewall.options')} name={t('options.option')} value={t('word.value')}>
              {rowsOf[target.level].map((row) => {
                const name = t(row.label);
                const value = optionValue(options, row);
                return (
                  <ValueRow
                    key={row.key}
                    name={name}
                    onOpen={target.mayChange ? () => setOpen(row) : undefined}
                    actions={
                      <RowButton
                        text={t('action.edit')}
                        label={t('firewall.edit', { name })}
                        disabled={!target.mayChange}
                        onClick={() => setOpen(row)}
                      />
                    }
                  >
                    {value === undefined ? defaultText(t, row) : valueText(t, row.kind, String(value))}
                  </ValueRow>
                );
              })}
            </ValueTable>
            {open ? (
              <OptionDialog target={target} row={open} options={options} onClose={() => setOpen(undefined)} />
            ) : null}
          </>
        )}
      </Loaded>
    </Panel>
  );
}

function OptionDialog(props: {
  target: FirewallTarget;
  row: OptionRow;
  options: Options;
  onClose: () => void;
}) {
  const t = useT();
  const { target, row, onClose } = props;
  const method: Method = target.calls.options.set;
  const form = useEditForm(method, props.options);
  const field = { id: 'value', ...form.text(row.key) };
  return (
    <FormDialog
      title={t(row.label)}
      onClose={onClose}
      request={requestOf(method, { ...target.path, ...form.changes })}
      onSubmit={(send) => commitFirewallChange(target, send())}
    >
      {row.kind === 'number' ? (
        <NumberField {...field} label={t('word.value')} min={1} help={defaultText(t, row)} />
      ) : (
        <SelectField
          {...field}
          label={t('word.value')}
          empty={defaultText(t, row)}
          choices={values[row.kind].map((choice) => ({
            value: choice,
            label: valueText(t, row.kind, choice),
          }))}
        />
      )}
    </FormDialog>
  );
}

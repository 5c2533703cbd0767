/** The contents of the three steps of the guided setup. */
import { Button, HelperText, HelperTextItem } from '@patternfly/react-core';
import type { ResultOf } from '@ryokan/api/method.ts';
import {
  type cephSetupPlan,
  type cephSetupState,
  isIncludedInAllDisks,
} from '@ryokan/api/methods/ceph/setup.ts';
import { textIn, textsIn } from '@ryokan/api/text.ts';
import { Facts } from '../../../components/facts.tsx';
import { CheckField, type Choice, SelectField, TextField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { useFormat } from '../../../util/use-format.ts';
import { describeDisk } from '../fields.tsx';

type SetupState = ResultOf<typeof cephSetupState>;
type NodeRow = SetupState['nodes'][number];

export interface StorageChoices {
  /** Each entry has the form `NODE:DEVICE`. */
  readonly disks: readonly string[];
  readonly name: string;
  readonly encrypted: boolean;
}

const unusedDisks = ({ inventory }: NodeRow) => inventory?.disks.filter(({ osd }) => !osd) ?? [];

export const selectableDisks = (
  { nodes }: SetupState,
  matches: (disk: { type: string }) => boolean = () => true,
): string[] =>
  nodes.flatMap((row) =>
    unusedDisks(row)
      .filter(matches)
      .map(({ devpath }) => `${row.node}:${devpath}`),
  );

export function NetworkStep(props: {
  state: SetupState;
  network: string;
  replication: string;
  onNetwork: (network: string) => void;
  onReplication: (network: string) => void;
}) {
  const t = useT();
  const format = useFormat();
  const { networks } = props.state;
  const choices = networks.map(({ network, complete, nodes, mtu, speed }): Choice => {
    const facts = complete
      ? [speed && `${format.number(speed / 1000, speed % 1000 ? 1 : 0)} Gbit/s`, `MTU ${mtu}`]
      : [t('ceph.setup.onlyOn', { nodes: nodes.join(', ') })];
    return { value: network, label: `${network} (${facts.filter(Boolean).join(', ')})`, disabled: !complete };
  });
  const warningOf = (chosen: string) =>
    networks.find(({ network }) => network === chosen)?.['cluster-link']
      ? t('ceph.setup.sharedLink')
      : undefined;
  return (
    <>
      <SelectField
        id="setup-network"
        label={t('ceph.network')}
        help={t('ceph.setup.networkHelp')}
        warning={warningOf(props.network)}
        value={props.network}
        onChange={props.onNetwork}
        choices={choices}
      />
      <SelectField
        id="setup-cluster-network"
        label={t('ceph.clusterNetwork')}
        help={t('ceph.setup.clusterNetworkHelp')}
        warning={warningOf(props.replication)}
        value={props.replication}
        onChange={props.onReplication}
        empty={t('ceph.setup.sameNetwork')}
        choices={choices.filter(({ value }) => value !== props.network)}
      />
    </>
  );
}

export function DisksStep(props: {
  state: SetupState;
  value: StorageChoices;
  onChange: (value: StorageChoices) => void;
}) {
  const t = useT();
  const format = useFormat();
  const { state, value, onChange } = props;
  const selectAll = () =>
    onChange({ ...value, disks: [...value.disks, ...selectableDisks(state, isIncludedInAllDisks)] });
  const toggle = (disk: string, isOn: boolean) =>
    onChange({
      ...value,
      disks: isOn ? [...value.disks, disk] : value.disks.filter((other) => other !== disk),
    });
  return (
    <>
      <p>
        {t('ceph.setup.disksHelp')}{' '}
        <Button variant="link" isInline onClick={selectAll}>
          {t('table.chooseAll')}
        </Button>
      </p>
      {state.nodes.map((row) => (
        <fieldset key={row.node} className="ry-form-rows ry-ceph-disks">
          <legend className="ry-small-heading">{row.node}</legend>
          {unusedDisks(row).map((disk) => {
            const key = `${row.node}:${disk.devpath}`;
            return (
              <CheckField
                key={key}
                id={`setup-${key}`}
                label={describeDisk(disk, format)}
                warning={
                  disk['system-disk'] && value.disks.includes(key) ? t('ceph.setup.systemDisk') : undefined
                }
                value={value.disks.includes(key)}
                onChange={(isOn) => toggle(key, isOn)}
              />
            );
          })}
          {unusedDisks(row).length === 0 ? (
            <p className="ry-subtle">
              {localized(textIn(row, 'error') ?? t('ceph.osd.noDisks', { node: row.node }))}
            </p>
          ) : null}
        </fieldset>
      ))}
      <TextField
        id="setup-name"
        label={t('ceph.setup.name')}
        required
        mono
        value={value.name}
        onChange={(name) => onChange({ ...value, name: name.trim() })}
      />
      <CheckField
        id="setup-encrypted"
        label={t('ceph.encrypt')}
        help={t('ceph.encryptHelp')}
        value={value.encrypted}
        onChange={(encrypted) => onChange({ ...value, encrypted })}
      />
    </>
  );
}

/** In the order in which they are listed. */
const results = [
  ['blocker', 'error', 'alert.danger'],
  ['warning', 'warning', 'alert.warning'],
  ['ok', 'success', 'alert.success'],
] as const;

export function PlanStep({ plan }: { plan: ResultOf<typeof cephSetupPlan> }) {
  const t = useT();
  const format = useFormat();
  const nodes = plan.nodes.map(({ node, install, monitor, manager, disks }) => {
    const parts = [
      install && t('ceph.step.install'),
      monitor && t('ceph.monitor'),
      manager && t('ceph.manager'),
      disks.length > 0 && t('ceph.setup.osdsOn', { disks: disks.join(', ') }),
    ];
    return [node, parts.filter(Boolean).join(' · ') || '–'] as const;
  });
  const failures = textsIn(plan, 'survives').map((text) => <p key={String(text)}>{localized(text)}</p>);
  return (
    <>
      <HelperText>
        {results.flatMap(([result, variant, spoken]) =>
          plan.checks
            .filter((check) => check.result === result)
            .map((check) => (
              <HelperTextItem key={check.text} variant={variant} screenReaderText={t(spoken)}>
                {localized(textIn(check, 'text') ?? '')}
              </HelperTextItem>
            )),
        )}
      </HelperText>
      <Facts
        rows={[
          [
            t('ceph.usable'),
            t('ceph.setup.usableOf', { usable: format.bytes(plan.usable), raw: format.bytes(plan.raw) }),
          ],
          [t('ceph.worstFailure'), format.bytes(plan['usable-after-failure'])],
          [t('ceph.setup.failures'), failures.length > 0 ? failures : undefined],
          [t('ceph.network'), plan.network],
          ...nodes,
        ]}
      />
    </>
  );
}

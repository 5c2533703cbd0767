/** Leads from the address of a portal to a shared LVM storage on all nodes. */

import { Radio } from '@patternfly/react-core';
import type { ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import { clusterSanStatus, type SanLun, sanProbe } from '@ryokan/api/methods/storage/san.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { useNodeNames } from '../../api/hooks.ts';
import { useCall } from '../../api/query.ts';
import { api } from '../../api/session.ts';
import { CodeBlock } from '../../components/code-block.tsx';
import { Alert } from '../../components/feedback/alert.tsx';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { ChecksField } from '../../forms/checks-field.tsx';
import { rulesOf } from '../../forms/core/rules.ts';
import { useChoice } from '../../forms/core/shown-state.ts';
import { StepDialog, type StepProps } from '../../forms/core/step-dialog.tsx';
import { useFields } from '../../forms/core/use-fields.ts';
import { SelectField, TextField } from '../../forms/fields.tsx';
import { stayOpen } from '../../forms/form-dialog.tsx';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';
import { useFormat } from '../../util/use-format.ts';
import { useConfirmStep } from './confirm-step.tsx';
import { contentOf, pathsOf, userOf } from './lun.ts';
import './san.css';

const steps = ['storageOption.portal', 'san.lun', 'storageWizard.confirm'] as const;
type Step = (typeof steps)[number];
type Probe = ResultOf<typeof sanProbe> & { readonly connection: ParamsOf<typeof sanProbe> };

export default function SanWizard({ onClose }: { onClose: () => void }) {
  const t = useT();
  const allNodes = useNodeNames();
  const [step, setStep] = useState<Step>('storageOption.portal');
  const [chosenNodes, setNodes] = useState<readonly string[]>();
  const [{ portal, wwid }, bind, set] = useFields({ portal: '', wwid: '' });
  const [probe, setProbe] = useState<Probe>();
  const targets = probe && !probe.luns ? probe.targets : [];
  const [target, setTarget] = useChoice(targets.map((entry) => entry.target));
  const lun = probe?.luns?.find((entry) => entry.wwid === wwid);
  const nodes = chosenNodes ?? allNodes;
  const connection = { node: nodes[0] ?? '', ...(portal.trim() ? { portal: portal.trim() } : {}) };
  const confirmation = useConfirmStep(lun, {
    ...(probe?.connection ?? connection),
    ...(nodes.length < allNodes.length ? { nodes: nodes.join(',') } : {}),
  });
  const go = async (to: Step) => {
    setStep(to);
    confirmation.reset();
    return stayOpen;
  };
  const scan = async () => {
    const chosen = targets.find((entry) => entry.target === target);
    const request = { ...connection, ...(chosen ? { target, transport: chosen.transport } : {}) };
    const result = await api.call(sanProbe, request);
    setProbe({ ...result, connection: request });
    set({ wwid: '' });
    return result.luns || result.targets.length === 0 ? go('san.lun') : stayOpen;
  };
  const back = (to: Step) => [{ text: t('word.back'), run: () => go(to) }];
  const pages: Record<Step, StepProps> = {
    'storageOption.portal': {
      submit: t('word.next'),
      ready: true,
      rules: rulesOf(sanProbe),
      checks: nodes.length > 0 ? [] : [{ state: 'error', text: t('storageWizard.noNodes') }],
      onSubmit: scan,
      children: (
        <>
          <TextField
            id="san-portal"
            label={t('storageOption.portal')}
            help={t('san.portalHelp')}
            placeholder="192.0.2.1"
            mono
            value={portal}
            onChange={(value) => {
              set({ portal: value });
              setProbe(undefined);
            }}
          />
          {targets.length > 1 ? (
            <SelectField
              id="san-target"
              label={t('storageOption.target')}
              help={t('san.targetHelp')}
              value={target}
              choices={targets.map(({ target: value }) => ({ value, label: value }))}
              onChange={setTarget}
            />
          ) : null}
          {allNodes.length > 1 ? (
            <ChecksField
              id="san-node"
              title={t('word.nodes')}
              choices={allNodes}
              chosen={nodes}
              onChange={setNodes}
            />
          ) : null}
          <Initiators nodes={nodes} />
        </>
      ),
    },
    'san.lun': {
      submit: t('word.next'),
      ready: lun !== undefined,
      checks: probe?.luns?.length ? [] : [{ state: 'error', text: t('san.noLunsHelp') }],
      others: back('storageOption.portal'),
      onSubmit: () => go('storageWizard.confirm'),
      children: <LunList luns={probe?.luns ?? []} {...bind('wwid')} />,
    },
    'storageWizard.confirm': { ...confirmation.page, others: back('san.lun') },
  };
  return (
    <StepDialog
      title={t('storage.connectSan')}
      steps={steps}
      current={step}
      onClose={onClose}
      {...pages[step]}
    />
  );
}

function Initiators({ nodes }: { nodes: readonly string[] }) {
  const t = useT();
  const answer = useCall(clusterSanStatus, {});
  return (
    <Loaded answer={answer}>
      {(status) => {
        const lines = nodes.flatMap((node) => {
          const names = [
            status.nodes[node]?.['iscsi-initiator-name'],
            status.nodes[node]?.['nvme-host-nqn'],
          ].filter(Boolean);
          return (names.length > 0 ? names : [t('state.unknown')]).map((name) => `${node}: ${name}`);
        });
        const errors = nodes.flatMap((node) => textIn(status.nodes[node] ?? {}, 'error') ?? []);
        return (
          <>
            <CodeBlock title={t('san.admit')} text={lines.join('\n')} />
            {[...new Set(errors.map((error) => localized(error)))].map((title) => (
              <Alert key={title} isInline variant="warning" title={title} />
            ))}
          </>
        );
      }}
    </Loaded>
  );
}

function LunList(props: { luns: readonly SanLun[]; value: string; onChange: (wwid: string) => void }) {
  const t = useT();
  const format = useFormat();
  return props.luns.map((lun, index) => (
    <Radio
      key={lun.wwid}
      id={`san-lun-${index}`}
      name="san-lun"
      className="ry-san-text"
      label={`${format.bytes(lun.size)} · ${contentOf(lun, t)}`}
      description={[lun.wwid, lun.vendor, lun.model, pathsOf(lun, t)].filter(Boolean).join(' · ')}
      isDisabled={userOf(lun) !== undefined}
      isChecked={props.value === lun.wwid}
      onChange={() => props.onChange(lun.wwid)}
    />
  ));
}

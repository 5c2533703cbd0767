/** The guided setup of Ceph for the whole cluster. */
import type { ResultOf } from '@ryokan/api/method.ts';
import {
  type CephSetupChoices,
  cephSetupPlan,
  cephSetupStart,
  type cephSetupState,
  defaultCephPool,
} from '@ryokan/api/methods/ceph/setup.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { describeError } from '../../../components/feedback/error-notice.tsx';
import { rulesOf } from '../../../forms/core/rules.ts';
import { useChoice } from '../../../forms/core/shown-state.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { DialogSteps } from '../../../forms/dialog-steps.tsx';
import { type Check, FormDialog, stayOpen } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { refreshCeph } from '../use-ceph.ts';
import { networkChoices } from './network-choices.ts';
import { DisksStep, NetworkStep, PlanStep, type StorageChoices, selectableDisks } from './setup-steps.tsx';

type SetupState = ResultOf<typeof cephSetupState>;

const steps = ['plot.network', 'tab.disks', 'ceph.setup.review'] as const;
type Step = (typeof steps)[number];

export function SetupWizard({ state, onClose }: { state: SetupState; onClose: () => void }) {
  const t = useT();
  const earlier = state.run?.choices;
  const [step, setStep] = useState<Step>(earlier ? 'tab.disks' : 'plot.network');
  const networks = state.networks.filter(({ complete }) => complete).map(({ network }) => network);
  const [network, setNetwork] = useChoice(networks, earlier?.network);
  const [replication, setReplication] = useChoice(
    ['', ...networks.filter((other) => other !== network)],
    earlier?.['cluster-network'],
  );
  const [{ storage }, bind] = useFields({
    storage: {
      // The disks of a failed setup are not preselected, because their names may have changed since.
      disks: [],
      name: earlier?.name ?? defaultCephPool,
      encrypted: Boolean(earlier?.encrypted),
    } as StorageChoices,
  });
  const disks = selectableDisks(state).filter((disk) => storage.disks.includes(disk));
  const choices: CephSetupChoices = {
    ...storage,
    ...networkChoices(network, replication, earlier),
    disks: disks.join(','),
  };
  const [previous, next] = [steps[steps.indexOf(step) - 1], steps[steps.indexOf(step) + 1]];
  const plan = useCall(cephSetupPlan, choices, { enabled: !next, staleTime: 0 });
  const again = { text: t('ceph.setup.checkAgain'), run: () => plan.refetch() };
  const checks: Readonly<Record<Step, Check[]>> = {
    'plot.network': [
      ...nodeProblems(state),
      ...(network ? [] : [{ state: 'error', text: t('ceph.setup.noNetwork') } as const]),
    ],
    'tab.disks': disks.length > 0 ? [] : [{ state: 'info', text: t('ceph.setup.chooseDisks') }],
    'ceph.setup.review': plan.error
      ? [{ state: 'error', text: describeError(plan.error, t).text, remedy: again }]
      : plan.data?.ready === 0
        ? [{ state: 'error', text: t('ceph.setup.blocked'), remedy: again }]
        : [],
  };
  const go = async (to: Step) => {
    setStep(to);
    return stayOpen;
  };
  return (
    <FormDialog
      wide
      title={t('ceph.setup')}
      header={<DialogSteps label={t('ceph.setup.steps')} steps={steps} current={step} />}
      submit={t(next ? 'word.next' : 'ceph.setup.start')}
      ready={step !== 'tab.disks' || (disks.length > 0 && storage.name !== '')}
      rules={rulesOf(cephSetupStart)}
      checks={checks[step]}
      checking={!next && plan.isFetching}
      others={previous ? [{ text: t('word.back'), run: () => go(previous) }] : []}
      failed=""
      onClose={onClose}
      request={!next && requestOf(cephSetupStart, choices)}
      onSubmit={(send) => (next ? go(next) : send().finally(refreshCeph))}
    >
      {step === 'plot.network' ? (
        <NetworkStep
          state={state}
          network={network}
          replication={replication}
          onNetwork={setNetwork}
          onReplication={setReplication}
        />
      ) : null}
      {step === 'tab.disks' ? <DisksStep state={state} {...bind('storage')} /> : null}
      {!next && plan.data ? <PlanStep plan={plan.data} /> : null}
    </FormDialog>
  );
}

/** Reports early the nodes that cannot take part. The plan decides whether they block the setup. */
function nodeProblems({ nodes }: SetupState): Check[] {
  return nodes.flatMap((row) => {
    const problem = row.inventory ? textIn(row.inventory, 'blocker') : textIn(row, 'error');
    return problem ? [{ state: 'warning', text: `${row.node}: ${localized(problem)}` }] : [];
  });
}

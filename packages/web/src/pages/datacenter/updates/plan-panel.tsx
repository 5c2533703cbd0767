import { Button } from '@patternfly/react-core';
import { clusterUpdatePlan, clusterUpdateStart } from '@ryokan/api/methods/cluster/cluster-update.ts';
import { nodeAptRefresh } from '@ryokan/api/methods/node/packages.ts';
import { textIn, textsIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { useOnlineNodeNames } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { run } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Facts, Panel } from '../../../components/facts.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { useFields } from '../../../forms/core/use-fields.ts';
import { SelectField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { useUpdateTasks } from '../../node/updates/use-update-tasks.ts';
import { ConsentFields, GuestLines, HeldLine, noConsents, type Plan } from './parts.tsx';

const rebootModes = ['auto', 'always', 'never'] as const;

const rebootLabels = {
  auto: 'updates.reboot.auto',
  always: 'updates.reboot.always',
  never: 'updates.reboot.never',
} as const;

const canStart = ({ nodes }: Plan): boolean =>
  nodes.some(({ skip }) => !skip) && nodes.every(({ blockers }) => blockers.length === 0);

export function PlanPanel() {
  const t = useT();
  const nodes = useOnlineNodeNames();
  const isBusy = useUpdateTasks();
  const [{ consents, reboot }, bind, set] = useFields({
    consents: noConsents,
    reboot: 'auto' as (typeof rebootModes)[number],
  });
  const [confirmed, setConfirmed] = useState<Plan>();
  const options = { ...consents, reboot };
  const plan = useCall(clusterUpdatePlan, options);
  const refresh = () => {
    for (const node of nodes) void run(t('updates.refreshFailed'), () => api.call(nodeAptRefresh, { node }));
  };
  const interrupted = confirmed?.nodes
    .flatMap(({ guests }) => guests)
    .filter(({ action }) => action !== 'migrate');
  return (
    <Panel
      title={t('updates.plan')}
      actions={
        <Button size="sm" variant="secondary" isDisabled={isBusy} onClick={refresh}>
          {t('updates.refreshAll')}
        </Button>
      }
    >
      <div className="ry-updates-stack">
        <Loaded answer={plan}>
          {({ nodes: rows }) => (
            <Facts
              rows={rows.map((row) => [
                row.node,
                <NodePlan key={row.node} row={row} mayReboot={reboot !== 'never'} />,
              ])}
            />
          )}
        </Loaded>
        <div className="ry-updates-lines">
          <SelectField
            id="reboot"
            label={t('word.reboot')}
            value={reboot}
            onChange={(value) => set({ reboot: rebootModes.find((mode) => mode === value) ?? 'auto' })}
            choices={rebootModes.map((value) => ({ value, label: t(rebootLabels[value]) }))}
          />
          <ConsentFields {...bind('consents')} />
        </div>
        <div>
          <Button
            isDisabled={isBusy || !plan.data || !canStart(plan.data)}
            onClick={() => setConfirmed(plan.data)}
          >
            {t('updates.start')}
          </Button>
        </div>
      </div>
      {confirmed ? (
        <ConfirmDialog
          title={t('updates.startTitle')}
          confirm={t('updates.start')}
          onClose={() => setConfirmed(undefined)}
          request={requestOf(clusterUpdateStart, { ...options, digest: confirmed.digest })}
        >
          <p>{t('updates.startBody')}</p>
          {interrupted?.length ? (
            <p>{t('updates.interrupts', { guests: interrupted.map(({ vmid }) => vmid).join(', ') })}</p>
          ) : null}
        </ConfirmDialog>
      ) : null}
    </Panel>
  );
}

function NodePlan({ row, mayReboot }: { row: Plan['nodes'][number]; mayReboot: boolean }) {
  const t = useT();
  const { updates, security, removals } = row;
  const kernelWarning = textIn(row, 'kernel-warning');
  if (row.skip && !kernelWarning && !row.held?.length && !row['lists-outdated'] && !row['reboot-required'])
    return <Badge tone="good">{t('updates.upToDate')}</Badge>;
  return (
    <div className="ry-updates-lines">
      {updates > 0 || (!row.skip && row.blockers.length === 0) ? (
        <span>{t('updates.counts', { updates, security })}</span>
      ) : null}
      {row['reboot-required'] ? <Badge tone="warn">{t('updates.needsReboot')}</Badge> : null}
      {removals.length > 0 ? <span>{t('updates.removals', { packages: removals.join(', ') })}</span> : null}
      {row['lists-outdated'] ? <Badge tone="warn">{t('updates.outdatedLists')}</Badge> : null}
      <HeldLine packages={row.held} />
      {mayReboot && !row.skip && row['reboot-expected'] === 0 && row.blockers.length === 0 ? (
        <span>{t('updates.guestsStay')}</span>
      ) : null}
      <GuestLines guests={row.guests} />
      {kernelWarning ? <Alert isInline isPlain variant="warning" title={localized(kernelWarning)} /> : null}
      {textsIn(row, 'blockers').map((text) => (
        <Alert key={String(text)} isInline isPlain variant="danger" title={localized(text)} />
      ))}
    </div>
  );
}

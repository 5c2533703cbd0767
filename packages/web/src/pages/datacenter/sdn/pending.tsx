/** The pending SDN changes, and the dialogs that apply or discard them. */
import { Button } from '@patternfly/react-core';
import type { ResultOf } from '@ryokan/api/method.ts';
import { sdnApply, sdnDryRun, sdnPending, sdnRollback, sdnUnlock } from '@ryokan/api/methods/sdn/apply.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { useOnlineNodeNames, useTasks } from '../../../api/hooks.ts';
import { useCan } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { CodeBlock } from '../../../components/code-block.tsx';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { ErrorNotice } from '../../../components/feedback/error-notice.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { RunningTasks } from '../../../components/feedback/running-tasks.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { optionLabel, stateLabel } from './labels.ts';
import { polled, refreshSdn } from './refresh.ts';
import { Scope } from './scope.tsx';

type State = ResultOf<typeof sdnPending>;

const checksOf = ({ problems }: State) =>
  problems.map((problem) => ({
    state: problem.severity,
    text: `${problem.id}: ${localized(textIn(problem, 'message') ?? '')}`,
  }));

export function Pending() {
  const t = useT();
  const can = useCan();
  const { data, error } = useCall(sdnPending, {}, polled);
  const running = useTasks().filter(
    ({ type, endtime }) => type === sdnApply.task?.type && endtime === undefined,
  );
  const [open, setOpen] = useState<'apply' | 'discard' | 'unlock'>();
  const close = () => setOpen(undefined);
  if (!data) return error ? <ErrorNotice error={error} /> : null;
  const mayApply = can('/sdn', 'SDN.Allocate');
  const isBlocked = !mayApply || data.locked === 1;
  const buttons = (
    <span className="ry-inline-list">
      <Button size="sm" isDisabled={isBlocked} onClick={() => setOpen('apply')}>
        {t('sdn.review')}
      </Button>
      <Button size="sm" variant="secondary" isDisabled={isBlocked} onClick={() => setOpen('discard')}>
        {t('sdn.discard')}
      </Button>
    </span>
  );
  return (
    <>
      <RunningTasks tasks={running} />
      {data.locked ? (
        <Alert isInline variant="warning" title={t('sdn.locked')}>
          <Button size="sm" variant="secondary" isDisabled={!mayApply} onClick={() => setOpen('unlock')}>
            {t('sdn.unlock')}
          </Button>
        </Alert>
      ) : null}
      {data.changes.length > 0 && running.length === 0 ? (
        <Alert isInline variant="info" title={t('sdn.pending', { number: data.changes.length })}>
          {mayApply ? buttons : t('sdn.askToApply')}
        </Alert>
      ) : null}
      {data.problems.length > 0 ? (
        <Alert
          isInline
          isExpandable
          variant="warning"
          title={t('sdn.problems', { number: data.problems.length })}
        >
          {checksOf(data).map(({ text }) => (
            <p key={text}>{text}</p>
          ))}
        </Alert>
      ) : null}
      {open === 'apply' ? <ApplyDialog state={data} onClose={close} /> : null}
      {open === 'discard' ? (
        <ConfirmDialog
          title={t('sdn.discard')}
          confirm={t('sdn.discard')}
          onClose={close}
          request={requestOf(sdnRollback, {})}
          refresh={refreshSdn}
        >
          <p>{t('sdn.discardBody')}</p>
          <Changes state={data} />
        </ConfirmDialog>
      ) : null}
      {open === 'unlock' ? (
        <ConfirmDialog
          title={t('sdn.unlock')}
          confirm={t('sdn.unlock')}
          onClose={close}
          request={requestOf(sdnUnlock, { force: true })}
          refresh={refreshSdn}
        >
          <p>{t('sdn.unlockBody')}</p>
        </ConfirmDialog>
      ) : null}
    </>
  );
}

function Changes({ state }: { state: State }) {
  const t = useT();
  return (
    <ul>
      {state.changes.map((change) => (
        <li key={`${change.kind}/${change.id}`}>
          {optionLabel(t, change.kind)} <span className="ry-id">{change.id}</span>:{' '}
          {stateLabel(t, change.state)}
        </li>
      ))}
    </ul>
  );
}

function ApplyDialog({ state, onClose }: { state: State; onClose: () => void }) {
  const t = useT();
  const can = useCan();
  const nodes = useOnlineNodeNames().filter((node) => can(`/nodes/${node}`, 'Sys.Audit'));
  return (
    <FormDialog
      wide
      title={t('sdn.review')}
      submit={t('sdn.apply')}
      checks={checksOf(state)}
      onClose={onClose}
      request={requestOf(sdnApply, {})}
    >
      <p>{t('sdn.applyBody')}</p>
      <Changes state={state} />
      {nodes.length > 0 ? (
        <Scope label={t('column.node')} names={nodes}>
          {(node) => <Diff node={node} />}
        </Scope>
      ) : null}
    </FormDialog>
  );
}

function Diff({ node }: { node: string }) {
  const t = useT();
  const answer = useCall(sdnDryRun, { node }, { staleTime: 0 });
  return (
    <Loaded answer={answer}>
      {(diffs) => (
        <CodeBlock
          title={t('sdn.diff')}
          text={[diffs['interfaces-diff'], diffs['frr-diff']].filter(Boolean).join('\n') || t('sdn.noDiff')}
        />
      )}
    </Loaded>
  );
}

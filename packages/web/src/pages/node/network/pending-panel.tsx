import { Button } from '@patternfly/react-core';
import { nodeNetworkDiscard } from '@ryokan/api/methods/network/node-network.ts';
import {
  nodeNetworkApply,
  nodeNetworkChange,
  nodeNetworkKeep,
  nodeNetworkRevert,
} from '@ryokan/api/methods/network/node-network-trial.ts';
import { taskStatus } from '@ryokan/api/methods/node/tasks.ts';
import { textFromWire, textsIn } from '@ryokan/api/text.ts';
import { useCallback, useEffect, useState } from 'react';
import { retryOnNewConnection } from '../../../api/new-connection.ts';
import { run } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { Panel } from '../../../components/facts.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized, localizedLine } from '../../../i18n/messages.ts';
import {
  commitNetworkChange,
  type Interface,
  type PendingChange,
  refreshNetwork,
  type Trial,
} from './calls.ts';
import { NetworkDiff } from './network-diff.tsx';

interface Props {
  readonly node: string;
  readonly change: PendingChange;
  readonly interfaces: readonly Interface[];
  readonly mayChange: boolean;
}

const isTrialRunning = (trial: Trial | undefined): boolean =>
  trial !== undefined && !['kept', 'reverted', 'failed'].includes(trial.phase);

/** A change that was applied from this page. */
interface Applied {
  readonly upid: string;
  /** Code for confirming the change through a different address of the node. */
  readonly code: string;
}

/** Shows the diff and problems of the pending network config, and the confirmation countdown after Apply. */
export function PendingPanel({ node, change, interfaces, mayChange }: Props) {
  const t = useT();
  const [applied, setApplied] = useState<Applied>();
  const end = useCallback(() => {
    void refreshNetwork().then(() => setApplied(undefined));
  }, []);
  const { diff, problems, trial } = change;
  if (isTrialRunning(trial) || applied)
    return (
      <TrialPanel
        node={node}
        applied={applied}
        addresses={interfaces.flatMap(({ cidr }) => (cidr ? [cidr.split('/')[0] ?? ''] : []))}
        onEnd={end}
      />
    );
  if (diff.length === 0)
    return problems.length > 0 ? (
      <Panel title={t('hostNetwork.currentProblems')} className="ry-span">
        <Problems problems={problems} />
      </Panel>
    ) : null;
  const apply = async () => {
    const code = crypto
      .getRandomValues(new Uint8Array(16))
      .reduce((text, byte) => text + byte.toString(16).padStart(2, '0'), '');
    const upid = await run(t('hostNetwork.applyFailed'), () =>
      api.call(nodeNetworkApply, { node, 'confirmation-code': code }),
    );
    if (upid !== undefined) setApplied({ upid, code });
  };
  const hasErrors = problems.some(({ severity }) => severity === 'error');
  return (
    <Panel
      title={t('hostNetwork.pending')}
      className="ry-span"
      actions={
        mayChange ? (
          <>
            <Button size="sm" isDisabled={hasErrors} onClick={() => void apply()}>
              {t('hostNetwork.apply')}
            </Button>
            <Button
              size="sm"
              variant="secondary"
              onClick={() =>
                void run(t('hostNetwork.discardFailed'), () =>
                  commitNetworkChange(api.call(nodeNetworkDiscard, { node })),
                )
              }
            >
              {t('form.discard')}
            </Button>
          </>
        ) : null
      }
    >
      {trial?.phase === 'reverted' || trial?.phase === 'failed' ? (
        <Alert isInline variant="warning" title={t('hostNetwork.wasReverted')}>
          {textsIn(trial, 'log').slice(-2).map(localizedLine).join('; ')}
        </Alert>
      ) : null}
      <Problems problems={problems} />
      {change.manager ? (
        <Alert isInline variant="info" title={t('hostNetwork.replaces', { manager: change.manager })}>
          {t('hostNetwork.replacesHelp', { manager: change.manager })}
        </Alert>
      ) : null}
      <NetworkDiff change={change} />
      <p className="ry-subtle">{t('hostNetwork.applyHelp')}</p>
    </Panel>
  );
}

function Problems({ problems }: Pick<PendingChange, 'problems'>) {
  return problems.map(({ severity, text, message }) => (
    <Alert
      key={text}
      isInline
      variant={severity === 'error' ? 'danger' : 'warning'}
      title={localized(textFromWire(message) ?? text)}
    />
  ));
}

/** Timeout for one poll in ms, so that a request on a dropped connection does not delay the next poll. */
const pollTimeoutMs = 2500;

/**
 * Shows the countdown until the change is reverted, and polls the node to check that it is reachable with the
 * new config. `onEnd` must be a stable reference.
 */
function TrialPanel(props: {
  node: string;
  applied: Applied | undefined;
  addresses: readonly string[];
  onEnd: () => void;
}) {
  const t = useT();
  const { node, applied, addresses, onEnd } = props;
  const upid = applied?.upid;
  const [trial, setTrial] = useState<Trial>();
  const [isReached, setReached] = useState(true);
  const [busy, setBusy] = useState(false);
  useEffect(() => {
    let stopped = false;
    const poll = async () => {
      const signal = AbortSignal.timeout(pollTimeoutMs);
      try {
        // Check the task too, because only the task shows reliably that this trial is over. The page may be
        // disconnected for the whole trial. Also, the node reports the previous trial until the new trial
        // starts.
        const task = upid === undefined ? undefined : await api.call(taskStatus, { node, upid }, { signal });
        const { trial } = await api.call(nodeNetworkChange, { node }, { signal });
        if (stopped) return;
        setReached(true);
        setTrial(trial);
        if (task?.status !== 'running' && !isTrialRunning(trial)) return onEnd();
      } catch {
        if (!stopped) setReached(false);
      }
      if (!stopped) setTimeout(() => void poll(), 1000);
    };
    void poll();
    return () => {
      stopped = true;
    };
  }, [node, upid, onEnd]);
  const submitDecision = async (call: () => Promise<unknown>) => {
    setBusy(true);
    await run(t('hostNetwork.answerFailed'), call);
    setBusy(false);
  };
  const links = applied ? addresses.filter((address) => address !== location.hostname) : [];
  return (
    <Panel
      title={t('hostNetwork.trial')}
      className="ry-span"
      actions={
        <>
          <Button
            size="sm"
            isDisabled={busy || !isReached || trial?.phase !== 'waiting'}
            onClick={() =>
              void submitDecision(() =>
                retryOnNewConnection((signal) => api.call(nodeNetworkKeep, { node }, { signal })),
              )
            }
          >
            {t('hostNetwork.keep')}
          </Button>
          <Button
            size="sm"
            variant="secondary"
            isDisabled={busy || !isReached}
            onClick={() => void submitDecision(() => api.call(nodeNetworkRevert, { node }))}
          >
            {t('action.revert')}
          </Button>
        </>
      }
    >
      <Alert
        isInline
        isLiveRegion
        variant={isReached ? 'info' : 'warning'}
        title={
          !isReached
            ? t('hostNetwork.unreachable')
            : trial?.phase === 'waiting'
              ? t('hostNetwork.remaining', { seconds: trial.remaining })
              : t(trial?.phase === 'reverting' ? 'hostNetwork.reverting' : 'hostNetwork.applying')
        }
      >
        {t('hostNetwork.trialHelp')}
      </Alert>
      {trial?.checks.map(({ kind, target, before, now }) => (
        <Alert
          key={`${kind} ${target}`}
          isInline
          isPlain
          variant={now ? 'success' : before ? 'danger' : 'info'}
          title={t(now ? 'hostNetwork.answers' : 'hostNetwork.silent', { target })}
        />
      ))}
      {links.length > 0 ? (
        <>
          <p>{t('hostNetwork.elsewhere')}</p>
          <ul>
            {links.map((address) => (
              <li key={address}>
                <a
                  href={`https://${address}:${location.port || '443'}/confirm-network/${node}#${applied?.code}`}
                  target="_blank"
                  rel="noreferrer"
                >
                  https://{address}:{location.port || '443'}
                </a>
              </li>
            ))}
          </ul>
        </>
      ) : null}
    </Panel>
  );
}

import { Button, Label } from '@patternfly/react-core';
import { agentActions, agentQueries } from '@ryokan/api/methods/qemu/qemu-agent.ts';
import { useState } from 'react';
import { invalidate, useCall } from '../../../../api/query.ts';
import { requestOf } from '../../../../api/request.ts';
import { run } from '../../../../api/run.ts';
import { api } from '../../../../api/session.ts';
import { ConfirmDialog } from '../../../../components/confirm-dialog.tsx';
import { toast } from '../../../../components/feedback/toasts.tsx';
import { useT } from '../../../../i18n/index.ts';
import { useFormat } from '../../../../util/use-format.ts';
import { agentSupportsCommand, freezeStateOf, parseTrimResult } from './agent-model.ts';

const freezeStatus = agentQueries['guest-fsfreeze-status'];

/** Shows whether the guest's file systems are frozen, with buttons to freeze, thaw and trim them. */
export function FileSystemActions(props: { node: string; vmid: number; info: unknown }) {
  const t = useT();
  const format = useFormat();
  const { info, ...target } = props;
  const canFreeze = agentSupportsCommand(info, 'guest-fsfreeze-freeze');
  const status = useCall(freezeStatus, target, { enabled: canFreeze, everyMs: 15_000 });
  const [busy, setBusy] = useState(false);
  const [confirming, setConfirming] = useState(false);
  const state = freezeStateOf(status.data?.result);
  const runWhileBusy = async (work: () => Promise<void>) => {
    setBusy(true);
    await run(t('agent.failed'), work);
    await invalidate(freezeStatus);
    setBusy(false);
  };
  const setFrozen = (frozen: boolean) =>
    runWhileBusy(async () => {
      await api.call(agentActions[frozen ? 'guest-fsfreeze-freeze' : 'guest-fsfreeze-thaw'], target);
    });
  const trim = () =>
    runWhileBusy(async () => {
      const { freed, failed } = parseTrimResult(
        (await api.call(agentActions['guest-fstrim'], target)).result,
      );
      toast({
        variant: failed.length > 0 ? 'warning' : 'success',
        title: t('agent.trimmed', { size: format.bytes(freed) }),
        ...(failed.length > 0 ? { body: failed.join('\n') } : {}),
      });
    });
  return (
    <>
      {state === 'frozen' ? (
        <Label isCompact color="orange">
          {t('agent.frozen')}
        </Label>
      ) : null}
      {canFreeze ? (
        <Button
          variant="link"
          size="sm"
          isDisabled={busy}
          onClick={() => (state === 'frozen' ? void setFrozen(false) : setConfirming(true))}
        >
          {state === 'frozen' ? t('agent.thaw') : t('agent.freeze')}
        </Button>
      ) : null}
      {agentSupportsCommand(info, 'guest-fstrim') ? (
        <Button variant="link" size="sm" isDisabled={busy} onClick={() => void trim()}>
          {t('agent.trim')}
        </Button>
      ) : null}
      {confirming ? (
        <ConfirmDialog
          danger={false}
          title={t('agent.freezeTitle')}
          confirm={t('agent.freeze')}
          onClose={() => setConfirming(false)}
          request={requestOf(agentActions['guest-fsfreeze-freeze'], target)}
          run={() => setFrozen(true)}
        >
          <p>{t('agent.freezeBody')}</p>
        </ConfirmDialog>
      ) : null}
    </>
  );
}

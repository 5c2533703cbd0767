import { Button } from '@patternfly/react-core';
import { type StackService, stackRestart, stackStatus } from '@ryokan/api/methods/guests/stacks.ts';
import { useState } from 'react';
import { useRunningTasks } from '../../../api/hooks.ts';
import { canOnGuest, useCan, useIsPermissionKnown } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import type { Guest } from '../../../api/rows.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Panel } from '../../../components/facts.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { RunningTasks } from '../../../components/feedback/running-tasks.tsx';
import type { RowActions } from '../../../components/tables/data-table.tsx';
import { useT } from '../../../i18n/index.ts';
import { useVisible } from '../../../util/use-visible.ts';
import { EditDialog, UpdateImagesDialog } from './apply-dialogs.tsx';
import { draftOf } from './drafts.ts';
import { FailureOutput, ServiceLogDialog } from './output.tsx';
import { isFailing, ServiceTable } from './service-table.tsx';
import './stack.css';

type OpenDialog = { kind: 'edit' | 'update' } | { kind: 'log' | 'restart'; service: string };

/** Shows the services of a stack, and the actions that the user may run. Its dialogs stay open while the guest restarts. */
export default function StackCard({ guest }: { guest: Guest }) {
  const t = useT();
  const { node, vmid } = guest;
  const can = useCan();
  const isKnown = useIsPermissionKnown();
  const may = (privilege: string) => isKnown && canOnGuest(can, guest, privilege);
  const mayRunCommands = may('VM.Console') && (guest.type === 'lxc' || may('VM.GuestAgent.Unrestricted'));
  const isRunning = guest.status === 'running';
  const everyMs = useVisible() ? 5_000 : 0;
  const answer = useCall(stackStatus, { node, vmid }, { enabled: isRunning, everyMs, staleTime: 0 });
  const changes = useRunningTasks(vmid).filter(({ type }) => type === 'stackapply');
  const isIdle = isRunning && changes.length === 0;
  const services = answer.data?.services ?? [];
  const [open, setOpen] = useState<OpenDialog>();
  const onClose = () => setOpen(undefined);
  const menu: RowActions<StackService> = {
    nameOf: ({ name }) => name,
    entries: ({ name: service }) => [
      { key: 'log', label: t('app.showLog'), onClick: () => setOpen({ kind: 'log', service }) },
      { key: 'restart', label: t('stack.restart'), onClick: () => setOpen({ kind: 'restart', service }) },
    ],
  };
  const button = (kind: 'edit' | 'update', label: string, isEnabled: boolean) => (
    <Button variant="secondary" size="sm" isDisabled={!isEnabled} onClick={() => setOpen({ kind })}>
      {label}
    </Button>
  );
  return (
    <Panel
      title={t('stack.services')}
      className="ry-stack"
      actions={
        mayRunCommands && may('VM.PowerMgmt') ? (
          <>
            {button('edit', t('stack.edit'), isIdle || (!isRunning && draftOf(vmid) !== undefined))}
            {button('update', t('stack.update'), isIdle)}
          </>
        ) : null
      }
    >
      {changes.length > 0 ? (
        <div>
          <RunningTasks tasks={changes} />
        </div>
      ) : null}
      {isRunning ? (
        <Loaded answer={answer}>
          {() => <ServiceTable services={services} menu={mayRunCommands ? menu : undefined} />}
        </Loaded>
      ) : (
        <p>{t('stack.notRunning')}</p>
      )}
      {isIdle && mayRunCommands ? (
        <FailureOutput guest={guest} isCollapsed={services.length > 0 && !services.some(isFailing)} />
      ) : null}
      {open?.kind === 'edit' ? <EditDialog guest={guest} onClose={onClose} /> : null}
      {open?.kind === 'update' ? <UpdateImagesDialog guest={guest} onClose={onClose} /> : null}
      {open?.kind === 'log' ? (
        <ServiceLogDialog guest={guest} service={open.service} onClose={onClose} />
      ) : null}
      {open?.kind === 'restart' ? (
        <ConfirmDialog
          title={t('stack.restartTitle', { service: open.service })}
          confirm={t('stack.restart')}
          request={requestOf(stackRestart, { node, vmid, service: open.service })}
          refresh={[stackStatus]}
          onClose={onClose}
        >
          {t('stack.restartHelp')}
        </ConfirmDialog>
      ) : null}
    </Panel>
  );
}

/** The actions in the header of a node's page. */
import { Button, Divider, DropdownItem, DropdownList } from '@patternfly/react-core';
import { haStatus, nodeMaintenance } from '@ryokan/api/methods/ha/ha-status.ts';
import { nodePower, nodeTestWatchdog } from '@ryokan/api/methods/node/node-power.ts';
import { nodeWakeOnLan } from '@ryokan/api/methods/node/system.ts';
import { useState } from 'react';
import { useResources } from '../../../api/hooks.ts';
import { useCan } from '../../../api/privileges.ts';
import { invalidate, useCall } from '../../../api/query.ts';
import { isGuest } from '../../../api/rows.ts';
import { run } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { DropdownMenu } from '../../../components/dropdown-menu.tsx';
import { toast } from '../../../components/feedback/toasts.tsx';
import { useT } from '../../../i18n/index.ts';

const calls = {
  reboot: (node: string) => api.call(nodePower, { node, command: 'reboot' }),
  shutdown: (node: string) => api.call(nodePower, { node, command: 'shutdown' }),
  watchdog: (node: string) => api.call(nodeTestWatchdog, { node }),
  maintenance: (node: string) => api.call(nodeMaintenance, { node, 'maintenance-mode': 'enable' }),
  endMaintenance: (node: string) => api.call(nodeMaintenance, { node, 'maintenance-mode': 'disable' }),
};
type Action = keyof typeof calls;

const texts = {
  reboot: { label: 'system.reboot', title: 'system.rebootTitle', about: 'system.rebootAbout' },
  shutdown: { label: 'system.shutdown', title: 'system.shutdownTitle', about: 'system.shutdownAbout' },
  watchdog: { label: 'system.watchdog', title: 'system.watchdogTitle', about: 'system.watchdogAbout' },
  maintenance: {
    label: 'system.maintenance',
    title: 'system.maintenanceTitle',
    about: 'system.maintenanceAbout',
  },
  endMaintenance: {
    label: 'system.endMaintenance',
    title: 'system.endMaintenanceTitle',
    about: 'system.endMaintenanceAbout',
  },
} as const;

export default function NodeActions({ node, isOnline }: { node: string; isOnline: boolean }) {
  const t = useT();
  const can = useCan();
  const [asked, setAsked] = useState<Action>();
  const mayPower = can(`/nodes/${node}`, 'Sys.PowerMgmt');
  const mayMaintain = can('/', 'Sys.Modify');
  if (!isOnline) return mayPower ? <WakeButton node={node} /> : null;
  if (!mayPower && !mayMaintain) return null;
  return (
    <>
      <DropdownMenu
        toggle={{ variant: 'secondary', children: t('system.power') }}
        popperProps={{ position: 'end' }}
      >
        {(close) => (
          <PowerMenu
            node={node}
            mayPower={mayPower}
            mayMaintain={mayMaintain}
            onChoose={(action) => {
              close();
              setAsked(action);
            }}
          />
        )}
      </DropdownMenu>
      {asked ? <ActionDialog node={node} action={asked} onClose={() => setAsked(undefined)} /> : null}
    </>
  );
}

function WakeButton({ node }: { node: string }) {
  const t = useT();
  const wake = async () => {
    const mac = await run(t('system.wakeFailed', { node }), () => api.call(nodeWakeOnLan, { node }));
    if (mac !== undefined) toast({ variant: 'success', title: t('system.wakeSent', { mac }) });
  };
  return (
    <Button variant="secondary" onClick={() => void wake()}>
      {t('system.wakeOnLan')}
    </Button>
  );
}

function PowerMenu(props: {
  node: string;
  mayPower: boolean;
  mayMaintain: boolean;
  onChoose: (action: Action) => void;
}) {
  const t = useT();
  const { data = [] } = useCall(haStatus, {}, { enabled: props.mayMaintain });
  const agent = data.find(({ type, node }) => type === 'lrm' && node === props.node);
  const item = (action: Action, disabledReason?: string) => (
    <DropdownItem
      isDisabled={disabledReason !== undefined}
      description={disabledReason}
      onClick={() => props.onChoose(action)}
    >
      {t(texts[action].label)}
    </DropdownItem>
  );
  return (
    <DropdownList>
      {props.mayMaintain
        ? item(
            agent?.state === 'maintenance' ? 'endMaintenance' : 'maintenance',
            agent ? undefined : t('system.needsHa'),
          )
        : null}
      {props.mayPower ? (
        <>
          {item('reboot')}
          {item('shutdown')}
          <Divider component="li" />
          {item('watchdog')}
        </>
      ) : null}
    </DropdownList>
  );
}

function ActionDialog({ node, action, onClose }: { node: string; action: Action; onClose: () => void }) {
  const t = useT();
  const running = useResources().rows.filter(
    (row) => isGuest(row) && row.node === node && row.status !== 'stopped',
  ).length;
  const endsNode = action !== 'maintenance' && action !== 'endMaintenance';
  return (
    <ConfirmDialog
      title={t(texts[action].title, { node })}
      confirm={t(texts[action].label)}
      danger={endsNode}
      onClose={onClose}
      run={async () => {
        await calls[action](node);
        if (endsNode) toast({ variant: 'success', title: t('system.goingDown', { node }) });
        else await invalidate(haStatus);
      }}
    >
      <p>{t(texts[action].about)}</p>
      {endsNode && running > 0 ? <p>{t('system.runningGuests', { number: running })}</p> : null}
    </ConfirmDialog>
  );
}

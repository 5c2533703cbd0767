/** The actions in the header of a node's page. */

import { Button, Divider, DropdownItem, DropdownList } from '@patternfly/react-core';
import { haStatus, nodeMaintenance } from '@ryokan/api/methods/ha/ha-status.ts';
import { nodePower, nodeQuorumImpact, nodeTestWatchdog } from '@ryokan/api/methods/node/node-power.ts';
import { nodeAptReadiness } from '@ryokan/api/methods/node/packages.ts';
import { nodeWakeOnLan } from '@ryokan/api/methods/node/system.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { useResources } from '../../../api/hooks.ts';
import { useNodesInMaintenance } from '../../../api/maintenance.ts';
import { canOnGuest, useCan } from '../../../api/privileges.ts';
import { invalidate, useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { type Guest, isGuest } from '../../../api/rows.ts';
import { run } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { DropdownMenu } from '../../../components/dropdown-menu.tsx';
import { toast } from '../../../components/feedback/toasts.tsx';
import { failedCheck } from '../../../forms/core/failed-check.ts';
import { type Check, FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { useOpenRequest } from '../../../util/use-open-request.ts';
import MigrateAllDialog, { isActive } from './migrate-all-dialog.tsx';

const calls = {
  reboot: (node: string) => requestOf(nodePower, { node, command: 'reboot' }),
  shutdown: (node: string) => requestOf(nodePower, { node, command: 'shutdown' }),
  watchdog: (node: string) => requestOf(nodeTestWatchdog, { node }),
  maintenance: (node: string) => requestOf(nodeMaintenance, { node, 'maintenance-mode': 'enable' }),
  endMaintenance: (node: string) => requestOf(nodeMaintenance, { node, 'maintenance-mode': 'disable' }),
};
type Action = keyof typeof calls;

const texts = {
  reboot: {
    label: 'word.reboot',
    title: 'system.rebootTitle',
    about: 'system.rebootAbout',
    begun: 'system.goingDown',
  },
  shutdown: {
    label: 'word.shutDown',
    title: 'system.shutdownTitle',
    about: 'system.shutdownAbout',
    begun: 'system.goingDown',
  },
  watchdog: {
    label: 'system.watchdog',
    title: 'system.watchdogTitle',
    about: 'system.watchdogAbout',
    begun: 'system.goingDown',
  },
  maintenance: {
    label: 'system.maintenance',
    title: 'system.maintenanceTitle',
    about: 'system.maintenanceAbout',
    begun: 'system.maintenanceRequested',
  },
  endMaintenance: {
    label: 'system.endMaintenance',
    title: 'system.endMaintenanceTitle',
    about: 'system.endMaintenanceAbout',
    begun: 'system.endMaintenanceRequested',
  },
} as const;

export function MaintenanceBadge({ node }: { node: string }) {
  const t = useT();
  return useNodesInMaintenance().includes(node) ? (
    <Badge tone="warn">{t('word.maintenanceMode')}</Badge>
  ) : null;
}

export default function NodeActions({ node, isOnline }: { node: string; isOnline: boolean }) {
  const t = useT();
  const can = useCan();
  const { rows } = useResources();
  const inMaintenance = useNodesInMaintenance();
  const [asked, setAsked] = useState<Action | 'migrate'>();
  const mayPower = can(`/nodes/${node}`, 'Sys.PowerMgmt');
  useOpenRequest(mayPower ? (['reboot', 'shutdown'] as const) : [], setAsked);
  const isCluster = rows.some((row) => row.type === 'node' && row.node !== node);
  const guests = rows.filter(isGuest).filter((guest) => guest.node === node);
  const movable = isCluster ? guests.filter((guest) => canOnGuest(can, guest, 'VM.Migrate')) : [];
  if (!isOnline) return mayPower ? <WakeButton node={node} /> : null;
  const button = (action: Action | 'migrate', text: string) => (
    <Button variant="secondary" onClick={() => setAsked(action)}>
      {text}
    </Button>
  );
  const close = () => setAsked(undefined);
  return (
    <>
      {movable.length > 0 ? button('migrate', t('system.migrateAll')) : null}
      {isCluster && can('/', 'Sys.Modify')
        ? inMaintenance.includes(node)
          ? button('endMaintenance', t('system.endMaintenance'))
          : button('maintenance', t('system.maintenanceButton'))
        : null}
      {mayPower ? <PowerMenu onChoose={setAsked} /> : null}
      {asked === 'migrate' ? (
        <MigrateAllDialog node={node} guests={movable} onClose={close} />
      ) : asked ? (
        <ActionDialog
          node={node}
          action={asked}
          isCluster={isCluster}
          running={guests.filter(isActive)}
          onMigrate={movable.length > 0 ? () => setAsked('migrate') : undefined}
          onClose={close}
        />
      ) : null}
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

function PowerMenu({ onChoose }: { onChoose: (action: Action) => void }) {
  const t = useT();
  const item = (action: Action, close: () => void) => (
    <DropdownItem
      onClick={() => {
        close();
        onChoose(action);
      }}
    >
      {t(texts[action].label)}
    </DropdownItem>
  );
  return (
    <DropdownMenu
      toggle={{ variant: 'secondary', children: t('system.power') }}
      popperProps={{ position: 'end' }}
    >
      {(close) => (
        <DropdownList>
          {item('reboot', close)}
          {item('shutdown', close)}
          <Divider component="li" />
          {item('watchdog', close)}
        </DropdownList>
      )}
    </DropdownMenu>
  );
}

/** The server never refuses a shutdown for the sake of Ceph or a new kernel, so these warnings are all that the user gets. */
function useReadinessWarnings(node: string, endsNode: boolean): Check[] {
  const t = useT();
  const enabled = useCan()(`/nodes/${node}`, 'Sys.Audit') && endsNode;
  const { data, error } = useCall(nodeAptReadiness, { node }, { enabled, staleTime: 0 });
  if (!enabled) return [];
  if (!data) return failedCheck(error, t);
  const kernelNotice = data['kernel-trial'] === 'pending' ? undefined : textIn(data, 'kernel-notice');
  const warnings = [textIn(data, 'ceph-problem'), kernelNotice].flatMap((text): Check[] =>
    text ? [{ state: 'warning', text: localized(text) }] : [],
  );
  return warnings.length > 0 ? warnings : failedCheck(error, t);
}

function ActionDialog(props: {
  node: string;
  action: Action;
  isCluster: boolean;
  running: readonly Guest[];
  /** Opens the dialog that migrates all guests, if the user can do that. */
  onMigrate: (() => void) | undefined;
  onClose: () => void;
}) {
  const { node, action, running, onMigrate } = props;
  const t = useT();
  const endsNode = action !== 'maintenance' && action !== 'endMaintenance';
  const impact = useCall(
    nodeQuorumImpact,
    { node, reset: action === 'watchdog' },
    { enabled: props.isCluster && endsNode, staleTime: 0 },
  );
  const quorumWarning = endsNode && impact.data && textIn(impact.data, 'warning');
  const remedy = onMigrate && { text: t('system.migrateAll'), run: onMigrate };
  const staying = running.filter((guest) => !guest.hastate).length;
  const checks: Check[] = [
    ...failedCheck(endsNode ? impact.error : null, t),
    ...useReadinessWarnings(node, endsNode),
  ];
  if (quorumWarning) checks.push({ state: 'warning', text: localized(quorumWarning) });
  if (endsNode && running.length > 0)
    checks.push({ state: 'warning', text: t('system.runningGuests', { number: running.length }), remedy });
  if (action === 'maintenance' && staying > 0)
    checks.push({ state: 'warning', text: t('system.maintenanceStays', { number: staying }), remedy });
  return (
    <FormDialog
      title={t(texts[action].title, { node })}
      submit={t(texts[action].label)}
      danger={endsNode}
      checks={checks}
      checking={impact.isLoading}
      failed=""
      onClose={props.onClose}
      request={calls[action](node)}
      risk={action === 'reboot' || action === 'watchdog' ? t('form.overrideRisk.blocked') : undefined}
      onSubmit={async (send) => {
        await send();
        toast({ variant: 'info', title: t(texts[action].begun, { node }) });
        if (!endsNode) await invalidate(haStatus);
      }}
    >
      <p>{t(texts[action].about)}</p>
    </FormDialog>
  );
}

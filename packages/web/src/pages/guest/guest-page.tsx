import { Label } from '@patternfly/react-core';
import LockIcon from '@patternfly/react-icons/dist/esm/icons/lock-icon';
import type { GuestState } from '@ryokan/api/guest-actions.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import { textIn } from '@ryokan/api/text.ts';
import { type ComponentType, lazy, useState } from 'react';
import { Navigate, useLocation, useParams } from 'react-router';
import { type GuestType, kindOf } from '../../api/guest-kinds.ts';
import { useGuest, useGuestConfig, useIsSingleNode } from '../../api/hooks.ts';
import { canOnGuest, useCan, useIsPermissionKnown } from '../../api/privileges.ts';
import { useCall } from '../../api/query.ts';
import { type Guest, guestDisplayName, pathOf, tagsOf } from '../../api/rows.ts';
import { Loading } from '../../components/feedback/loading.tsx';
import { UnlessOffline } from '../../components/feedback/unless-offline.tsx';
import { ObjectIcon, StateBadge } from '../../components/object-icon.tsx';
import { ObjectPage } from '../../components/object-page.tsx';
import { Tags } from '../../components/tags.tsx';
import { useT } from '../../i18n/index.ts';
import { useVisible } from '../../util/use-visible.ts';
import NotFound from '../not-found.tsx';
import { GuestActions } from './actions/guest-actions.tsx';
import { hasSpice } from './console/viewer-file.ts';
import { GuestProblemAlerts } from './problem-alerts.tsx';
import type { GuestTabProps } from './tab-props.ts';
import { guestTabs, isRestrictedTab, mayOpenTab } from './tabs.ts';

type Tabs = Readonly<Record<string, ComponentType<GuestTabProps>>>;

const commonTabs: Tabs = {
  firewall: lazy(() => import('./firewall/firewall.tsx')),
  snapshots: lazy(() => import('./snapshots/snapshots.tsx')),
  backups: lazy(() => import('./backups/backups.tsx')),
  permissions: lazy(() => import('./permissions-tab.tsx')),
  tasks: lazy(() => import('./guest-tasks.tsx')),
  timeline: lazy(() => import('../logs/timeline.tsx')),
};

const tabs: Readonly<Record<GuestType, Tabs>> = {
  qemu: {
    ...commonTabs,
    summary: lazy(() => import('./vm/vm-summary.tsx')),
    console: lazy(() => import('./console/console-tab.tsx')),
    serial: lazy(() => import('./console/serial-tab.tsx')),
    hardware: lazy(() => import('./vm/hardware.tsx')),
    options: lazy(() => import('./config/options.tsx')),
    cloudinit: lazy(() => import('./vm/cloudinit/cloudinit.tsx')),
    agent: lazy(() => import('./vm/agent/agent.tsx')),
  },
  lxc: {
    ...commonTabs,
    summary: lazy(() => import('./container/container-summary.tsx')),
    console: lazy(() => import('./container/terminal-tab.tsx')),
    log: lazy(() => import('./container/application/log-tab.tsx')),
    resources: lazy(() => import('./container/resources.tsx')),
    network: lazy(() => import('./container/network.tsx')),
    dns: lazy(() => import('./container/dns.tsx')),
    options: lazy(() => import('./container/container-options.tsx')),
  },
};

/** Tabs that still work when the guest's config cannot be read. */
const tabsWithoutConfig: ReadonlySet<string> = new Set(['summary', 'permissions', 'tasks', 'timeline']);

/** Tabs that other nodes can fill while the guest's node is offline. */
const tabsWithoutNode: ReadonlySet<string> = new Set(['backups', 'permissions', 'tasks', 'timeline']);

const ProtectionCard = lazy(async () => ({
  default: (await import('./protection/protection-card.tsx')).ProtectionCard,
}));

export default function GuestPage() {
  const t = useT();
  const { vmid: text, tab = '' } = useParams();
  const { pathname } = useLocation();
  const vmid = Number(text);
  const { guest, loaded } = useGuest(vmid);
  const can = useCan();
  const isPermissionKnown = useIsPermissionKnown();
  if (!guest) return loaded ? <NotFound what={t('guest.notFound', { vmid: text ?? '' })} /> : <Loading />;
  // Redirect if the URL has the wrong guest type, because links do not always know the type.
  if (pathname.split('/')[1] !== guest.type) return <Navigate to={`${pathOf(guest)}/${tab}`} replace />;
  if (!(tab in tabs[guest.type])) return <Navigate to={`${pathOf(guest)}/summary`} replace />;
  if (isRestrictedTab(tab) && !isPermissionKnown) return <Loading />;
  if (!mayOpenTab(tab, (privilege) => canOnGuest(can, guest, privilege)))
    return <Navigate to={`${pathOf(guest)}/summary`} replace />;
  return <GuestFrame key={guest.id} guest={guest} tab={tab} />;
}

/** Extracts the type-specific run state: `qmpstatus` for a VM or `frozen` for a container. */
function runStateOf(
  current: ResultOf<ReturnType<typeof kindOf>['status']> | undefined,
): Pick<GuestState, 'qmpstatus' | 'frozen'> {
  if (!current) return {};
  return 'qmpstatus' in current ? { qmpstatus: current.qmpstatus } : { frozen: 'frozen' in current };
}

function GuestFrame({ guest, tab }: { guest: Guest; tab: string }) {
  const t = useT();
  const { node, vmid } = guest;
  const isSingleNode = useIsSingleNode();
  const visible = useVisible();
  const can = useCan();
  const current = useCall(kindOf(guest).status, { node, vmid }, { everyMs: visible ? 4_000 : 0 });
  const config = useGuestConfig(guest);
  // The status from the resource list takes precedence, because that list is updated immediately. Details
  // that the list lacks come from the last status poll.
  const sameStatus = current.data?.status === guest.status || guest.status === undefined;
  const { qmpstatus, frozen } = runStateOf(sameStatus ? current.data : undefined);
  const state: GuestState = {
    status: guest.status ?? current.data?.status ?? 'unknown',
    ...(qmpstatus ? { qmpstatus } : {}),
    ...(frozen ? { frozen } : {}),
    ...(guest.lock ? { lock: guest.lock } : {}),
    ...(guest.template ? { template: 1 as const } : {}),
    ...(config.data?.protection ? { protection: 1 as const } : {}),
  };
  // Remember whether the serial tab was shown, so that it does not flicker while the config reloads.
  const [serialSeen, setSerialSeen] = useState(tab === 'serial');
  const serial = config.data ? Object.keys(config.data).some((key) => /^serial\d$/.test(key)) : serialSeen;
  if (serial !== serialSeen) setSerialSeen(serial);
  const application = tab === 'log' || config.data?.['oci-config'] !== undefined;
  const Tab = tabs[guest.type][tab] as ComponentType<GuestTabProps>;
  return (
    <ObjectPage
      icon={<ObjectIcon row={guest} bare />}
      title={guestDisplayName(guest)}
      facts={
        <>
          <StateBadge row={guest} />
          {guest.lock ? (
            <Label isCompact color="orange" icon={<LockIcon />}>
              {guest.lock}
            </Label>
          ) : null}
          <Tags tags={tagsOf(guest)} />
          {guest['display-name'] ? <span className="ry-subtle">{guest.name}</span> : null}
          {isSingleNode ? null : <span className="ry-subtle">{t('guest.onNode', { node })}</span>}
        </>
      }
      actions={<GuestActions guest={guest} state={state} spice={hasSpice(config.data?.vga)} />}
      basePath={pathOf(guest)}
      tabs={guestTabs(
        t,
        { type: guest.type, serial, application, template: Boolean(guest.template) },
        (privilege) => canOnGuest(can, guest, privilege),
      )}
      tab={tab}
    >
      {guest.error && config.error && !tabsWithoutConfig.has(tab) ? (
        <div className="ry-summary">
          <GuestProblemAlerts
            guest={guest}
            state={state}
            error={textIn(guest, 'error')}
            warning={undefined}
          />
        </div>
      ) : (
        <UnlessOffline
          key={tab}
          node={tabsWithoutNode.has(tab) ? undefined : node}
          rest={
            tab === 'summary' ? (
              <div className="ry-summary">
                <div className="ry-span">
                  <ProtectionCard guest={guest} state={state} />
                </div>
              </div>
            ) : null
          }
        >
          <Tab guest={guest} state={state} />
        </UnlessOffline>
      )}
    </ObjectPage>
  );
}

import { Button } from '@patternfly/react-core';
import { nodeDns, nodeHosts } from '@ryokan/api/methods/network/node-network.ts';
import { nodeConfigGet } from '@ryokan/api/methods/node/node-options.ts';
import { nodeStatus, nodeTime } from '@ryokan/api/methods/node/nodes.ts';
import { nodeTemperatures, nodeUps } from '@ryokan/api/methods/node/sensors.ts';
import { nodeServices, nodeTimeSync, nodeWatchdog } from '@ryokan/api/methods/node/system.ts';
import { textIn } from '@ryokan/api/text.ts';
import { type ReactNode, useState } from 'react';
import { useCan } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { Badge } from '../../../components/badge.tsx';
import { Facts, Panel } from '../../../components/facts.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { Loading } from '../../../components/feedback/loading.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { useFormat } from '../../../util/use-format.ts';
import type { NodeTabProps } from '../node-page.tsx';
import {
  DnsDialog,
  HostsDialog,
  KsmDialog,
  ksmLabels,
  TimeSyncDialog,
  TimeZoneDialog,
  WakeOnLanDialog,
} from './dialogs.tsx';
import type { SystemPanelProps } from './panel-props.ts';
import { ServicesPanel } from './services.tsx';
import { TemperaturesPanel } from './temperatures.tsx';
import { UpsDialog, UpsFacts } from './ups.tsx';
import './system.css';

export default function SystemPage({ node }: NodeTabProps) {
  const can = useCan();
  const props = { node, mayEdit: can(`/nodes/${node}`, 'Sys.Modify') };
  // The hosts file and the options of a node require privileges on the whole datacenter.
  const auditsAll = can('/', 'Sys.Audit');
  const common = [
    useCall(nodeTime, { node }),
    useCall(nodeTimeSync, { node }),
    useCall(nodeDns, { node }),
    useCall(nodeWatchdog, { node }),
    useCall(nodeServices, { node }),
    useCall(nodeUps, { node }),
    useCall(nodeTemperatures, { node }),
  ];
  const restricted = [
    useCall(nodeHosts, { node }, { enabled: auditsAll }),
    useCall(nodeConfigGet, { node }, { enabled: auditsAll }),
  ];
  // Show all panels at once, because each would move the others as it fills.
  if (![...common, ...(auditsAll ? restricted : [])].every(({ isFetched }) => isFetched)) return <Loading />;
  return (
    <div className="ry-summary">
      <TimePanel {...props} />
      <TimeSyncPanel {...props} />
      <DnsPanel {...props} />
      {auditsAll ? <PowerPanel node={node} mayEdit={can('/', 'Sys.Modify')} /> : null}
      <UpsPanel node={node} mayEdit={auditsAll && can('/', 'Sys.Modify') && can('/nodes', 'Sys.PowerMgmt')} />
      <TemperaturesPanel node={node} />
      {auditsAll ? <KsmPanel node={node} mayEdit={can('/', 'Sys.Modify')} /> : null}
      {auditsAll ? <HostsPanel {...props} /> : null}
      <ServicesPanel {...props} />
    </div>
  );
}

function EditablePanel(props: {
  title: string;
  wide?: boolean;
  /** Renders the edit dialog. The panel has no Edit button without it. */
  dialog: ((close: () => void) => ReactNode) | false | undefined;
  children: ReactNode;
}) {
  const t = useT();
  const [isOpen, setOpen] = useState(false);
  const { title, dialog } = props;
  const edit = (
    <Button variant="link" isInline aria-label={t('system.edit', { title })} onClick={() => setOpen(true)}>
      {t('action.edit')}
    </Button>
  );
  return (
    <Panel title={title} className={props.wide ? 'ry-span' : ''} actions={dialog ? edit : null}>
      {props.children}
      {isOpen && dialog ? dialog(() => setOpen(false)) : null}
    </Panel>
  );
}

function TimePanel({ node, mayEdit }: SystemPanelProps) {
  const t = useT();
  const query = useCall(nodeTime, { node }, { everyMs: 10_000 });
  const { data } = query;
  return (
    <EditablePanel
      title={t('system.time')}
      dialog={mayEdit && data && ((close) => <TimeZoneDialog node={node} present={data} onClose={close} />)}
    >
      <Loaded answer={query}>
        {({ timezone, localtime }) => (
          <Facts
            rows={[
              [t('system.timeZone'), timezone],
              [
                t('system.localTime'),
                new Date(localtime * 1000).toISOString().slice(0, 16).replace('T', ' '),
              ],
            ]}
          />
        )}
      </Loaded>
    </EditablePanel>
  );
}

function TimeSyncPanel({ node, mayEdit }: SystemPanelProps) {
  const t = useT();
  const query = useCall(nodeTimeSync, { node }, { everyMs: 30_000 });
  const { data } = query;
  const unavailable = data && textIn(data, 'unavailable');
  return (
    <EditablePanel
      title={t('system.timeSync')}
      dialog={
        mayEdit &&
        !unavailable &&
        data &&
        ((close) => <TimeSyncDialog node={node} present={data} onClose={close} />)
      }
    >
      <Loaded answer={query}>
        {({ synchronized, service, active, servers }) => (
          <Facts
            rows={[
              [
                t('system.clock'),
                <Badge key="clock" tone={synchronized ? 'good' : 'warn'}>
                  {t(synchronized ? 'system.synchronized' : 'system.notSynchronized')}
                </Badge>,
              ],
              [
                t('system.service'),
                service && `${service} (${t(active ? 'system.running' : 'system.stopped')})`,
              ],
              [t('system.timeServers'), service && (servers.join(', ') || t('system.defaultServers'))],
            ]}
          />
        )}
      </Loaded>
      {unavailable ? <p className="ry-system-note">{localized(unavailable)}</p> : null}
    </EditablePanel>
  );
}

function DnsPanel({ node, mayEdit }: SystemPanelProps) {
  const t = useT();
  const query = useCall(nodeDns, { node });
  const { data } = query;
  return (
    <EditablePanel
      title={t('tab.dns')}
      dialog={mayEdit && data && ((close) => <DnsDialog node={node} present={data} onClose={close} />)}
    >
      <Loaded answer={query}>
        {({ search, dns1, dns2, dns3 }) => (
          <Facts
            rows={[
              [t('system.searchDomain'), search ?? t('word.notSet')],
              [t('word.dnsServers'), [dns1, dns2, dns3].filter(Boolean).join(', ') || t('word.notSet')],
            ]}
          />
        )}
      </Loaded>
    </EditablePanel>
  );
}

function HostsPanel({ node, mayEdit }: SystemPanelProps) {
  const t = useT();
  const query = useCall(nodeHosts, { node });
  const { data } = query;
  return (
    <EditablePanel
      wide
      title={t('system.hosts')}
      dialog={mayEdit && data && ((close) => <HostsDialog node={node} present={data} onClose={close} />)}
    >
      <Loaded answer={query}>
        {(hosts) => <pre className="ry-system-file">{hosts.data || t('word.notSet')}</pre>}
      </Loaded>
    </EditablePanel>
  );
}

function PowerPanel({ node, mayEdit }: SystemPanelProps) {
  const t = useT();
  const query = useCall(nodeConfigGet, { node });
  const watchdog = useCall(nodeWatchdog, { node }).data;
  const { data } = query;
  const watchdogText =
    watchdog?.identity === undefined
      ? t('system.noWatchdog')
      : t(watchdog.tested ? 'system.watchdogTested' : 'system.watchdogUntested', { name: watchdog.identity });
  return (
    <EditablePanel
      title={t('system.power')}
      dialog={mayEdit && data && ((close) => <WakeOnLanDialog node={node} present={data} onClose={close} />)}
    >
      <Loaded answer={query}>
        {({ wakeonlan }) => (
          <Facts
            rows={[
              [t('system.wakeOnLan'), wakeonlan ?? t('word.notSet')],
              watchdog && [t('system.watchdogName'), watchdogText],
            ]}
          />
        )}
      </Loaded>
    </EditablePanel>
  );
}

function UpsPanel({ node, mayEdit }: SystemPanelProps) {
  const t = useT();
  const query = useCall(nodeUps, { node }, { everyMs: 5000 });
  const { data } = useCall(nodeConfigGet, { node }, { enabled: mayEdit });
  return (
    <EditablePanel
      title={t('system.ups')}
      dialog={mayEdit && data && ((close) => <UpsDialog node={node} present={data} onClose={close} />)}
    >
      <Loaded answer={query}>
        {(units) =>
          units.length === 0 ? (
            <p>{t('word.notSet')}</p>
          ) : (
            units.map((unit) => <UpsFacts key={unit.source} unit={unit} />)
          )
        }
      </Loaded>
    </EditablePanel>
  );
}

function KsmPanel({ node, mayEdit }: SystemPanelProps) {
  const t = useT();
  const format = useFormat();
  const query = useCall(nodeConfigGet, { node });
  const shared = useCall(nodeStatus, { node }).data?.ksm?.shared;
  const { data } = query;
  return (
    <EditablePanel
      title={t('system.ksm')}
      wide
      dialog={mayEdit && data && ((close) => <KsmDialog node={node} present={data} onClose={close} />)}
    >
      <Loaded answer={query}>
        {({ ksm }) => (
          <Facts
            rows={[
              [t('system.ksmMode'), t(ksmLabels[ksm ?? 'unset'])],
              [t('system.ksmShared'), shared === undefined ? '–' : format.bytes(shared)],
            ]}
          />
        )}
      </Loaded>
    </EditablePanel>
  );
}

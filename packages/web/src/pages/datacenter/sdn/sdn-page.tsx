import { sdnApply } from '@ryokan/api/methods/sdn/apply.ts';
import { sdnVnets } from '@ryokan/api/methods/sdn/networks.ts';
import { sdnFabrics } from '@ryokan/api/methods/sdn/routing.ts';
import { type ReactNode, useEffect } from 'react';
import { onTaskEnd } from '../../../api/live.ts';
import { useCan } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { useT } from '../../../i18n/index.ts';
import { DatacenterOff, useDatacenterFirewallState } from '../../guest/firewall/datacenter-off.tsx';
import { firewallOfVnet } from '../../guest/firewall/firewall-calls.ts';
import { FirewallOptions } from '../../guest/firewall/options.tsx';
import { Rules } from '../../guest/firewall/rules.tsx';
import { Sections } from '../section.tsx';
import { Addresses } from './addresses.tsx';
import { Diagram } from './diagram.tsx';
import {
  controllers,
  dnsServers,
  fabricNodes,
  fabrics,
  ipams,
  type Kind,
  prefixLists,
  routeMaps,
  subnets,
  vnets,
  zones,
} from './kinds.ts';
import { ObjectTable } from './object-table.tsx';
import { Pending } from './pending.tsx';
import { refreshSdn } from './refresh.ts';
import { Scope } from './scope.tsx';
import '../../guest/firewall/firewall.css';
import './sdn.css';

const tables = (...kinds: Kind[]) => kinds.map((kind) => <ObjectTable key={kind.title} kind={kind} />);

const section = (key: string, title: string, content: ReactNode) => ({
  key,
  title,
  content: (
    <div className="ry-sdn-body">
      <Pending />
      {content}
    </div>
  ),
});

/** The software-defined networks of the datacenter. */
export default function SdnPage() {
  const t = useT();
  useEffect(
    () =>
      onTaskEnd((task) => {
        if (task.type === sdnApply.task?.type) void refreshSdn();
      }),
    [],
  );
  return (
    <div className="ry-sdn">
      <Sections
        label="SDN"
        sections={[
          section('networks', t('sdn.networks'), <Diagram />),
          section('zones', t('sdn.zonesAndVnets'), tables(zones, vnets)),
          section('subnets', t('sdn.subnets'), <OfVnet part="subnets" />),
          section('firewall', t('tab.firewall'), <OfVnet part="firewall" />),
          section('routing', t('sdn.routing'), <Routing />),
          section('servers', t('sdn.servers'), tables(ipams, dnsServers)),
        ]}
      />
    </div>
  );
}

function OfVnet({ part }: { part: 'subnets' | 'firewall' }) {
  const t = useT();
  const can = useCan();
  const answer = useCall(sdnVnets.list, {});
  const content = (vnet: string) => {
    const zone = answer.data?.find((row) => row.vnet === vnet)?.zone ?? '';
    const mayChange = can(`/sdn/zones/${zone}/${vnet}`, 'SDN.Allocate');
    if (part === 'firewall') return <Firewall vnet={vnet} mayChange={mayChange} />;
    return (
      <>
        <ObjectTable kind={subnets} parent={{ zone, vnet }} />
        <Addresses zone={zone} vnet={vnet} mayChange={mayChange} />
      </>
    );
  };
  return (
    <Loaded answer={answer}>
      {(rows) =>
        rows.length === 0 ? (
          <Empty title={t('sdn.needsVnet')}>{t('sdn.aboutVnets')}</Empty>
        ) : (
          <Scope label="VNet" names={rows.map(({ vnet }) => vnet)}>
            {content}
          </Scope>
        )
      }
    </Loaded>
  );
}

function Firewall({ vnet, mayChange }: { vnet: string; mayChange: boolean }) {
  const { isOff } = useDatacenterFirewallState();
  const target = firewallOfVnet(vnet, mayChange);
  return (
    <div className="ry-firewall">
      {isOff ? <DatacenterOff /> : null}
      <Rules target={target} />
      <FirewallOptions target={target} />
    </div>
  );
}

function Routing() {
  const t = useT();
  const { data } = useCall(sdnFabrics.list, {});
  return (
    <>
      {tables(controllers, fabrics)}
      {data?.map(({ id, protocol }) => (
        <ObjectTable
          key={id}
          kind={fabricNodes}
          parent={{ fabric_id: id, protocol }}
          title={t('sdn.nodesOf', { name: id })}
        />
      ))}
      {tables(prefixLists, routeMaps)}
    </>
  );
}

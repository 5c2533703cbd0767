import { useMemo } from 'react';
import { hasAreaPrivilege } from '../../api/session.ts';
import { Loading } from '../../components/feedback/loading.tsx';
import { DatacenterOff, useDatacenterFirewallState } from '../guest/firewall/datacenter-off.tsx';
import { PacketLog } from '../guest/firewall/firewall.tsx';
import { firewallOfNode } from '../guest/firewall/firewall-calls.ts';
import { FirewallOptions } from '../guest/firewall/options.tsx';
import { Rules } from '../guest/firewall/rules.tsx';
import type { NodeTabProps } from './node-page.tsx';

/** Firewall tab for the node's own traffic. The datacenter's rules also apply to every node. */
export default function NodeFirewall({ node }: NodeTabProps) {
  const mayChange = hasAreaPrivilege('nodes', 'Sys.Modify');
  const target = useMemo(() => firewallOfNode(node, mayChange), [node, mayChange]);
  const { isLoading, isOff } = useDatacenterFirewallState();
  if (isLoading) return <Loading />;
  return (
    <div className="ry-firewall">
      {isOff ? <DatacenterOff /> : null}
      <Rules target={target} />
      <FirewallOptions target={target} />
      {hasAreaPrivilege('nodes', 'Sys.Syslog') ? <PacketLog target={target} /> : null}
    </div>
  );
}

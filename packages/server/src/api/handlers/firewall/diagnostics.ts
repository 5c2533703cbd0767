/** Handlers for `pve-firewall localnet` and `pve-firewall simulate`. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { firewallLocalNetwork, firewallSimulate } from '@ryokan/api/methods/firewall/diagnostics.ts';
import { msg } from '@ryokan/api/text.ts';
import { readGuest } from '../../../guests/core/guest-store.ts';
import { isOn } from '../../../network/firewall/compile-chain.ts';
import type { FirewallHost } from '../../../network/firewall/guard.ts';
import {
  describeLocalNetwork,
  simulateConnection,
  type Zone,
} from '../../../network/firewall/simulation/simulate.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function firewallDiagnosticHandlers(table: HandlerTable, host: FirewallHost): void {
  table.on(firewallLocalNetwork, () => describeLocalNetwork(host));
  table.on(firewallSimulate, (params) =>
    simulateConnection(
      host,
      zoneOf(host, params.from ?? 'outside'),
      zoneOf(host, params.to ?? 'host'),
      params,
    ),
  );
}

/** A guest is described from its config, so that it need not be running. */
function zoneOf({ store, settings }: FirewallHost, name: string): Zone {
  const [, type, id, index = '0'] = /^(vm|ct)(\d+)(?:i(\d+))?$/.exec(name) ?? [];
  if (!type) return { name, bridge: /^([^/]+)\//.exec(name)?.[1] };
  const [vmid, key] = [Number(id), `net${index}`];
  const { properties } = readGuest(store, type === 'vm' ? 'qemu' : 'lxc', settings.node, vmid).file;
  if (properties[key] === undefined)
    throw new RyokanError(
      'not-found',
      msg('firewall.simulatedDevice')`guest ${vmid} has no network device ${key}`,
    );
  const options = `${properties[key]},${properties[`ipconfig${index}`] ?? ''}`;
  const option = (optionName: string) => new RegExp(`(?:^|,)${optionName}=([^,]+)`).exec(options)?.[1];
  const addresses = [option('ip'), option('ip6')].flatMap((cidr) => /^([^/]+)\//.exec(cidr ?? '')?.[1] ?? []);
  const mac = /(?:[\da-f]{2}:){5}[\da-f]{2}/i.exec(options)?.[0];
  const bridge = option('bridge');
  if (!bridge || !mac || !isOn(option('firewall'), false)) return { name, bridge, addresses };
  return { name, bridge, addresses, guest: { vmid, device: { key, ifname: name, mac, addresses } } };
}

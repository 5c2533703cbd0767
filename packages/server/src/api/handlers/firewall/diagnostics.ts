/** Handlers for `pve-firewall localnet` and `pve-firewall simulate`. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { firewallLocalNetwork, firewallSimulate } from '@ryokan/api/methods/firewall/diagnostics.ts';
import { msg } from '@ryokan/api/text.ts';
import { readGuest } from '../../../guests/core/guest-store.ts';
import { netDevicesOf } from '../../../guests/network/net-devices.ts';
import type { FirewallHost } from '../../../network/firewall/node-facts.ts';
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
  const device = netDevicesOf(properties).find((candidate) => candidate.key === key);
  if (!device)
    throw new RyokanError(
      'not-found',
      msg`[firewall.simulatedDevice] guest ${vmid} has no network device ${key}`,
    );
  const { bridge, mac, firewall, addresses } = device;
  if (!bridge || !mac || !firewall) return { name, bridge, addresses };
  return { name, bridge, addresses, guest: { vmid, device: { key, ifname: name, mac, addresses } } };
}

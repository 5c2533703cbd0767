/** Gathers what is needed to tell a user how to log in to a local guest. */
import { lastPort } from '@ryokan/api/display/port-span.ts';
import { networkMatcher, parseIp } from '@ryokan/api/ip-address.ts';
import type { GuestConnection } from '@ryokan/api/methods/network/guest-connection.ts';
import type { Caller } from '../../access/caller.ts';
import { isGuestOnlyBridge } from '../../host/net/guest-bridge.ts';
import { portState } from '../../host/net/port-probe.ts';
import { nodeAddress } from '../../host/node-settings.ts';
import { interfaceAddresses } from '../../network/bridge.ts';
import { isPrivate } from '../../network/sdn/compiler/routed-zones.ts';
import type { GuestServices } from '../core/guest-services.ts';
import { type Guest, loadGuest } from '../guest.ts';
import { findLoginAddress, type GuestAddress, watchGuestAddresses } from './addresses.ts';
import {
  type Asker,
  describeConnection,
  type GuestFacts,
  type NodeFacts,
  nodeHostFor,
} from './connection-advice.ts';
import { netDevicesOf } from './net-devices.ts';
import { forwardRights } from './port-forwards.ts';
import { isInRange, portRangeOfGuest } from './port-ranges.ts';
import { gatewayNetworks, listPortForwards } from './port-routing.ts';

export const sshPort = 22;
const probeTimeoutMs = 1000;
/**
 * OpenSSH blocks an address that keeps connecting without a login: each such connection costs a penalty of 1 s, and
 * 15 s of them take effect. A response is therefore reused for a while, but for less time than a reboot takes.
 */
const responseLifetimeMs = 2000;
const isPrivateAddress = networkMatcher(
  '10.0.0.0/8',
  '172.16.0.0/12',
  '192.168.0.0/16',
  '100.64.0.0/10',
  'fc00::/7',
);

type Interfaces = Awaited<ReturnType<typeof interfaceAddresses>>;
export type ConnectionCaller = Pick<Caller, 'can' | 'isRoot'> &
  Pick<Asker, 'remote' | 'host' | 'isForwarded'>;

/** Returns true if the node has an address in the same subnet, on the guest's bridge or one of its VLANs. */
function sharesSubnet(interfaces: Interfaces, { address, bridge }: GuestAddress): boolean {
  const subnets = interfaces
    .filter(({ device }) => device === bridge || device.replace(/[.v]\d+$/, '') === bridge)
    .map((own) => `${own.address}/${own.prefix}`);
  const ip = parseIp(address);
  return ip !== undefined && networkMatcher(...subnets)(ip);
}

/** SSH and forwarded ports do not depend on the address at which the API listens. */
const nodeFacts = ({ settings }: GuestServices, interfaces: Interfaces): NodeFacts => ({
  name: settings.node,
  address: nodeAddress({ listen: '0.0.0.0' }),
  interfaces,
});

/** Returns the name or address at which the caller reaches the forwarded ports of this node. */
export const nodeHostForCaller = async (services: GuestServices, caller: ConnectionCaller): Promise<string> =>
  nodeHostFor(nodeFacts(services, await interfaceAddresses()), caller);

export class GuestConnections {
  private readonly probes = new Map<string, Promise<boolean>>();

  constructor(private readonly services: GuestServices) {}

  /** With `hasSsh` false, the guest is known to have no SSH server. */
  async describe(vmid: number, caller: ConnectionCaller, { hasSsh = true } = {}): Promise<GuestConnection> {
    const { settings, store } = this.services;
    const interfaces = await interfaceAddresses();
    const facts = await this.factsOf(loadGuest(this.services, vmid), interfaces, hasSsh);
    const node = nodeFacts(this.services, interfaces);
    const { remote, host, isForwarded, isRoot } = caller;
    const mayForward =
      forwardRights(caller, settings.node, portRangeOfGuest(store, vmid)) !== undefined &&
      caller.can(`/vms/${vmid}`, ['VM.Config.Network']);
    return describeConnection(facts, node, { remote, host, isForwarded, isRoot, mayForward });
  }

  private async factsOf(guest: Guest, interfaces: Interfaces, hasSsh: boolean): Promise<GuestFacts> {
    const { vmid, config } = guest;
    const forwards = await listPortForwards(this.services, vmid);
    const forward = forwards.find(
      ({ proto, guestPort, count, nodeAddress, state }) =>
        proto === 'tcp' &&
        isInRange({ first: guestPort, last: lastPort({ port: guestPort, count }) }, sshPort) &&
        // The advice names the address at which the user has reached the node.
        nodeAddress === undefined &&
        !['disconnected', 'replaced', 'port-in-use', 'revoked'].includes(state),
    );
    const port = forward && forward.port + sshPort - forward.guestPort;
    const known = { vmid, port, user: guest.driver.type === 'lxc' ? 'root' : config.properties.ciuser };
    if (!guest.isRunning()) return { ...known, state: 'stopped' };
    if (netDevicesOf(config.properties).length === 0) return { ...known, state: 'running', lacks: 'network' };
    if (!hasSsh) return { ...known, state: 'running', lacks: 'ssh' };
    await watchGuestAddresses(this.services, vmid);
    const found = await findLoginAddress(this.services, vmid);
    // Hardly any application will ever respond, so nobody should wait for it.
    const unanswered = guest.driver.config.isApplication?.(config.properties)
      ? ({ state: 'running', lacks: 'ssh' } as const)
      : ({ state: 'waiting' } as const);
    if (!found) return { ...known, ...unanswered };
    const { address, source } = found;
    const privateNetwork = this.privateNetworkOf(found);
    // A user can configure any address, and must not be able to probe other hosts through the node.
    const mayProbe =
      source === 'lease' || ((source === 'neighbor' || privateNetwork) && sharesSubnet(interfaces, found));
    const located = { ...known, address, privateNetwork };
    if (!mayProbe) return { ...located, state: 'running' };
    return (await this.responds(vmid, address))
      ? { ...located, state: 'ready' }
      : { ...located, ...unanswered };
  }

  /** A bridge without an uplink is not private if the node routes public addresses to it, as at many hosting providers. */
  private privateNetworkOf({ bridge, address }: GuestAddress): GuestFacts['privateNetwork'] {
    const network = gatewayNetworks(this.services).get(bridge);
    const ip = parseIp(address);
    if (!ip || !((network && isPrivate(network)) || isPrivateAddress(ip))) return undefined;
    if (network) return ip.family === 4 ? 'nat' : 'other';
    return isGuestOnlyBridge(bridge) ? 'other' : undefined;
  }

  private responds(vmid: number, address: string): Promise<boolean> {
    const key = `${vmid} ${address}`;
    const running = this.probes.get(key);
    if (running) return running;
    const probe = portState(address, sshPort, probeTimeoutMs).then((state) => {
      setTimeout(() => this.probes.delete(key), state === 'open' ? responseLifetimeMs : 0).unref();
      return state === 'open';
    });
    this.probes.set(key, probe);
    return probe;
  }
}

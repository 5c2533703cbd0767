/** Decides which ssh command works for a caller, or what is missing. Every client shows this one answer. */
import { isLoopback, networkMatcher, parsePeerIp } from '@ryokan/api/ip-address.ts';
import type { GuestConnection } from '@ryokan/api/methods/network/guest-connection.ts';
import { msg, type Text, withTexts } from '@ryokan/api/text.ts';

export interface GuestFacts {
  readonly vmid: number;
  readonly state: GuestConnection['state'];
  readonly user?: string | undefined;
  readonly address?: string | undefined;
  readonly lacks?: 'network' | 'ssh' | undefined;
  /** The kind of network, if only the node and its guests can reach the address. `nat` can have forwarded ports. */
  readonly privateNetwork?: 'nat' | 'other' | undefined;
  /** Port of the node that is forwarded to SSH. */
  readonly port?: number | undefined;
}

export interface NodeFacts {
  readonly name: string;
  /** The address to name if nothing tells which one the caller can reach. */
  readonly address: string;
  readonly interfaces: readonly { readonly address: string; readonly prefix: number }[];
}

export interface Asker {
  /** Address of the client, or `local` for the command line of a node. */
  readonly remote: string;
  /** The client's Host header. It names another node if that node has forwarded the request. */
  readonly host?: string | undefined;
  readonly isForwarded?: boolean | undefined;
  /** Only root is known to have a login on the node. */
  readonly isRoot: boolean;
  readonly mayForward: boolean;
}

/** Returns the node's interface in the subnet that has all of the addresses. */
function interfaceFor({ interfaces }: NodeFacts, ...addresses: string[]): { address: string } | undefined {
  const ips = addresses.map(parsePeerIp);
  return interfaces.find(({ address, prefix }) =>
    ips.every((ip) => ip && !isLoopback(ip) && networkMatcher(`${address}/${prefix}`)(ip)),
  );
}

/** The result is pasted into a shell, so a Host header with other characters is ignored. */
const hostNameOf = ({ host = '' }: Pick<Asker, 'host'>): string | undefined =>
  /^(?:\[([\da-f:.]+)\]|(\w[\w.-]*))(?::\d+)?$/i.exec(host)?.slice(1).find(Boolean);

function isOwnAddress(node: NodeFacts, text: string): boolean {
  const ip = parsePeerIp(text);
  return (
    ip !== undefined &&
    (isLoopback(ip) || networkMatcher(...node.interfaces.map(({ address }) => address))(ip))
  );
}

/** Requests through a reverse proxy on the node also come from loopback, but name the proxy as their host. */
function isOnNode(node: NodeFacts, asker: Asker): boolean {
  if (asker.isForwarded) return false;
  if (asker.remote === 'local') return true;
  const host = hostNameOf(asker) ?? 'localhost';
  return isOwnAddress(node, asker.remote) && (host === 'localhost' || isOwnAddress(node, host));
}

export function nodeHostFor(node: NodeFacts, asker: Pick<Asker, 'remote' | 'host' | 'isForwarded'>): string {
  const named = asker.isForwarded ? undefined : hostNameOf(asker);
  return named ?? interfaceFor(node, asker.remote)?.address ?? node.address;
}

export const directCommand = (user: string | undefined, address: string): string =>
  `ssh ${user ? `${user}@` : ''}${address}`;

type Route = Pick<GuestConnection, 'command' | 'remote-command' | 'missing'> & { readonly message?: Text };

function routeTo(guest: GuestFacts, address: string, node: NodeFacts, asker: Asker): Route {
  const command = directCommand(guest.user, address);
  if (!guest.privateNetwork || interfaceFor(node, address, asker.remote)) return { command };
  if (!isOnNode(node, asker)) return remoteRoute(guest, address, node, asker);
  // The user is often logged in to the node from another computer.
  const remote = remoteRoute(guest, address, node, { ...asker, remote: 'local', host: undefined }).command;
  if (remote) return { command, 'remote-command': remote };
  return {
    command,
    message: msg`[network.connectOnlyOnNode] This command works only on the node ${node.name}.`,
  };
}

function remoteRoute(guest: GuestFacts, address: string, node: NodeFacts, asker: Asker): Route {
  const login = guest.user ? `${guest.user}@` : '';
  const host = nodeHostFor(node, asker);
  if (guest.port) return { command: `ssh -p ${guest.port} ${login}${host}` };
  const missing = guest.privateNetwork === 'nat' ? 'forward' : 'route';
  if (asker.isRoot)
    return {
      command: `ssh -J root@${host.includes(':') ? `[${host}]` : host} ${login}${address}`,
      missing,
      message: msg`[network.connectThroughNode] ${address} is reachable only from the node ${node.name}, so this command needs your SSH login on that node.`,
    };
  if (missing === 'route')
    return {
      missing,
      message: msg`[network.connectNoRoute] ${address} is in a private network, which is reachable only from the node ${node.name} and from its other guests. Use the console.`,
    };
  return {
    missing,
    message: asker.mayForward
      ? msg`[network.connectNoForward] ${address} is reachable only from the node ${node.name}. Forward a port to connect from your computer.`
      : msg`[network.connectAskForForward] ${address} is reachable only from the node ${node.name}. Use the console, or ask an administrator to forward a port to guest ${guest.vmid}.`,
  };
}

function adviceFor(guest: GuestFacts, node: NodeFacts, asker: Asker): Route {
  const { state, lacks, address } = guest;
  if (state === 'stopped')
    return { missing: 'power', message: msg`[network.connectStopped] The guest is stopped.` };
  if (lacks === 'network')
    return {
      missing: lacks,
      message: msg`[network.connectNoDevice] The guest has no network device. Use the console.`,
    };
  if (lacks === 'ssh')
    return {
      missing: lacks,
      message: msg`[network.connectNoServer] The image of this guest has no SSH server. Use the console.`,
    };
  if (address === undefined)
    return {
      missing: 'address',
      message: msg`[network.connectNoAddress] The address is not known yet. If none appears, check the console, and that the network has a DHCP server.`,
    };
  const route = routeTo(guest, address, node, asker);
  if (route.missing || state !== 'waiting') return route;
  return {
    ...route,
    missing: 'ssh',
    message: msg`[network.connectNoResponse] SSH does not respond yet. The guest may be booting, or have no SSH server.`,
  };
}

export function describeConnection(facts: GuestFacts, node: NodeFacts, asker: Asker): GuestConnection {
  // The owner of a template chooses the name, and another user pastes it into a shell.
  const user = /^\w[\w.-]*$/.exec(facts.user ?? '')?.[0];
  const { message, ...advice } = adviceFor({ ...facts, user }, node, asker);
  const { state, address, port, privateNetwork } = facts;
  return {
    state,
    ...(user ? { user } : {}),
    ...(address ? { address, private: privateNetwork ? 1 : 0 } : {}),
    ...(port ? { port } : {}),
    ...advice,
    ...(advice.missing === 'forward' && asker.mayForward ? { 'may-forward': 1 } : {}),
    ...(message ? withTexts({ message }) : {}),
  };
}

/**
 * `cluster.json`: which nodes the cluster has, and how the others reach them. Who takes part in etcd follows from it, so
 * that an interrupted join or removal is completed by any daemon that reads it.
 */
import { isIpv6 } from '@ryokan/api/schema/formats.ts';
import type { ConfigStore } from '../config-store/store.ts';

export const membersPath = 'cluster.json';

/** A member of etcd, or a node that may become one. */
export interface Member {
  /** 1, 2, …; never used again. */
  readonly id: number;
  /** Where etcd and the other nodes reach it: `link0`. */
  readonly address: string;
  /** `link1`: an address in another network, used beside the first and instead of it when that fails. */
  readonly address1?: string;
  /** Of its API; 0 for a witness, which has none. */
  readonly port: number;
  /** SHA-256 of the certificate of its API. */
  readonly fingerprint: string;
  /** PEM: checks the passes that it signs, see cluster/rpc/forwarding-token.ts. */
  readonly publicKey: string;
  /** PEM of its own authority: all others trust exactly those of the present members, see cluster/pki/trust.ts. */
  readonly authority?: string;
  /** It goes as soon as another node has its vote; `left`: with its guests, whose configuration the cluster then forgets. */
  readonly leaving?: 'removed' | 'left';
  /** What it can do, see features.ts; absent in the first release. */
  readonly features?: readonly string[];
}

/** A node that was removed. */
export interface FormerMember {
  /** Fingerprint of its authority, by which it can ask what has become of it. */
  readonly authority: string;
  /** Seconds since the epoch. */
  readonly time: number;
}

export interface Members {
  readonly name: string;
  /** Grows with every change. */
  readonly version: number;
  readonly nodes: Readonly<Record<string, Member>>;
  /** Votes without being a node; it breaks the tie of an even number of them. */
  readonly witness?: Member & { readonly name: string };
  /** Largest ID that was ever given. */
  readonly lastId?: number;
  readonly removed?: Readonly<Record<string, FormerMember>>;
  /** The last restore of the whole cluster, in milliseconds since the epoch, and the node that it was made on. */
  readonly restored?: { readonly node: string; readonly time: number };
}

/** Parsed once: every call for another node asks. */
let last: { readonly text: string; readonly members: Members } | undefined;

/** Undefined: the node is on its own. */
export function readMembers(store: Pick<ConfigStore, 'get'>): Members | undefined {
  const text = store.get(membersPath)?.text;
  if (text === undefined) return undefined;
  if (last?.text !== text) last = { text, members: JSON.parse(text) as Members };
  return last.members;
}

export const membersText = (members: Members): string => `${JSON.stringify(members, null, 2)}\n`;

/** All that can be a member of etcd: the nodes and the witness. */
export const allMembers = ({ nodes, witness }: Members): ReadonlyMap<string, Member> =>
  new Map([...Object.entries(nodes), ...(witness ? [[witness.name, witness] as const] : [])]);

/** Most nodes with a vote; further ones are clients of etcd. */
const mostVoters = 5;

/**
 * The members with a vote: an odd number, the nodes that joined first. Two voters tolerate no more failures than one and stop
 * when either is gone, so the second node of a cluster gets its vote together with the third or with a witness.
 */
export function votersOf({ nodes, witness }: Members): string[] {
  const names = Object.keys(nodes)
    .filter((name) => !nodes[name]?.leaving)
    .sort((a, b) => (nodes[a]?.id ?? 0) - (nodes[b]?.id ?? 0))
    .slice(0, mostVoters);
  if (names.length % 2 === 1) return names;
  return witness && !witness.leaving && names.length > 0 ? [...names, witness.name] : names.slice(0, -1);
}

/**
 * Whether all that joined before it are members of etcd. A cluster of one has two votes on its way to three: the second has to be that of a
 * node which has proved itself, so that the loss of the newest stops nothing.
 */
export function isNextVoter(
  node: string,
  members: Members,
  etcd: readonly { readonly name: string }[],
): boolean {
  const voters = votersOf(members);
  return voters
    .slice(0, Math.max(0, voters.indexOf(node)))
    .every((name) => etcd.some((one) => one.name === name));
}

/** Where people reach the API of a node; the usual port is left out. */
export function hostOf({ address, port }: Pick<Member, 'address' | 'port'>): string {
  if (port === 8006) return address;
  return `${isIpv6(address) ? `[${address}]` : address}:${port}`;
}

export const clientPort = 2379;
export const peerPort = 2380;

const url = (address: string, port: number): string =>
  `https://${isIpv6(address) ? `[${address}]` : address}:${port}`;

/** Its addresses, the first link first. */
export const addressesOf = ({ address, address1 }: Pick<Member, 'address' | 'address1'>): string[] =>
  address1 === undefined ? [address] : [address, address1];

type Reachable = Pick<Member, 'address' | 'address1'>;
export const clientUrl = ({ address }: Pick<Member, 'address'>): string => url(address, clientPort);
export const clientUrls = (member: Reachable): string[] =>
  addressesOf(member).map((address) => url(address, clientPort));
export const peerUrls = (member: Reachable): string[] =>
  addressesOf(member).map((address) => url(address, peerPort));

/**
 * `cluster.json` lists the cluster's nodes and their addresses. etcd membership is derived from it, so any
 * daemon that reads it can complete an interrupted join or removal.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { urlHost } from '@ryokan/api/host-port.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import { membersPath } from '../config-store/sqlite/replica-membership.ts';
import type { ConfigStore } from '../config-store/store.ts';

export { membersPath };

/** A node or witness that is, or may become, a member of etcd. */
export interface Member {
  /** Sequential ID, starting at 1. IDs are never reused. */
  readonly id: number;
  /** Primary address (`link0`) for etcd and node-to-node traffic. */
  readonly address: string;
  /**
   * Secondary address (`link1`) on another network. It is used alongside the first and takes over if the
   * first fails.
   */
  readonly address1?: string;
  /** API port, or 0 for a witness, which has no API. */
  readonly port: number;
  /** SHA-256 fingerprint of the node's API certificate. */
  readonly fingerprint: string;
  /** PEM public key for verifying the node's forwarding tokens. See cluster/rpc/forwarding-token.ts. */
  readonly publicKey: string;
  /**
   * The node's own CA certificate in PEM format. Nodes trust exactly the CAs of the current members. See
   * cluster/pki/trust.ts.
   */
  readonly authority?: string;
  /**
   * Set while the member is being removed. The removal completes once another node has taken over the
   * member's vote. `left` means that the node keeps its guests, and the cluster deletes their configs.
   */
  readonly leaving?: 'removed' | 'left';
  /** VMIDs that the cluster had under this name at the admission, from a removed node. A failed join keeps them. */
  readonly earlierGuests?: readonly number[];
  /** Supported features (see features.ts). Absent for a witness, and until a new node has published them. */
  readonly features?: readonly string[];
}

/** A node that was removed. */
export interface FormerMember {
  /** Digest of the node's CA. The node presents this digest when it asks whether it was removed. */
  readonly authority: string;
  /** Removal time in seconds since the epoch. */
  readonly time: number;
  /** Set if the node has left on its own request, so that the cluster has forgotten its guests. */
  readonly withGuests?: true;
}

export interface Members {
  readonly name: string;
  /** Incremented on every change. */
  readonly version: number;
  readonly nodes: Readonly<Record<string, Member>>;
  /** A voter that is not a node. It breaks ties when the number of nodes is even. */
  readonly witness?: Member & { readonly name: string };
  /** IDs of the nodes in the order in which they get votes. Absent until a vote has moved; see votes/moves.ts. */
  readonly voteOrder?: readonly number[];
  /** Nodes that have announced a shutdown and must not be given a vote. */
  readonly stopping?: readonly string[];
  /** Highest ID ever assigned. */
  readonly lastId?: number;
  readonly removed?: Readonly<Record<string, FormerMember>>;
  /** The node and time (ms since the epoch) of the last cluster-wide restore. */
  readonly restored?: { readonly node: string; readonly time: number };
}

export const membersDocument = catalog.members.as<Members>();

/** Cache of the parsed document, which is read on every request for another node. */
let cached: { readonly text: string; readonly members: Members | undefined } | undefined;

/** Returns undefined on a standalone node. */
export function readMembers(store: Pick<ConfigStore, 'get'>): Members | undefined {
  const text = store.get(membersPath)?.text;
  if (text === undefined) return undefined;
  if (cached?.text !== text) cached = { text, members: membersDocument.parse(text) };
  return cached.members;
}

export const membersText = membersDocument.format;

/** Returns all potential etcd members: the nodes and the witness. */
export const allMembers = ({ nodes, witness }: Members): ReadonlyMap<string, Member> =>
  new Map([...Object.entries(nodes), ...(witness ? [[witness.name, witness] as const] : [])]);

/** Maximum number of voting nodes. Additional nodes are only etcd clients. */
const maxVoters = 5;

/** Returns the nodes that may vote: those in `voteOrder`, followed by the others in join order. */
export function voteCandidates({ nodes, voteOrder = [] }: Members): string[] {
  const rank = (id = 0) => (voteOrder.includes(id) ? voteOrder.indexOf(id) : voteOrder.length + id);
  return Object.keys(nodes)
    .filter((name) => !nodes[name]?.leaving)
    .sort((a, b) => rank(nodes[a]?.id) - rank(nodes[b]?.id));
}

/**
 * Returns the voting members, which are the first candidates. Their number is always odd. Two voters would
 * tolerate no more failures than a single voter, and would lose quorum if either failed. The second node
 * therefore becomes a voter only together with a third node or a witness.
 */
export function votersOf(members: Members): string[] {
  const { witness } = members;
  const names = voteCandidates(members).slice(0, maxVoters);
  if (names.length % 2 === 1) return names;
  return witness && !witness.leaving && names.length > 0 ? [...names, witness.name] : names.slice(0, -1);
}

/**
 * Returns whether all voters that joined before `node` are already in etcd. A cluster growing from one voter
 * to three briefly has two. The second voter must be the older, proven node, so that a failure of the newest
 * node cannot cost quorum.
 */
export function isNextVoter(
  node: string,
  members: Members,
  etcd: readonly { readonly name: string }[],
): boolean {
  const voters = votersOf(members);
  return voters
    .slice(0, Math.max(0, voters.indexOf(node)))
    .every((name) => etcd.some((etcdMember) => etcdMember.name === name));
}

export const clientPort = 2379;
export const peerPort = 2380;

const url = (address: string, port: number): string => `https://${urlHost(address)}:${port}`;

/** Returns a member's addresses, `link0` first. */
export const addressesOf = ({ address, address1 }: Pick<Member, 'address' | 'address1'>): string[] =>
  address1 === undefined ? [address] : [address, address1];

type Reachable = Pick<Member, 'address' | 'address1'>;
export const clientUrl = ({ address }: Pick<Member, 'address'>): string => url(address, clientPort);
export const clientUrls = (member: Reachable): string[] =>
  addressesOf(member).map((address) => url(address, clientPort));
export const peerUrls = (member: Reachable): string[] =>
  addressesOf(member).map((address) => url(address, peerPort));

/** Throws 'state' if this node is standalone. */
export function requireMembers(members: Members | undefined): Members {
  if (members) return members;
  throw new RyokanError(
    'state',
    msg`[cluster.notMember] this node is not part of a cluster. Create one with 'pvecm create NAME'`,
  );
}

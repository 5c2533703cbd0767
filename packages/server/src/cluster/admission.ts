/** Admits a node or a witness to the cluster. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { EtcdClient } from '../config-store/etcd/client.ts';
import { prefix } from '../config-store/etcd-connection.ts';
import { generationKey } from '../config-store/generation.ts';
import type { ConfigStore } from '../config-store/store.ts';
import type { DataPaths } from '../host/paths.ts';
import { changeMembers, guestsOfNode } from './member-changes.ts';
import {
  allMembers,
  clientUrls,
  type Member,
  type Members,
  readMembers,
  votersOf,
} from './members-document.ts';
import { clusterTls } from './pki/cluster-certificates.ts';
import { hasReported } from './pki/trust.ts';

/** The information that a node submits when it asks to join. */
export interface Applicant extends Omit<Member, 'id' | 'leaving' | 'authority'> {
  readonly name: string;
  readonly authority: string;
  /** A witness only votes and runs no guests. */
  readonly isWitness?: boolean;
}

/** The cluster's response to a join request. */
export interface Admission {
  /** Name of the cluster. */
  readonly cluster: string;
  /** PEM bundle of the CAs that the new member must trust. */
  readonly authorities: string;
  /** Client URLs of the etcd members. */
  readonly endpoints: readonly string[];
}

/**
 * How long a newly admitted member waits to be trusted. The other members must first restart etcd, one at a
 * time.
 */
const admissionTimeoutMs = 60_000;

/** Adds the applicant to cluster.json. Runs on a member. */
export async function admitMember(
  store: ConfigStore,
  members: Members,
  { name, isWitness, ...applicant }: Applicant,
): Promise<Admission> {
  const present = allMembers(members).get(name);
  if (present && present.authority !== applicant.authority && hasReported(store, name))
    throw new RyokanError(
      'exists',
      msg`[cluster.nodeExists] the cluster already has a node named '${name}'. If that is a former installation of this machine, remove it first: 'pvecm delnode ${name}'`,
    );
  if (isWitness && members.witness && members.witness.name !== name)
    throw new RyokanError(
      'exists',
      msg`[cluster.witnessExists] the cluster already has a witness, '${members.witness.name}'. Remove it first: 'pvecm delnode ${members.witness.name}'`,
    );
  await changeMembers(store, (now) => {
    const ids = [...allMembers(now).values()].map(({ id }) => id);
    const id = allMembers(now).get(name)?.id ?? Math.max(now.lastId ?? 0, ...ids) + 1;
    const earlierGuests = guestsOfNode(store, name);
    const member = { ...applicant, id, ...(earlierGuests.length > 0 ? { earlierGuests } : {}) };
    const added = isWitness ? { witness: { ...member, name } } : { nodes: { ...now.nodes, [name]: member } };
    return { ...now, ...added, lastId: Math.max(id, now.lastId ?? 0) };
  });
  const voters = votersOf(members).flatMap((voter) => allMembers(members).get(voter) ?? []);
  return {
    cluster: members.name,
    authorities: [...allMembers(readMembers(store) ?? members).values()]
      .flatMap(({ authority = '' }) => authority)
      .join(''),
    endpoints: voters.flatMap(clientUrls),
  };
}

/** Waits until an etcd member accepts this node's certificate. Runs on the applicant. */
export async function waitForTrust(paths: DataPaths, endpoints: readonly string[]): Promise<void> {
  const client = new EtcdClient(endpoints, clusterTls(paths));
  try {
    await client.request('/v3/kv/range', { key: generationKey(prefix) }, Date.now() + admissionTimeoutMs);
  } finally {
    client.close();
  }
}

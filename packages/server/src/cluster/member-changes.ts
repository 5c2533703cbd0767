/** Functions that edit cluster.json. */

import { type ConfigStore, update } from '../config-store/store.ts';
import {
  type FormerMember,
  type Member,
  type Members,
  membersPath,
  membersText,
  readMembers,
} from './members-document.ts';
import { authorityDigest } from './pki/cluster-certificates.ts';
import { forgetTrust } from './pki/trust.ts';
import { forgetUnconfirmed } from './unconfirmed-nodes.ts';

/** Maximum number of removed nodes to remember. */
const maxFormerMembers = 30;
/** Number of documents per transaction. etcd's operation limit allows at most 64. */
export const batchSize = 40;

export async function changeMembers(store: ConfigStore, edit: (members: Members) => Members): Promise<void> {
  await update(store, membersPath, (text) => {
    const now = JSON.parse(text ?? '{}') as Members;
    return membersText({ ...edit(now), version: now.version + 1 });
  });
}

/**
 * Replaces the entry of a node or the witness. A node that has been removed in the meantime is not added
 * back.
 */
export function setMember(members: Members, name: string, member: Member): Members {
  const { nodes, witness } = members;
  if (witness?.name === name) return { ...members, witness: { ...member, name } };
  return nodes[name] ? { ...members, nodes: { ...nodes, [name]: member } } : members;
}

/** Marks a member as leaving. Its entry is deleted once it has left etcd. */
export function markLeaving(members: Members, name: string, how: 'removed' | 'left'): Members {
  const member = members.witness?.name === name ? members.witness : members.nodes[name];
  return member ? setMember(members, name, { ...member, leaving: how }) : members;
}

/** Performs the last step of removing members. Afterward, no node trusts them. */
export async function forgetMembers(store: ConfigStore, names: readonly string[]): Promise<void> {
  const time = Math.floor(Date.now() / 1000);
  const former = Object.entries(readMembers(store)?.nodes ?? {}).filter(
    ([name, { leaving }]) => names.includes(name) && leaving !== undefined,
  );
  await forgetGuests(
    store,
    former.filter(([, { leaving }]) => leaving === 'left').map(([name]) => name),
  );
  await changeMembers(store, ({ nodes, witness, removed = {}, ...rest }) => {
    const added = former.map(([name, { authority }]): [string, FormerMember] => [
      name,
      { authority: authority === undefined ? '' : authorityDigest(authority), time },
    ]);
    // Another node may have recorded the removal already.
    const kept = Object.entries(removed).filter(([name]) => !added.some(([addedName]) => addedName === name));
    const isGone = (name: string) => names.includes(name) && nodes[name]?.leaving !== undefined;
    return {
      ...rest,
      nodes: Object.fromEntries(Object.entries(nodes).filter(([name]) => !isGone(name))),
      ...(witness && !(names.includes(witness.name) && witness.leaving) ? { witness } : {}),
      removed: Object.fromEntries([...kept, ...added].slice(-maxFormerMembers)),
    };
  });
  await store.commit([], [...names.map(forgetTrust), ...names.map(forgetUnconfirmed)]);
}

/** Deletes the configs of guests that left the cluster with their node. */
async function forgetGuests(store: ConfigStore, nodes: readonly string[]): Promise<void> {
  const claims = store.list('vmlist/').filter(({ text }) => nodes.includes(text.trim().split(' ')[1] ?? ''));
  const firewalls = claims.map(({ path }) => `firewall/${path.slice('vmlist/'.length)}.fw`);
  const own = nodes.flatMap((node) => store.list(`nodes/${node}/`));
  const paths = [...own, ...claims].map(({ path }) => path).concat(firewalls);
  for (let at = 0; at < paths.length; at += batchSize)
    await store.commit(
      [],
      paths.slice(at, at + batchSize).map((path) => ({ path, text: null })),
    );
}

/** Functions that edit cluster.json. */

import { guestDocumentPaths } from '../config-store/catalog/catalog.ts';
import { type ConfigStore, ConflictError, update } from '../config-store/store.ts';
import { rememberAddress } from './former-member.ts';
import {
  type FormerMember,
  type Member,
  type Members,
  membersDocument,
  membersPath,
  membersText,
  readMembers,
  requireMembers,
} from './members-document.ts';
import { authorityDigest } from './pki/cluster-certificates.ts';
import { forgetTrust, hasReported } from './pki/trust.ts';
import { forgetUnconfirmed } from './unconfirmed-nodes.ts';

/** Maximum number of removed nodes to remember. */
const maxFormerMembers = 30;
/** Number of documents per transaction. etcd's operation limit allows at most 64. */
export const batchSize = 40;

export async function changeMembers(store: ConfigStore, edit: (members: Members) => Members): Promise<void> {
  await update(store, membersPath, (text) => {
    const now = requireMembers(membersDocument.parse(text));
    const next = edit(now);
    return membersText(next === now ? now : { ...next, version: now.version + 1 });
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
  try {
    await forgetGuests(
      store,
      former.filter(([, { leaving }]) => leaving === 'left').map(([name]) => name),
    );
  } catch (error) {
    // The change of cluster.json triggers another run.
    if (error instanceof ConflictError) return;
    throw error;
  }
  const removedNodes = former.filter(([, { leaving }]) => leaving === 'removed');
  await store.commit(
    [],
    removedNodes.map(([name, member]) => rememberAddress(name, member)),
  );
  await changeMembers(store, ({ nodes, witness, removed = {}, ...rest }) => {
    const added = former.map(([name, { authority, leaving }]): [string, FormerMember] => [
      name,
      {
        authority: authority === undefined ? '' : authorityDigest(authority),
        time,
        ...(leaving === 'left' && { withGuests: true }),
      },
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

export const guestsOfNode = (store: ConfigStore, node: string): number[] =>
  store
    .list('vmlist/')
    .filter(({ text }) => text.trim().split(' ')[1] === node)
    .map(({ path }) => Number(path.slice('vmlist/'.length)));

/** Returns the guests that stay when `node` withdraws an incomplete join, because the node has not brought them. */
export const guestsThatStay = (store: ConfigStore, node: string): readonly number[] =>
  hasReported(store, node) ? [] : (readMembers(store)?.nodes[node]?.earlierGuests ?? []);

/** Deletes the configs of guests that left the cluster with their node. */
async function forgetGuests(store: ConfigStore, nodes: readonly string[]): Promise<void> {
  const paths = nodes.flatMap((node) => {
    const staying = guestsThatStay(store, node);
    const vmids = guestsOfNode(store, node).filter((vmid) => !staying.includes(vmid));
    const ofGuests = vmids
      .flatMap((vmid) => guestDocumentPaths(node, vmid))
      .filter((path) => store.get(path));
    const own = store.list(`nodes/${node}/`).map(({ path }) => path);
    return [...own.filter((path) => staying.length === 0 && !ofGuests.includes(path)), ...ofGuests];
  });
  // Every node performs this step. Without the condition, a slow one could delete the guests after a rejoin.
  const unchanged = { path: membersPath, revision: store.get(membersPath)?.revision ?? 0 };
  for (let at = 0; at < paths.length; at += batchSize)
    await store.commit(
      [unchanged],
      paths.slice(at, at + batchSize).map((path) => ({ path, text: null })),
    );
}

/**
 * Keeps the present membership when a config backup is restored for the whole cluster. The members in the backup would
 * lock out the nodes that have joined or rejoined since, and make the cluster trust removed nodes again.
 */
import { messageOf } from '@ryokan/api/errors.ts';
import { formerAddress, rememberAddress } from '../../cluster/former-member.ts';
import { type Members, membersPath, membersText, readMembers } from '../../cluster/members-document.ts';
import { catalog, guestDocumentPaths, identifyDocument } from '../../config-store/catalog/catalog.ts';
import type { ConfigStore, Write } from '../../config-store/store.ts';
import { guestOwner, guestPath, usedVmids } from '../../guests/core/guest-store.ts';
import { haPaths, readConfiguration, vmidOf } from '../../ha/configuration.ts';
import { removeResource } from '../../ha/documents.ts';
import type { Logger } from '../../host/log.ts';
import { noRenames } from '../join/join-plan.ts';
import { mergeStorages } from '../join/merged-documents.ts';
import { storageSecretWrites } from '../join/storage-secrets.ts';

interface RestoreHost {
  readonly store: ConfigStore;
  readonly settings: { readonly node: string };
  readonly log: Logger;
}

const options = { author: 'restore-config' };

/** `store` has the backup, and `replaced` the config from before the restore. */
export async function keepPresentMembers(host: RestoreHost, replaced: ConfigStore): Promise<void> {
  const { store, settings, log } = host;
  const [restored, present] = [readMembers(store), readMembers(replaced)];
  if (!restored || !present?.nodes[settings.node] || !isLater(present, restored)) return;
  for (const [node, { id }] of Object.entries(present.nodes)) {
    // A node gets a new ID each time it joins.
    if (restored.nodes[node]?.id === id) continue;
    await keepJoinedNode(host, replaced, node);
    log.info({ node }, 'a node has joined since the backup and keeps its guests');
  }
  // The backup brings back the guests of the nodes that have gone since. Their recovery must check these nodes.
  for (const [node, member] of Object.entries(restored.nodes))
    if (!present.nodes[node])
      await store.commit([], [rememberAddress(node, formerAddress(replaced, node) ?? member)], options);
  await dropDepartedResources(store, replaced, present);
  // Written last, so that the next start repeats an interrupted run.
  await store.commit([], [{ path: membersPath, text: membersText(present) }], options);
}

/** Removes the HA resources of guests that have left with their node. HA would wait forever for that node's fence. */
async function dropDepartedResources(
  store: ConfigStore,
  replaced: ConfigStore,
  present: Members,
): Promise<void> {
  const { services } = readConfiguration({ resources: store.get(haPaths.resources)?.text }, () => undefined);
  for (const sid of services.keys()) {
    const owner = guestOwner(store, vmidOf(sid));
    if (owner && !present.nodes[owner.node] && !guestOwner(replaced, vmidOf(sid)))
      await removeResource(store, sid, true, options.author);
  }
}

function isLater(present: Members, restored: Members): boolean {
  const order = (present.restored?.time ?? 0) - (restored.restored?.time ?? 0);
  return present.name === restored.name && (order || present.version - restored.version) > 0;
}

/** Copies the node's documents, the storages that it uses, and its guests, unless the backup has them on this node. */
async function keepJoinedNode(
  { store, log }: RestoreHost,
  replaced: ConfigStore,
  node: string,
): Promise<void> {
  const parts = { node, own: replaced, cluster: store };
  const writes: Write[] = replaced.list(`nodes/${node}/`).filter(({ path }) => !store.get(path));
  for (const vmid of usedVmids(replaced)) {
    const [owner, former] = [guestOwner(replaced, vmid), guestOwner(store, vmid)];
    if (owner?.node !== node || (former?.node === node && former.type === owner.type)) continue;
    if (former) writes.push({ path: guestPath(former.type, former.node, vmid), text: null });
    for (const path of guestDocumentPaths(node, vmid).filter((other) => !identifyDocument(other).node))
      writes.push({ path, text: replaced.get(path)?.text ?? null });
  }
  await store.commit([], writes, options);
  try {
    const storages = { path: catalog.storages.path(), text: mergeStorages(parts, noRenames) };
    await store.commit([], [...storageSecretWrites(parts, noRenames), storages], options);
  } catch (error) {
    log.error({ node, reason: messageOf(error) }, 'the storages of a node could not be added to the backup');
  }
}

/**
 * If the nodes are connected by a single network, its failure stops all HA guests, because no node can prove
 * that it may keep running them. HA is only enabled in such a cluster after an administrator has accepted
 * this risk.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readMembers } from '../cluster/members-document.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { haPaths } from './configuration.ts';

export function hasOneLink(store: Pick<ConfigStore, 'get'>): boolean {
  const nodes = Object.values(readMembers(store)?.nodes ?? {});
  return nodes.some(({ address1 }) => address1 === undefined);
}

export async function acceptSingleLink(store: ConfigStore, author: string): Promise<void> {
  if (store.get(haPaths.singleLink)) return;
  await store.commit([], [{ path: haPaths.singleLink, text: 'accepted\n' }], { author });
}

/** Throws 'state' if the cluster has a single network and this has not been accepted. */
export function assertSecondLink(store: Pick<ConfigStore, 'get'>): void {
  if (!hasOneLink(store) || store.get(haPaths.singleLink)) return;
  throw new RyokanError(
    'state',
    msg(
      'ha.oneLink',
    )`The nodes are connected by one network. If it fails, all of them stop their HA guests. Set up a second network ('pvecm links --link1 ADDRESS' on each node), or accept this with 'ha-manager crm-command arm-ha --accept-single-link 1'`,
  );
}

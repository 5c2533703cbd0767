/**
 * Where one network connects the nodes, its failure stops all HA guests: no node can prove that it may run them. High availability works
 * there only after somebody has accepted that.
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

/** Throws 'state'. */
export function demandSecondLink(store: Pick<ConfigStore, 'get'>): void {
  if (!hasOneLink(store) || store.get(haPaths.singleLink)) return;
  throw new RyokanError(
    'state',
    msg(
      'ha.oneLink',
    )`The nodes are connected by one network. If it fails, all of them stop their HA guests. Set up a second network ('pvecm links --link1 ADDRESS' on each node), or accept this with 'ha-manager crm-command arm-ha --accept-single-link 1'`,
  );
}

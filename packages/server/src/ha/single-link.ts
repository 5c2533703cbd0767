/**
 * Guards against enabling HA in a cluster whose nodes are connected by a single network. If that network
 * fails, no node can prove that it may keep running its HA guests, so all of them are frozen. An
 * administrator must accept this risk before HA is enabled.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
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

/** Names the risk of a single network, and how to accept it if that is still necessary. A lab needs no acceptance. */
export function singleLinkAdvice(store: Pick<ConfigStore, 'get'>, { isLab = false } = {}): AnyText[] {
  if (!hasOneLink(store)) return [];
  const risk = msg`[ha.adviceOneLink] The nodes are connected by one network. If it fails, all of them freeze or stop their highly available guests. A second network (link1) avoids that`;
  if (isLab || store.get(haPaths.singleLink)) return [risk];
  return [
    risk,
    msg`[ha.adviceAcceptOneLink] HA starts no guests until you add a second network or run 'ha-manager crm-command arm-ha --accept-single-link 1'`,
  ];
}

/** Throws 'state' if the cluster has a single network and this has not been accepted. */
export function assertSecondLink(store: Pick<ConfigStore, 'get'>): void {
  if (!hasOneLink(store) || store.get(haPaths.singleLink)) return;
  throw new RyokanError(
    'state',
    msg`[ha.oneLink] the nodes are connected by one network. If it fails, all of them freeze or stop their HA guests. Set up a second network ('pvecm links --link1 ADDRESS' on each node), or accept this with 'ha-manager crm-command arm-ha --accept-single-link 1'`,
  );
}

/** Chooses the link for a transfer between two nodes. */
import type { ConfigStore } from '../../config-store/store.ts';
import { portState } from '../../host/net/port-probe.ts';
import { readMembers } from '../members-document.ts';

/** Allows for one lost SYN, because the second link may be much slower than the first. */
const firstLinkTimeoutMs = 1500;

/** Returns the address of `node`, which is this node, on the first link that reaches `peer`. */
export async function workingAddress(
  store: Pick<ConfigStore, 'get'>,
  node: string,
  peer: string | undefined,
): Promise<string> {
  const nodes = readMembers(store)?.nodes ?? {};
  const [self, other] = [nodes[node], nodes[peer ?? '']];
  if (!self) return '127.0.0.1';
  if (self.address1 === undefined || other?.address1 === undefined) return self.address;
  if ((await portState(other.address, other.port, firstLinkTimeoutMs)) === 'open') return self.address;
  return (await portState(other.address1, other.port)) === 'open' ? self.address1 : self.address;
}

/** Ranks the nodes that could recover a guest. */
import type { RoundView } from './round-view.ts';

/** Exceeds the age of any replica in seconds, so that free memory counts first. */
const memoryShortageRank = 2 ** 32;

/**
 * Returns the rank of a node, where lower is better. A node with enough free memory comes first, because an
 * overcommitted node may kill its guests. Among those, the newest replica loses the fewest writes.
 */
export function recoveryRank({ env, services }: RoundView, sid: string): (node: string) => number {
  const { nodes, guests } = env.load();
  const memoryOf = (guest: string) => guests.get(guest)?.size.memory ?? 0;
  const hasFreeMemory = (node: string) => {
    const { size, used } = nodes.get(node) ?? {};
    if (!size || !used) return true;
    // The measurement does not include guests that are still starting.
    const starting = services
      .entries()
      .filter(([, status]) => status.node === node && status.state === 'started' && !status.running);
    return (
      starting.reduce((sum, [other]) => sum + memoryOf(other), used.memory + memoryOf(sid)) <= size.memory
    );
  };
  return (node) => (hasFreeMemory(node) ? 0 : memoryShortageRank) + (env.replicaAge?.(sid, node) ?? 0);
}

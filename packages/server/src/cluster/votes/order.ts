import { type Members, voteCandidates, votersOf } from '../members-document.ts';

/** Returns the nodes without a vote, or none while a node is being removed. */
export function spareNodes(members: Members): string[] {
  const isShrinking = [...Object.values(members.nodes), members.witness].some((member) => member?.leaving);
  if (isShrinking) return [];
  const voters = votersOf(members);
  return voteCandidates(members).filter((name) => !voters.includes(name));
}

/** Gives the vote of each node in `from` to the node at the same position in `to`. */
export function withVotesMoved(members: Members, from: readonly string[], to: readonly string[]): Members {
  const swapped = (name: string) => to[from.indexOf(name)] ?? from[to.indexOf(name)] ?? name;
  const voteOrder = voteCandidates(members).flatMap((name) => members.nodes[swapped(name)]?.id ?? []);
  return { ...members, voteOrder };
}

export interface Presence {
  /** Whether the node or witness responds. */
  readonly isOnline: (name: string) => boolean;
  /** Whether it also takes part in etcd's decisions. Defaults to `isOnline`. */
  readonly isVoting?: (name: string) => boolean;
}

/**
 * Returns whether the others have a quorum once `node` is down. A node that shuts down hands over its vote, which a
 * reset does not. See moves.ts.
 */
export function keepsQuorumWithout(
  members: Members,
  node: string,
  how: 'shutdown' | 'reset',
  { isOnline, isVoting = isOnline }: Presence,
): boolean {
  const voters = votersOf(members);
  if (voters.filter((name) => name !== node && isVoting(name)).length * 2 > voters.length) return true;
  // A vote moves only while all others are present, and then it is needed only if it is the only one.
  const hasSuccessor = spareNodes(members).some(
    (name) => isOnline(name) && !members.stopping?.includes(name),
  );
  return how === 'shutdown' && voters.every((name) => name === node) && hasSuccessor;
}

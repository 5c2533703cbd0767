/** Pure functions on the order in which nodes get votes. */
import { everyNodeHas } from '../features.ts';
import { type Members, voteCandidates, votersOf } from '../members-document.ts';

/** Returns the nodes without a vote, or none while a node is being removed or would ignore `voteOrder`. */
export function spareNodes(members: Members): string[] {
  const isShrinking = [...Object.values(members.nodes), members.witness].some((member) => member?.leaving);
  if (isShrinking || !everyNodeHas(members, 'vote-order')) return [];
  const voters = votersOf(members);
  return voteCandidates(members).filter((name) => !voters.includes(name));
}

/** Gives the vote of each node in `from` to the node at the same position in `to`. */
export function withVotesMoved(members: Members, from: readonly string[], to: readonly string[]): Members {
  const swapped = (name: string) => to[from.indexOf(name)] ?? from[to.indexOf(name)] ?? name;
  const voteOrder = voteCandidates(members).flatMap((name) => members.nodes[swapped(name)]?.id ?? []);
  return { ...members, voteOrder };
}

/** Chooses the terms under which other nodes may fence this node. */
import { randomUUID } from 'node:crypto';
import type { Beat } from './keys.ts';
import type { PeerLiveness } from './peer-liveness.ts';
import type { HeartbeatRules } from './settings.ts';

export interface Terms {
  /** The value of `terms/NODE`. It is never reused, and also authenticates the pings. */
  readonly id: string;
  /** Equal for terms that differ only in their ID. */
  readonly summary: string;
  readonly beat: Beat;
}

/** While pings count, the real deadline is in `pings`. An observer that ignores them must never fence the node. */
const endlessDeadlineSeconds = 1e9;

/** Returns `current` if it still fits. */
export function chooseTerms(
  node: string,
  { beat, voters = [] }: HeartbeatRules,
  { beats, fences }: Pick<PeerLiveness, 'beats' | 'fences'>,
  current: Terms | undefined,
): Terms {
  const isVoter = voters.includes(node);
  const candidates = isVoter && voters.length === 1 ? [...beats.keys()] : voters;
  // A peer whose heartbeat process has reported no grace could never give this node up.
  const peers = candidates
    .filter((name) => name !== node && beats.get(name)?.beat.grace !== undefined && !fences.has(name))
    .sort();
  const needed = Math.max(1, Math.floor(voters.length / 2) + (isVoter ? 0 : 1));
  const summary = JSON.stringify([beat, needed, peers]);
  if (current?.summary === summary) return current;
  const id = randomUUID();
  if (peers.length < needed) return { id, summary, beat };
  const pings = { deadline: beat.deadline, secret: id, peers, needed };
  return { id, summary, beat: { ...beat, deadline: endlessDeadlineSeconds, pings } };
}

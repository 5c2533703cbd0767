/**
 * Postpones fences after an outage of the whole cluster, because a fence would cost a late node its frozen guests.
 * A node cannot tell such an outage from its own, so it adopts the shortest grace that another node reports.
 * For the only voter, whose heartbeats never fail, the outage is the time without a network (uplinks.ts).
 */
import { limits } from './keys.ts';
import type { SeenBeat } from './peer-liveness.ts';

export const graceSeconds = 120;
/** The other nodes always get this long to send a heartbeat. */
const minGraceMs = 3000;

export class FenceGrace {
  #contactAt = Number.NEGATIVE_INFINITY;
  #returned = { at: Number.NEGATIVE_INFINITY, revision: 0 };
  #firstRevision: number | undefined;
  #until = Number.NEGATIVE_INFINITY;
  /** Revision of the first heartbeat without a network. Undefined while there is one. */
  #cutOffAt: number | undefined;
  /** Total time with a quorum, and its value when each node was first found silent. */
  #quorateMs = 0;
  readonly #silences = new Map<string, { readonly revision: number; readonly since: number }>();

  constructor(private readonly clockMs: () => number) {}

  get remainingSeconds(): number {
    if (!this.#hasContact) return graceSeconds;
    return Math.max(0, Math.ceil((this.#until - this.clockMs()) / 1000));
  }

  /** Revision of the first heartbeat after the last outage or the start of this process. Undefined until then. */
  get returnedAt(): number | undefined {
    return this.#hasContact
      ? Math.max(this.#returned.revision, this.#firstRevision ?? 0) || undefined
      : undefined;
  }

  /** False during an outage too, because a fence that is sent then could commit as soon as the quorum returns. */
  get isSettled(): boolean {
    return this.#hasContact && this.clockMs() - this.#returned.at >= minGraceMs;
  }

  /** Returns whether a silent node must not be fenced yet. Repeated outages do not renew its grace. */
  spares(node: string, revision: number): boolean {
    const before = this.#silences.get(node);
    const since = before?.revision === revision ? before.since : this.#quorateMs;
    this.#silences.set(node, { revision, since });
    return this.remainingSeconds > 0 && this.#quorateMs - since < graceSeconds * 1000;
  }

  /** Records that the time before this process started was no outage. */
  startCleanly(): void {
    this.#contactAt = this.clockMs();
  }

  /** Records a successful heartbeat and what it has read. `endRevision` is that of the last "recover now". */
  observe(revision: number, endRevision: number, beats: Iterable<SeenBeat>, isCutOff: boolean): void {
    const now = this.clockMs();
    this.#firstRevision ??= revision;
    this.#cutOffAt = isCutOff ? (this.#cutOffAt ?? revision) : undefined;
    if (this.#cutOffAt !== undefined && endRevision > this.#cutOffAt) this.#until = now;
    else if (!this.#hasContact || isCutOff) {
      this.#returned = { at: now, revision };
      this.#until = now + graceSeconds * 1000;
    } else this.#quorateMs += now - this.#contactAt;
    this.#contactAt = now;
    if (endRevision > this.#returned.revision) this.#until = now;
    // A heartbeat that was sent before the return may know nothing of the outage.
    for (const { beat } of beats)
      if (beat.grace !== undefined && (beat.last?.revision ?? 0) > this.#returned.revision)
        this.#until = Math.min(this.#until, now + beat.grace * 1000);
  }

  get #hasContact(): boolean {
    return this.clockMs() - this.#contactAt <= limits.deadline * 1000;
  }
}

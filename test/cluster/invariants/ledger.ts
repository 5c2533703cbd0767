/** The records that one guest has acknowledged. Its disk must contain all of them. */
import type { WrittenRecord } from '../../support/vm/record-guest.ts';

export interface Entry extends WrittenRecord {
  /** Time of the acknowledgement in ms since the epoch. */
  readonly time: number;
  readonly node: string | undefined;
}

/** Acknowledged records that the guest did not find on its disk when it booted. */
export interface Rewind {
  readonly lost: readonly Entry[];
  /** The node on which the guest booted. */
  readonly node: string | undefined;
}

export class Ledger {
  /** The records that the current disk must contain, in ascending order. */
  readonly entries: Entry[] = [];
  /** Rewinds that have not been judged yet. */
  readonly rewinds: Rewind[] = [];
  readonly #endedBoots = new Set<number>();

  get last(): Entry | undefined {
    return this.entries.at(-1);
  }

  /** Returns the longest time between two acknowledgements, of which the second came after `since`. */
  longestPauseMs(since: number): number {
    return this.entries.reduce(
      (longest, { time }, index) =>
        time > since ? Math.max(longest, time - (this.entries[index - 1]?.time ?? time)) : longest,
      0,
    );
  }

  /** Adds an acknowledgement. Returns a description if it proves that two instances of the guest were running. */
  add(entry: Entry): string | undefined {
    const { last } = this;
    if (this.#endedBoots.has(entry.boot))
      return `an earlier boot wrote record ${entry.number} after the next boot had begun`;
    if (last?.boot === entry.boot && entry.number <= last.number)
      return `one boot wrote record ${entry.number} after record ${last.number}`;
    if (last && last.boot !== entry.boot) this.#endedBoots.add(last.boot);
    if (last && entry.number <= last.number) {
      const lost = this.entries.splice(this.entries.findIndex(({ number }) => number >= entry.number));
      this.rewinds.push({ lost, node: entry.node });
    }
    this.entries.push(entry);
    return undefined;
  }
}

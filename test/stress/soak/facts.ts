/**
 * What the node has to know: for each subject (a user, a guest, a file) the states that it may be in. An acknowledged change
 * leaves one; a change whose answer never came leaves the state before it and the one after it.
 */
export class Facts {
  readonly #states = new Map<string, ReadonlySet<string>>();
  /** What `allow` added while a change was under way: its answer may have been sent before and arrive after. */
  readonly #meanwhile = new Map<string, Set<string>>();
  /** The last changes, newest last, for the message of a failed round. */
  readonly log: string[] = [];
  /** Acknowledged changes so far, by kind of subject. */
  readonly acknowledged = new Map<string, number>();

  /** `absent` before anything was said of it. */
  possible(subject: string): ReadonlySet<string> {
    return this.#states.get(subject) ?? new Set([absent]);
  }

  subjects(): string[] {
    return [...this.#states.keys()];
  }

  /** Makes a change. Errors are no failure here: the answer may have been lost, or the change refused. */
  async change(subject: string, state: string, act: () => Promise<unknown>): Promise<void> {
    const before = this.possible(subject);
    this.#states.set(subject, new Set([...before, state]));
    const meanwhile = new Set<string>();
    this.#meanwhile.set(subject, meanwhile);
    const line = `${subject}: ${[...before].join(' or ')} -> ${state}`;
    try {
      await act();
      this.#states.set(subject, new Set([state, ...meanwhile]));
      const [kind = ''] = subject.split(' ');
      this.acknowledged.set(kind, (this.acknowledged.get(kind) ?? 0) + 1);
      this.#note(line);
    } catch (error) {
      this.#note(`${line}: ${String(error).split('\n')[0]}`);
    }
  }

  /** What was found is what holds from now on. */
  settle(subject: string, state: string): void {
    this.#states.set(subject, new Set([state]));
  }

  /** Something else than a change of ours may have led there. */
  allow(subject: string, state: string): void {
    this.#states.set(subject, new Set([...this.possible(subject), state]));
    this.#meanwhile.get(subject)?.add(state);
  }

  #note(line: string): void {
    this.log.push(`${new Date().toISOString().slice(11, 23)} ${line}`);
    if (this.log.length > 60) this.log.shift();
  }
}

export const absent = 'absent';

/**
 * Model of the node's expected state. Tracks the set of states that each subject (a user, guest or file) may
 * be in. After an acknowledged change, only the new state is possible. After a change that got no response,
 * both the old and the new state are possible.
 */
export class Facts {
  readonly #states = new Map<string, ReadonlySet<string>>();
  /**
   * States that `allow` added while a change was in flight. These states remain possible after the change is
   * acknowledged, because the node may have sent the response before the `allow` call.
   */
  readonly #meanwhile = new Map<string, Set<string>>();
  /** Recent changes, newest last. Included in the error message when a round fails. */
  readonly log: string[] = [];
  /** Number of acknowledged changes per kind of subject. */
  readonly acknowledged = new Map<string, number>();

  /** Returns the states that a subject may be in. An unknown subject is `absent`. */
  possible(subject: string): ReadonlySet<string> {
    return this.#states.get(subject) ?? new Set([absent]);
  }

  subjects(): string[] {
    return [...this.#states.keys()];
  }

  /**
   * Applies a change and updates the possible states. Errors do not fail the test, because the response may
   * have been lost or the change rejected.
   */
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

  /** Records an observed state as the only possible one. */
  settle(subject: string, state: string): void {
    this.#states.set(subject, new Set([state]));
  }

  /** Adds a possible state caused by something other than a tracked change, such as a killed process. */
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

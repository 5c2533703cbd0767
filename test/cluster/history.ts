/**
 * Jepsen-style consistency checker for the history recorded by cluster clients. Each change to a register is
 * a compare-and-set that writes a unique value. The changes that took effect therefore form a single chain
 * from the last value back to the first.
 */

/** A recorded call. All times are in milliseconds on the same clock. */
interface Call {
  readonly node: string;
  readonly begin: number;
  readonly end: number;
}

export interface Change extends Call {
  readonly register: string;
  /** The value that the client had read. The client sent this value's digest with the change. */
  readonly from: string;
  readonly to: string;
  /**
   * `unknown` means that there was no response, or that the response does not say whether the change took
   * effect.
   */
  readonly outcome: 'done' | 'refused' | 'unknown';
  /** Error message, if the change did not succeed. */
  readonly reason?: string;
}

export interface Read extends Call {
  readonly register: string;
  readonly value: string;
}

/** An attempt to create an object whose name must be unique. */
export interface Creation extends Call {
  readonly name: string;
  readonly outcome: 'done' | 'refused' | 'unknown';
  readonly reason?: string;
}

export interface History {
  readonly changes: readonly Change[];
  readonly reads: readonly Read[];
  readonly creations: readonly Creation[];
}

/** The final state, which all nodes agree on. */
export interface Result {
  readonly registers: Readonly<Record<string, string>>;
  readonly names: ReadonlySet<string>;
}

/** A violated guarantee, with the calls that prove the violation. */
export interface Violation {
  readonly what: string;
  readonly proof: readonly (Change | Read | Creation)[];
}

/** Value of a register before the first change. */
export const initial = '';

export function violations(history: History, result: Result): Violation[] {
  return [
    ...Object.entries(result.registers).flatMap(([register, value]) =>
      registerViolations(history, register, value),
    ),
    ...nameViolations(history.creations, result.names),
  ];
}

function registerViolations(history: History, register: string, last: string): Violation[] {
  const changes = history.changes.filter((change) => change.register === register);
  const reads = history.reads.filter((read) => read.register === register);
  const chain = chainTo(changes, last);
  const found: Violation[] = [];
  const report = (what: string, ...proof: Violation['proof']) =>
    found.push({ what: `${register}: ${what}`, proof });
  if (!chain.has(initial)) report(`nobody has written its value '${last}'`);
  const first = new Map<string, Change>();
  for (const change of changes) {
    const isInChain = chain.has(change.to);
    const successor = changes.find(({ from, to }) => from === change.from && chain.has(to));
    if (change.outcome === 'done' && !isInChain)
      report(`the acknowledged change to '${change.to}' is lost`, change, ...(successor ? [successor] : []));
    if (change.outcome === 'refused' && isInChain)
      report(`the change to '${change.to}' was refused, but took effect`, change);
    if (change.outcome !== 'done') continue;
    const duplicate = first.get(change.from);
    if (duplicate) report(`two compare-and-set calls on '${change.from}' succeeded`, duplicate, change);
    first.set(change.from, change);
  }
  for (const read of reads)
    if (!chain.has(read.value)) report(`a value was shown that is not in its history`, read);
  found.push(...outOfOrder(register, chain, changes, reads));
  return found;
}

/** Maps each value that took effect to its position in the chain, starting at 0. */
function chainTo(changes: readonly Change[], last: string): Map<string, number> {
  const byValue = new Map(changes.map((change) => [change.to, change]));
  const values = [last];
  for (let change = byValue.get(last); change; change = byValue.get(change.from)) values.push(change.from);
  return new Map(values.reverse().map((value, place) => [value, place]));
}

/**
 * Checks ordering. Once a node has acknowledged or returned a value, it must never return an older value.
 * Changes must also take effect in real-time order.
 */
function outOfOrder(
  register: string,
  chain: ReadonlyMap<string, number>,
  changes: readonly Change[],
  reads: readonly Read[],
): Violation[] {
  const calls = [
    ...changes
      .filter(({ outcome, to }) => outcome === 'done' && chain.has(to))
      .map((call) => ({ call, place: chain.get(call.to) ?? 0, scopes: [call.node, 'all changes'] })),
    ...reads.map((call) => ({ call, place: chain.get(call.value) ?? 0, scopes: [call.node] })),
  ];
  const ended = [...calls].sort((a, b) => a.call.end - b.call.end);
  /**
   * Newest value seen so far in each scope. Reads are scoped per node, because one node may lag behind the
   * others.
   */
  const newest = new Map<string, (typeof calls)[number]>();
  const found: Violation[] = [];
  let next = 0;
  for (const later of [...calls].sort((a, b) => a.call.begin - b.call.begin)) {
    for (
      let finished = ended[next];
      finished && finished.call.end < later.call.begin;
      finished = ended[++next]
    )
      for (const scope of finished.scopes)
        if (finished.place > (newest.get(scope)?.place ?? -1)) newest.set(scope, finished);
    const earlier = later.scopes
      .map((scope) => newest.get(scope))
      .find((candidate) => candidate !== undefined && candidate.place > later.place);
    if (earlier)
      found.push({
        what: `${register}: an older value came after a newer one`,
        proof: [earlier.call, later.call],
      });
  }
  return found;
}

function nameViolations(creations: readonly Creation[], names: ReadonlySet<string>): Violation[] {
  const found: Violation[] = [];
  for (const name of new Set(creations.map((creation) => creation.name))) {
    const all = creations.filter((creation) => creation.name === name);
    const done = all.filter(({ outcome }) => outcome === 'done');
    const exists = names.has(name);
    if (done.length > 1) found.push({ what: `'${name}' was created ${done.length} times`, proof: done });
    if (done.length > 0 && !exists)
      found.push({ what: `'${name}' is lost, though its creation was acknowledged`, proof: all });
    if (exists && all.every(({ outcome }) => outcome === 'refused'))
      found.push({ what: `'${name}' is there, though everybody was refused`, proof: all });
  }
  return found;
}

/**
 * Formats violations for a test failure message. Each lists its calls in chronological order, with times
 * relative to `start`.
 */
export function formatViolations(found: readonly Violation[], start: number, maxViolations = 10): string {
  const seconds = (time: number) => ((time - start) / 1000).toFixed(3).padStart(8);
  const line = (call: Violation['proof'][number]): string => {
    const what =
      'value' in call
        ? `reads ${call.register} = '${call.value}'`
        : 'from' in call
          ? `sets ${call.register} from '${call.from}' to '${call.to}': ${call.outcome}`
          : `creates '${call.name}': ${call.outcome}`;
    const reason = 'reason' in call && call.reason !== undefined ? ` (${call.reason})` : '';
    return `  ${seconds(call.begin)} to ${seconds(call.end)} s  ${call.node} ${what}${reason}`;
  };
  const shown = found
    .slice(0, maxViolations)
    .map(({ what, proof }) => [what, ...[...proof].sort((a, b) => a.begin - b.begin).map(line)].join('\n'));
  return [
    ...shown,
    ...(found.length > maxViolations ? [`and ${found.length - maxViolations} more`] : []),
  ].join('\n');
}

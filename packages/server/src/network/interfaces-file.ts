/**
 * Parses, edits and serializes /etc/network/interfaces (see interfaces(5)). Comments, blank lines, unknown
 * options, ordering and indentation are preserved. A line is rewritten only if its value changes.
 */

/** A line in a stanza's body or between stanzas. */
interface Line {
  /** Raw text. A line continued with `\` includes its newlines. */
  text: string;
  /** Key and value of an option line, trimmed and with continuations joined. */
  option?: { readonly key: string; readonly value: string };
}

/** A stanza that defines an interface. */
export interface IfaceStanza {
  readonly kind: 'iface';
  /**
   * Interface name. `family` is `inet` or `inet6`, and `method` is `static`, `dhcp`, `manual`, `loopback` or
   * similar.
   */
  readonly name: string;
  readonly family: string;
  readonly method: string;
}

export interface ListStanza {
  /**
   * Stanzas that list names or files: `auto`, `allow-hotplug` and other `allow-` classes, `no-auto-down`,
   * `no-scripts`, `source` and `source-directory`.
   */
  readonly kind: 'list';
  readonly keyword: string;
  readonly words: readonly string[];
}

/** A line that does not start with a known keyword. It is preserved and reported. */
export interface UnknownStanza {
  readonly kind: 'unknown';
}

/** `mapping`, `rename` and `template` stanzas, which are preserved unchanged. */
export interface OtherStanza {
  readonly kind: 'mapping' | 'rename' | 'template';
}

export type Stanza = IfaceStanza | ListStanza | OtherStanza | UnknownStanza;

interface Entry {
  stanza: Stanza;
  /** Blank lines and comments before the stanza. */
  lead: Line[];
  head: Line;
  body: Line[];
}

const listKeywords = /^(auto|allow-\S+|no-auto-down|no-scripts|source|source-directory|source-dir)$/;

/** A line that could not be parsed. */
export interface Problem {
  /** One-based line number. */
  readonly line: number;
  readonly text: string;
}

export class InterfacesFile {
  readonly problems: readonly Problem[];
  private readonly entries: Entry[];
  /** Lines after the last stanza. A final empty line represents the file's trailing newline. */
  private tail: Line[];

  private constructor(entries: Entry[], tail: Line[], problems: Problem[]) {
    this.entries = entries;
    this.tail = tail;
    this.problems = problems;
  }

  /** Never throws. Unparsable lines are preserved and listed in `problems`. */
  static parse(text: string): InterfacesFile {
    const entries: Entry[] = [];
    const problems: Problem[] = [];
    let idle: Line[] = [];
    let number = 1;
    for (const line of logicalLines(text)) {
      const words = wordsOf(line.text);
      const stanza = stanzaOf(words);
      const current = entries.at(-1);
      if (words.length === 0) idle.push(line);
      else if (!stanza && current && takesOptions(current.stanza)) {
        current.body.push(...idle, withOption(line));
        idle = [];
      } else {
        if (!stanza) problems.push({ line: number, text: line.text.trim() });
        current?.body.push(...takeTrailingComments(current.stanza, idle));
        entries.push({ stanza: stanza ?? { kind: 'unknown' }, lead: idle, head: line, body: [] });
        idle = [];
      }
      number += line.text.split('\n').length;
    }
    const last = entries.at(-1);
    last?.body.push(...takeTrailingComments(last.stanza, idle));
    return new InterfacesFile(entries, idle, problems);
  }

  /** Serializes the file. Without edits, the result is identical to the parsed text. */
  toString(): string {
    const lines = this.entries.flatMap((entry) => [...entry.lead, entry.head, ...entry.body]);
    return [...lines, ...this.tail].map((line) => line.text).join('\n');
  }

  stanzas(): Stanza[] {
    return this.entries.map((entry) => entry.stanza);
  }

  /**
   * Returns all interface stanzas, or those of the named interface. An interface can have several, typically
   * one per address family.
   */
  ifaces(name?: string): IfaceStanza[] {
    return this.stanzas()
      .filter((stanza) => stanza.kind === 'iface')
      .filter((stanza) => name === undefined || stanza.name === name);
  }

  /** Returns all values of an option in order. Options such as `up` and `address` can be repeated. */
  values(stanza: IfaceStanza, key: string): string[] {
    return this.options(stanza)
      .filter((option) => isKey(option.key, key))
      .map((option) => option.value);
  }

  /** Returns the lines of a stanza as they are in the file. */
  textOf(stanza: IfaceStanza): string {
    const { head, body } = this.entryOf(stanza);
    return [head, ...body].map((line) => line.text).join('\n');
  }

  /** Returns the comments inside a stanza, one per line and without `#`, or '' if there are none. */
  comments(stanza: IfaceStanza): string {
    return this.entryOf(stanza)
      .body.filter(isComment)
      .map((line) => `${line.text.trim().slice(1)}\n`)
      .join('');
  }

  /** Replaces the comments inside a stanza. If the text is unchanged, they keep their position. */
  setComments(stanza: IfaceStanza, text: string): void {
    const wanted = text.trim() === '' ? [] : text.trimEnd().split('\n');
    if (this.comments(stanza) === wanted.map((line) => `${line}\n`).join('')) return;
    const entry = this.entryOf(stanza);
    entry.body = entry.body.filter((line) => !isComment(line));
    const last = entry.body.findLastIndex((line) => line.option !== undefined);
    entry.body.splice(last + 1, 0, ...wanted.map((line) => ({ text: `#${line}` })));
  }

  /**
   * Changes a stanza's method, such as `static` or `dhcp`. Returns the new stanza object, which replaces the
   * one passed in.
   */
  setMethod(stanza: IfaceStanza, method: string): IfaceStanza {
    if (stanza.method === method) return stanza;
    const entry = this.entryOf(stanza);
    const changed: IfaceStanza = { ...stanza, method };
    const { name, family } = stanza;
    const [, head, tail = ''] = /^(\s*iface\s+\S+\s+\S+\s+)\S+(.*)$/s.exec(entry.head.text) ?? [];
    entry.head.text = head === undefined ? `iface ${name} ${family} ${method}` : `${head}${method}${tail}`;
    entry.stanza = changed;
    return changed;
  }

  /** Returns all options of a stanza in order. */
  options(stanza: IfaceStanza): Array<{ key: string; value: string }> {
    return this.entryOf(stanza).body.flatMap((line) => (line.option ? [{ ...line.option }] : []));
  }

  /**
   * Sets the values of an option, or removes the option if `values` is empty. Unchanged lines are preserved.
   * New lines are inserted after the option's last line, or after the stanza's last option if the option is
   * new. They copy the indentation of the preceding line.
   */
  setValues(stanza: IfaceStanza, key: string, values: readonly string[]): void {
    const { body } = this.entryOf(stanza);
    const present = body.filter((line) => line.option && isKey(line.option.key, key));
    const kept = present.slice(0, values.length);
    kept.forEach((line, index) => {
      if (line.option?.value !== values[index])
        replaceValue(line, line.option?.key ?? key, values[index] ?? '');
    });
    for (const line of present.slice(values.length)) body.splice(body.indexOf(line), 1);
    const last = kept.at(-1) ?? body.findLast((line) => line.option !== undefined);
    const indentation = /^[ \t]*/.exec(last?.text ?? '\t')?.[0] ?? '\t';
    const added = values.slice(kept.length).map((value) => optionLine(indentation, key, value));
    body.splice(last ? body.indexOf(last) + 1 : 0, 0, ...added);
  }

  /** Returns the interfaces that are brought up at boot (`auto`, `allow-auto`). */
  autoNames(): string[] {
    return this.entries.flatMap(({ stanza }) =>
      stanza.kind === 'list' && isAuto(stanza.keyword) ? stanza.words : [],
    );
  }

  /** Sets whether an interface is brought up at boot. */
  setAuto(name: string, on: boolean): void {
    if (on === this.autoNames().includes(name)) return;
    if (on) {
      const entry: Entry = {
        stanza: { kind: 'list', keyword: 'auto', words: [name] },
        lead: [],
        head: { text: `auto ${name}` },
        body: [],
      };
      const defined = this.entries.find(({ stanza }) => stanza.kind === 'iface' && stanza.name === name);
      // Insert the line between the interface's stanza and the comments above it.
      if (defined) [entry.lead, defined.lead] = [defined.lead, []];
      this.entries.splice(defined ? this.entries.indexOf(defined) : this.entries.length, 0, entry);
      return;
    }
    for (const entry of [...this.entries]) {
      const { stanza } = entry;
      if (stanza.kind !== 'list' || !isAuto(stanza.keyword) || !stanza.words.includes(name)) continue;
      const words = stanza.words.filter((word) => word !== name);
      if (words.length === 0) this.removeEntry(entry);
      else {
        entry.stanza = { ...stanza, words };
        entry.head.text = [stanza.keyword, ...words].join(' ');
      }
    }
  }

  /**
   * Adds a stanza with the given options after `after`, or at the end of the file. A blank line precedes it.
   */
  addIface(
    stanza: Omit<IfaceStanza, 'kind'>,
    options: ReadonlyArray<readonly [string, string]>,
    after?: IfaceStanza,
  ): IfaceStanza {
    const added: IfaceStanza = { kind: 'iface', ...stanza };
    const head = { text: `iface ${stanza.name} ${stanza.family} ${stanza.method}` };
    const body = options.map(([key, value]) => optionLine('\t', key, value));
    const above = after && this.entries.indexOf(this.entryOf(after));
    if (above !== undefined && above < this.entries.length - 1) {
      this.entries.splice(above + 1, 0, { stanza: added, lead: [{ text: '' }], head, body });
      return added;
    }
    // The file's trailing lines move above the new stanza, followed by one blank line.
    const lead = [...this.tail];
    while (lead.length > 0 && lead.at(-1)?.text.trim() === '') lead.pop();
    if (this.entries.length > 0 || lead.length > 0) lead.push({ text: '' });
    this.entries.push({ stanza: added, lead, head, body });
    this.tail = [{ text: '' }];
    return added;
  }

  /** Replaces a `source` or `source-directory` stanza with one `source` line per pattern. */
  replaceSource(stanza: ListStanza, patterns: readonly string[]): void {
    const entry = this.entryOf(stanza);
    const entries = patterns.map(
      (pattern, at): Entry => ({
        stanza: { kind: 'list', keyword: 'source', words: [pattern] },
        lead: at === 0 ? entry.lead : [],
        head: { text: `source ${pattern}` },
        body: [],
      }),
    );
    this.entries.splice(this.entries.indexOf(entry), 1, ...entries);
  }

  /** Removes a stanza and the comments directly above it. */
  removeIface(stanza: IfaceStanza): void {
    this.removeEntry(this.entryOf(stanza));
  }

  private entryOf(stanza: Stanza): Entry {
    const entry = this.entries.find((candidate) => candidate.stanza === stanza);
    if (!entry) throw new Error('this stanza is not part of the file');
    return entry;
  }

  /**
   * Removes an entry and the comments directly above it. Comments separated from it by a blank line are kept.
   */
  private removeEntry(entry: Entry): void {
    const index = this.entries.indexOf(entry);
    const below = this.entries[index + 1]?.lead ?? this.tail;
    const separator = entry.lead.findLastIndex((line) => line.text.trim() === '');
    const staying = entry.lead.slice(0, separator + 1);
    // Collapse two adjacent blank lines into one.
    const blankBelow = below[0] !== undefined && below[0].text.trim() === '';
    if (blankBelow && staying.at(-1)?.text.trim() === '') staying.pop();
    below.unshift(...staying);
    this.entries.splice(index, 1);
  }
}

/**
 * Removes the preceding stanza's trailing comments from the start of `idle` and returns them. Trailing
 * comments are the lines before the first blank line. If there is no blank line, the comments belong to the
 * next stanza.
 */
function takeTrailingComments(stanza: Stanza, idle: Line[]): Line[] {
  const blank = idle.findIndex((line) => line.text.trim() === '');
  return takesOptions(stanza) && blank > 0 ? idle.splice(0, blank) : [];
}

/** Compares option keys, treating `bridge_ports` and `bridge-ports` as equal, as the network tools do. */
const isKey = (found: string, key: string): boolean =>
  found.replaceAll('_', '-') === key.replaceAll('_', '-');

const isComment = (line: Line): boolean => line.option === undefined && line.text.trimStart().startsWith('#');

function isAuto(keyword: string): boolean {
  return keyword === 'auto' || keyword === 'allow-auto';
}

function takesOptions(stanza: Stanza): boolean {
  return stanza.kind !== 'list' && stanza.kind !== 'unknown';
}

function stanzaOf(words: readonly string[]): Stanza | undefined {
  const [keyword, name, family, method] = words;
  if (keyword === undefined) return undefined;
  if (listKeywords.test(keyword)) return { kind: 'list', keyword, words: words.slice(1) };
  if (keyword === 'iface' && name !== undefined) {
    // ifupdown2 allows a bare `iface name`.
    return { kind: 'iface', name, family: family ?? 'inet', method: method ?? 'manual' };
  }
  if (keyword === 'mapping' || keyword === 'rename' || keyword === 'template') return { kind: keyword };
  return undefined;
}

/**
 * Splits the text into lines, joining those that end in a backslash with the next. Comments cannot be
 * continued.
 */
function logicalLines(text: string): Line[] {
  const lines: Line[] = [];
  let open: Line | undefined;
  for (const part of text.split('\n')) {
    if (open) open.text += `\n${part}`;
    else lines.push({ text: part });
    const current = lines.at(-1);
    const comment = current?.text.trimStart().startsWith('#');
    open = part.endsWith('\\') && !comment ? current : undefined;
  }
  return lines;
}

/** Splits a logical line into words. Blank lines and comments have none. */
function wordsOf(text: string): string[] {
  const joined = text.replace(/\\\n/g, ' ').trim();
  return joined === '' || joined.startsWith('#') ? [] : joined.split(/\s+/);
}

function withOption(line: Line): Line {
  const joined = line.text.replace(/\s*\\\n\s*/g, ' ').trim();
  const [, key = '', value = ''] = /^(\S+)\s*([\s\S]*)$/.exec(joined) ?? [];
  return { ...line, option: { key, value } };
}

function optionLine(indentation: string, key: string, value: string): Line {
  return { text: `${indentation}${key} ${value}`, option: { key, value } };
}

/** Replaces an option's value and preserves the whitespace around its key. */
function replaceValue(line: Line, key: string, value: string): void {
  const head = /^\s*\S+[ \t]*/.exec(line.text)?.[0] ?? `\t${key} `;
  line.text = `${/[ \t]$/.test(head) ? head : `${head} `}${value}`;
  line.option = { key, value };
}

/** Requests and parses what rsync prints. */

export interface SyncedEntry {
  /** Starts with `./`. It is a Latin-1 string, because a file name can contain any bytes. */
  readonly path: string;
  /** 'unchanged' refers to the content. A 'linked' file is a further name of another one. */
  readonly outcome: 'unchanged' | 'transferred' | 'linked' | 'created';
  readonly isFile: boolean;
  /** The target did not have the entry. */
  readonly isNew: boolean;
  readonly bytes: number;
}

export interface OutputListeners {
  /** Called for each entry that rsync changes. For a file, that is when its data begins to arrive. */
  readonly onEntry?: ((entry: SyncedEntry) => void) | undefined;
  /** Calls `onEntry` for the other entries too. */
  readonly reportsUnchanged?: boolean;
  readonly onProgress?: ((fraction: number) => void) | undefined;
}

export const outputOptions = ({ onEntry, reportsUnchanged, onProgress }: OutputListeners): string[] => [
  ...(reportsUnchanged ? ['--itemize-changes', '--itemize-changes'] : []),
  ...(onEntry ? ['--out-format=%i %l %n'] : []),
  ...(onProgress ? ['--info=progress2'] : []),
];

const outcomes: Readonly<Record<string, SyncedEntry['outcome']>> = {
  '.': 'unchanged',
  '<': 'transferred',
  '>': 'transferred',
  h: 'linked',
  c: 'created',
};

function parseEntry(line: string): SyncedEntry | undefined {
  const [, update = '', type, change, bytes, name = ''] = /^(.)(\S)(.).{8} (\d+) (.*)$/s.exec(line) ?? [];
  const outcome = outcomes[update];
  // rsync prints a byte that is not printable as `\#` and three octal digits.
  const path = `./${name}`.replace(/\\#([0-7]{3})/g, (_escape, octal: string) =>
    String.fromCharCode(Number.parseInt(octal, 8)),
  );
  return outcome && { path, outcome, isFile: type === 'f', isNew: change === '+', bytes: Number(bytes) };
}

/** Returns a function that consumes the stdout of rsync. */
export function outputReader({ onEntry, onProgress }: OutputListeners): (bytes: Buffer) => Promise<void> {
  let rest = '';
  return async (bytes) => {
    const text = rest + bytes.toString('latin1');
    // The progress meter starts each line with a carriage return, so its newest line is unterminated.
    const percent = onProgress && [...text.matchAll(/\r *[\d,]+ +(\d+)%/g)].at(-1)?.[1];
    if (percent) onProgress(Number(percent) / 100);
    const lines = text.split(/[\r\n]/);
    rest = lines.pop() ?? '';
    if (onEntry) for (const entry of lines.map(parseEntry)) if (entry) onEntry(entry);
  };
}

/** ENOENT, EEXIST, ENOTDIR, EISDIR and ENOTEMPTY can follow from a change at the source during the run. */
const raceErrnos = [2, 17, 20, 21, 39];

/** Checks a line of stderr. rsync exits with the same code for a file that it cannot write as for one that it cannot read. */
export function isWriteError(line: string): boolean {
  const errno = /^rsync: \[(?:receiver|generator)\] .*\((\d+)\)$/s.exec(line)?.[1];
  return errno !== undefined && !raceErrnos.includes(Number(errno));
}

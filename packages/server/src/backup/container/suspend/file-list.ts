/** The paths and fingerprints of a tree in archive order. Each file takes one string, because there may be millions. */

/** Sorts before every name, and a name cannot be empty. */
const separator = '\0\0';
const namesPerPiece = 1000;

/** Records sort in archive order, in which the contents of a directory come before its next sibling. */
export const recordOf = (path: string, fingerprint = ''): string =>
  [path.replaceAll('/', '\0'), fingerprint].join(separator);

export class FileList {
  private readonly records: readonly string[];

  constructor(records: string[]) {
    this.records = records.sort();
  }

  get count(): number {
    return this.records.length;
  }

  /** Returns the number of files that come before `path`. */
  rankOf(path: string): number {
    const record = recordOf(path);
    let [low, high] = [0, this.records.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.records[middle] as string) < record) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Returns true if the file with this number has the path, and its fingerprint starts with `fingerprint`. */
  matches(number: number, path: string, fingerprint = ''): boolean {
    return this.records[number]?.startsWith(recordOf(path, fingerprint)) ?? false;
  }

  /** Returns the number of the file, or -1. */
  indexOf(path: string): number {
    const number = this.rankOf(path);
    return this.matches(number, path) ? number : -1;
  }

  /** Yields the paths in the format of `ListedFiles`. */
  async *names(): AsyncGenerator<Buffer> {
    for (let start = 0; start < this.count; start += namesPerPiece) {
      const paths = this.records
        .slice(start, start + namesPerPiece)
        .map((record) => record.slice(0, record.indexOf(separator)).replaceAll('\0', '/'));
      yield Buffer.from(paths.map((path) => (path === '' ? '.\0' : `./${path}\0`)).join(''), 'latin1');
    }
  }
}

/**
 * Walks a container's tree, and reduces each entry and each directory's list of names to a 53-bit fingerprint. Two nodes
 * compare their trees with these, at 8 bytes per file. The fields and the hash are part of the protocol between nodes.
 */
import { runInRoot } from '../root-sandbox.ts';
import { sandboxOf, type TreePlace } from '../tree-place.ts';

export interface TreeEntry {
  /** Latin-1 path that starts with `./`. */
  readonly path: string;
  /** As in find(1): `d` for a directory, `f` for a regular file. */
  readonly type: string;
  /** True if the ctime is after the time given to the walk. */
  readonly isChanged: boolean;
  readonly fingerprint: number;
  readonly pathHash: number;
  /** Set if the entry has other hard links. */
  readonly inode: string | undefined;
  /** Set for a file above 8 MiB without other hard links. */
  readonly large: { readonly bytes: number; readonly allocatedBytes: number } | undefined;
}

export interface TreeVisitor {
  /** A directory comes directly before its contents. */
  entry(entry: TreeEntry): void;
  /** Called after the contents of a directory, whose `prefix` ends with a slash. */
  names(prefix: string, fingerprint: number): void;
  /** The walk runs ahead, but visits nothing until this has resolved. */
  readonly ready?: Promise<unknown>;
}

const maxWaitingBytes = 64 * 1024 ** 2;

/** A record is `[C][iINODE|sSIZE,BLOCKS]:ATTRIBUTES NUL PATH NUL`. The part before the colon differs between nodes. */
const expression = (since: number | undefined) => [
  // Subtract a second, because file timestamps come from a coarser clock.
  ...(since === undefined ? [] : ['-newerct', `@${since - 1}`, '-printf', 'C', ',']),
  ...['-type', 'd', '-printf', ':d %m %U %G %T@\\0./%P\\0', '-o'],
  ...['(', '-links', '+1', '-printf', 'i%i', '-o', '-size', '+8M', '-printf', 's%s,%b', '-o', '-true', ')'],
  ...['-printf', ':%y %m %U %G %T@ %s %n %l\\0./%P\\0'],
];

/** `since` is in seconds since the epoch. Rejects if any part of the tree cannot be read. */
export async function walkTree(
  place: TreePlace,
  since: number | undefined,
  visitor: TreeVisitor,
  signal: AbortSignal,
): Promise<void> {
  const parser = new RecordParser(visitor);
  const waiting: Buffer[] = [];
  let waitingBytes = 0;
  const flush = async () => {
    await visitor.ready;
    for (const bytes of waiting.splice(0)) parser.push(bytes);
  };
  const onData = async (bytes: Buffer) => {
    waiting.push(bytes);
    waitingBytes += bytes.length;
    if (!visitor.ready || waitingBytes > maxWaitingBytes) await flush();
  };
  // A larger buffer saves most of the wakeups of this process.
  const find = ['--output=64K', '/usr/bin/find', '/rootfs', ...expression(since)];
  await runInRoot(sandboxOf(place), '/usr/bin/stdbuf', find, { onData, signal });
  await flush();
  parser.closeDirectories('');
}

class RecordParser {
  private rest = '';
  private readonly open: { readonly prefix: string; names: number }[] = [];

  constructor(private readonly visitor: TreeVisitor) {}

  push(chunk: Buffer): void {
    const bytes = Buffer.concat([Buffer.from(this.rest, 'latin1'), chunk]);
    const text = bytes.toString('latin1');
    let start = 0;
    for (;;) {
      const pathStart = text.indexOf('\0', start) + 1;
      const end = pathStart === 0 ? -1 : text.indexOf('\0', pathStart);
      if (end < 0) break;
      const colon = text.indexOf(':', start);
      const path = text.slice(pathStart, end);
      const type = text.charAt(colon + 1);
      const pathHash = hash(bytes, pathStart, end, 0);
      this.closeDirectories(path);
      const parent = this.open.at(-1);
      // A sum does not depend on the order of the names, which differs between file systems.
      if (parent) parent.names = sum(parent.names, pathHash);
      if (type === 'd') this.open.push({ prefix: parent ? `${path}/` : path, names: pathHash });
      const isChanged = text[start] === 'C';
      const local = text.slice(start + Number(isChanged), colon);
      const inode = local[0] === 'i' ? local.slice(1) : undefined;
      const large = local[0] === 's' ? parseSizes(local) : undefined;
      this.visitor.entry({
        path,
        pathHash,
        type,
        isChanged,
        inode,
        large,
        fingerprint: hash(bytes, colon, pathStart, pathHash),
      });
      start = end + 1;
    }
    this.rest = text.slice(start);
  }

  /** Reports the open directories that do not contain `path`. */
  closeDirectories(path: string): void {
    for (let last = this.open.at(-1); last && !path.startsWith(last.prefix); last = this.open.at(-1)) {
      this.visitor.names(last.prefix, last.names);
      this.open.pop();
    }
  }
}

function parseSizes(text: string): TreeEntry['large'] {
  const [bytes, blocks] = text.slice(1).split(',');
  return { bytes: Number(bytes), allocatedBytes: Number(blocks) * 512 };
}

/** Adds modulo 2^53 without leaving the range of exact integers. */
const sum = (a: number, b: number): number => (a >= 2 ** 53 - b ? a - (2 ** 53 - b) : a + b);

/** Two multiply-xorshift lanes. This is not a cryptographic hash, but a container could confuse only its own copy. */
function hash(bytes: Buffer, start: number, end: number, seed: number): number {
  let low = seed ^ 0x811c9dc5;
  let high = (seed / 2 ** 32) | 0;
  for (let index = start; index < end; index++) {
    low = Math.imul(low ^ (bytes[index] ?? 0), 0x85ebca6b);
    low ^= low >>> 15;
    high = Math.imul(high ^ low, 0xc2b2ae35);
    high ^= high >>> 13;
  }
  return (high >>> 11) * 2 ** 32 + (low >>> 0);
}

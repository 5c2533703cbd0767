/**
 * `node.pem` and `node.key` may be symbolic links to files that another ACME client keeps current. The links are
 * kept under other names when the node needs the two files for its identity. See certificates/adoption.ts.
 */
import { existsSync, lstatSync } from 'node:fs';
import { copyFile, readlink, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';

interface Pair {
  readonly cert: string;
  readonly key: string;
}

export const linkedFiles = (pki: string): Pair => ({
  cert: join(pki, 'linked.pem'),
  key: join(pki, 'linked.key'),
});

const isLink = (path: string): boolean =>
  lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() === true;

export const isBrokenLink = (path: string): boolean => isLink(path) && !existsSync(path);

/** Saves the pair as the `linkedFiles`. A file that is not a link is copied. */
export async function keepLinks(pki: string, pair: Pair): Promise<void> {
  for (const part of ['cert', 'key'] as const) {
    const [from, to] = [pair[part], linkedFiles(pki)[part]];
    await rm(to, { force: true });
    if (isLink(from)) await symlink(await readlink(from), to);
    else if (existsSync(from)) await copyFile(from, to);
  }
}

/** Call this before the pair is replaced. A missing target may return, for example with its file system. */
export async function keepBrokenLinks(pki: string, pair: Pair): Promise<void> {
  if (isBrokenLink(pair.cert) || isBrokenLink(pair.key)) await keepLinks(pki, pair);
}

export async function removeLinkedFiles(pki: string): Promise<void> {
  for (const link of Object.values(linkedFiles(pki))) await rm(link, { force: true });
}

/** Maintains a static apt repository, which any web server can serve. */
import { createHash } from 'node:crypto';
import { copyFileSync, existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { run } from '@ryokan/server/host/process/exec.ts';
import type { SigningKey } from './signing-key.ts';

const suite = 'trixie';
/** apt stops updating from a repository whose Origin, Label or Codename has changed. */
const releaseFields = {
  Origin: 'Ryokan',
  Label: 'Ryokan',
  Suite: suite,
  Codename: suite,
  Architectures: 'amd64',
  Components: 'main',
  // Lets clients find matching indexes while the repository is being uploaded.
  'Acquire-By-Hash': 'yes',
};

export const keyringName = 'ryokan-archive-keyring.gpg';
/** Where the package ryokan-archive-keyring installs the public key. */
export const keyringPath = `/usr/share/keyrings/${keyringName}`;

/** Returns the file with which apt on a node uses the repository at `url`. */
export const aptSource = (url: string): string =>
  `Types: deb\nURIs: ${url}\nSuites: ${suite}\nComponents: main\nSigned-By: ${keyringPath}\n`;

/**
 * Adds the package files `debs` to the repository in `root`. Earlier versions stay, to allow a downgrade. If the caller
 * will merge `root` into the repository `destination`, the index also lists the packages there.
 */
export async function publish(
  root: string,
  debs: readonly string[],
  key: SigningKey,
  destination?: string,
): Promise<void> {
  const pool = join(root, 'pool/main/r/ryokan');
  mkdirSync(pool, { recursive: true });
  for (const file of debs) copyFileSync(file, join(pool, basename(file)));

  const dist = join(root, 'dists', suite);
  const index = await packageIndex(destination ? [destination, root] : [root]);
  writeIndex(join(dist, 'main/binary-amd64'), 'Packages', Buffer.from(index));
  writeIndex(join(dist, 'main/binary-amd64'), 'Packages.gz', gzipSync(index));

  // Otherwise the new Release file would list the old one.
  rmSync(join(dist, 'Release'), { force: true });
  const options = Object.entries({ ...releaseFields, MD5: 'false', SHA1: 'false', SHA512: 'false' }).map(
    ([name, value]) => `-oAPT::FTPArchive::Release::${name}=${value}`,
  );
  writeFileSync(join(dist, 'Release'), (await run('apt-ftparchive', [...options, 'release', dist])).stdout);
  await key.clearSign(join(dist, 'Release'), join(dist, 'InRelease'));
  await key.exportPublicKey(join(root, keyringName));
}

/** A file in a later repository replaces the one with the same path in an earlier repository. */
async function packageIndex(roots: readonly string[]): Promise<string> {
  const entries = new Map<string | undefined, string>();
  for (const cwd of roots.filter((root) => existsSync(join(root, 'pool')))) {
    const { stdout } = await run('apt-ftparchive', ['packages', 'pool'], { cwd });
    for (const entry of stdout.split(/(?<=\n\n)/)) entries.set(/^Filename: .*/m.exec(entry)?.[0], entry);
  }
  return [...entries.values()].join('');
}

function writeIndex(folder: string, name: string, content: Buffer): void {
  const byHash = join(folder, 'by-hash/SHA256');
  mkdirSync(byHash, { recursive: true });
  writeFileSync(join(byHash, createHash('sha256').update(content).digest('hex')), content);
  writeFileSync(join(folder, name), content);
}

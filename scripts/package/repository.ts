/** Maintains a static apt repository, which any web server can serve. */
import { createHash } from 'node:crypto';
import { copyFileSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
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

/** Adds the packages `names` in `root` to the repository there. Earlier versions stay, to allow a downgrade. */
export async function publish(root: string, names: readonly string[], key: SigningKey): Promise<void> {
  const pool = join(root, 'pool/main/r/ryokan');
  mkdirSync(pool, { recursive: true });
  for (const name of names) copyFileSync(join(root, name), join(pool, name));

  const dist = join(root, 'dists', suite);
  const { stdout: index } = await run('apt-ftparchive', ['packages', 'pool'], { cwd: root });
  writeIndex(join(dist, 'main/binary-amd64'), 'Packages', Buffer.from(index));
  writeIndex(join(dist, 'main/binary-amd64'), 'Packages.gz', gzipSync(index));

  // Otherwise the new Release file would list the old one.
  rmSync(join(dist, 'Release'), { force: true });
  const options = Object.entries({ ...releaseFields, MD5: 'false', SHA1: 'false', SHA512: 'false' }).map(
    ([name, value]) => `-oAPT::FTPArchive::Release::${name}=${value}`,
  );
  writeFileSync(join(dist, 'Release'), (await run('apt-ftparchive', [...options, 'release', dist])).stdout);
  await key.clearSign(join(dist, 'Release'), join(dist, 'InRelease'));
  await key.exportPublicKey(join(root, 'ryokan-archive-keyring.gpg'));
}

function writeIndex(folder: string, name: string, content: Buffer): void {
  const byHash = join(folder, 'by-hash/SHA256');
  mkdirSync(byHash, { recursive: true });
  writeFileSync(join(byHash, createHash('sha256').update(content).digest('hex')), content);
  writeFileSync(join(folder, name), content);
}

/** Debian packages that are unpacked into one folder, from which a builder picks single files. */
import { existsSync } from 'node:fs';
import { mkdir, readFile } from 'node:fs/promises';
import { basename, join, normalize, relative } from 'node:path';
import { run } from '../../host/process/exec.ts';
import type { DebianPackage, DownloadedPackage } from './apt-download.ts';

export const libraryFolder = 'lib/x86_64-linux-gnu';
export const dynamicLoader = 'ld-linux-x86-64.so.2';

export class PackageTree {
  private readonly used = new Set<DebianPackage>();

  private constructor(
    readonly root: string,
    private readonly owners: ReadonlyMap<string, DebianPackage>,
  ) {}

  static async unpack(
    packages: readonly DownloadedPackage[],
    root: string,
    signal?: AbortSignal,
  ): Promise<PackageTree> {
    await mkdir(root);
    const owners = new Map<string, DebianPackage>();
    for (const { info, path } of packages) {
      const { stdout } = await run('dpkg-deb', ['--vextract', path, root], { signal });
      for (const name of stdout.split('\n')) owners.set(normalize(name), info);
    }
    return new PackageTree(root, owners);
  }

  /** Returns the absolute path of a file, and records that the image contains code of its package. */
  use(path: string): string {
    // Debian 13 has moved /bin, /sbin and /lib into /usr.
    for (const name of [path, join('usr', path)]) {
      const owner = this.owners.get(name);
      if (!owner) continue;
      this.used.add(owner);
      return join(this.root, name);
    }
    throw new Error(`the Debian packages have no file /${path}`);
  }

  /** Returns the shared libraries that a program loads, by their file name. */
  async librariesOf(program: string): Promise<Map<string, string>> {
    const folders = [libraryFolder, join('usr', libraryFolder)].map((name) => join(this.root, name));
    const loader = this.use(join(libraryFolder, dynamicLoader));
    const args = ['--inhibit-cache', '--library-path', folders.join(':'), '--list', program];
    const { stdout } = await run(loader, args, { env: {} });
    const paths = [...stdout.matchAll(/^\tlib\S+ => (.+) \(0x/gm)].map(([, path = '']) => path);
    // `use` throws for a library that the loader has found on this machine instead.
    return new Map(paths.map((path) => [basename(path), this.use(relative(this.root, path))]));
  }

  usedPackages(): DebianPackage[] {
    return [...this.used].sort((a, b) => a.name.localeCompare(b.name));
  }

  /** Returns the copyright files of the used packages as one string. */
  async copyrights(): Promise<string> {
    const texts = this.usedPackages().map(async ({ name, version, source, sourceVersion }) => {
      const file = join(this.root, 'usr/share/doc', name, 'copyright');
      if (!existsSync(file)) throw new Error(`the Debian package ${name} has no copyright file`);
      const sourceUrl = `https://snapshot.debian.org/package/${source}/${encodeURIComponent(sourceVersion)}/`;
      return `==== ${name} ${version}\nSource code: ${sourceUrl}\n\n${await readFile(file, 'utf8')}`;
    });
    return (await Promise.all(texts)).join('\n');
  }
}

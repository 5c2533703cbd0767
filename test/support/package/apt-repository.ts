/** An unsigned apt repository in a folder, with dummy packages. Its suite counts as a security repository. */
import { createHash } from 'node:crypto';
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { run } from '../../../packages/server/src/host/process/exec.ts';

export interface DummyPackage {
  readonly name: string;
  readonly version: number;
  /** Shell commands that run when the package is configured. */
  readonly postinst?: string;
  /** Additional lines of the control file. */
  readonly control?: readonly string[];
}

const sha256 = (data: Buffer | string): string => createHash('sha256').update(data).digest('hex');

async function put(path: string, data: Buffer | string, mode = 0o644): Promise<void> {
  await mkdir(dirname(path), { recursive: true, mode: 0o755 });
  await writeFile(path, data, { mode });
}

export class AptRepository {
  /** `mountPoint` is the path of `folder` in the systems that use the repository. */
  constructor(
    readonly folder: string,
    private readonly mountPoint: string,
  ) {}

  get sourceLine(): string {
    return `deb [trusted=yes] file:${this.mountPoint} ./`;
  }

  /** Adds a package with the configuration file /etc/NAME.conf. Returns the path of its file in the systems. */
  async add({ name, version, postinst = '', control = [] }: DummyPackage): Promise<string> {
    const maintainer = 'Test <test@example.com>';
    const changelog = Array.from({ length: version }, (_, index) => version - index)
      .map(
        (n) =>
          `${name} (${n}) lab; urgency=high\n\n  * Change ${n}.\n\n -- ${maintainer}  Thu, 01 Jan 2026 00:00:00 +0000\n`,
      )
      .join('\n');
    const fields = [
      `Package: ${name}`,
      `Version: ${version}`,
      'Architecture: all',
      `Maintainer: ${maintainer}`,
    ];
    const tree = await mkdtemp(join(tmpdir(), 'ryokan-dummy-'));
    const file = `${name}_${version}_all.deb`;
    try {
      await put(
        join(tree, 'root/DEBIAN/control'),
        [...fields, ...control, 'Description: dummy package', ''].join('\n'),
      );
      await put(join(tree, 'root/DEBIAN/postinst'), `#!/bin/sh\nset -e\n${postinst}\n`, 0o755);
      await put(join(tree, 'root/DEBIAN/conffiles'), `/etc/${name}.conf\n`);
      await put(join(tree, `root/etc/${name}.conf`), `version ${version}\n`);
      await put(join(tree, `root/usr/share/doc/${name}/changelog.gz`), gzipSync(changelog));
      await put(join(this.folder, `changelogs/${name[0]}/${name}/${name}_${version}`), changelog);
      await run('dpkg-deb', ['--root-owner-group', '--build', join(tree, 'root'), join(this.folder, file)]);
    } finally {
      await rm(tree, { recursive: true });
    }
    await this.index();
    return join(this.mountPoint, file);
  }

  /** Lists all packages of the folder in the index. */
  async index(): Promise<void> {
    let packages = '';
    for (const name of (await readdir(this.folder)).filter((entry) => entry.endsWith('.deb'))) {
      const path = join(this.folder, name);
      const bytes = await readFile(path);
      const { stdout } = await run('dpkg-deb', ['--field', path]);
      packages += `${stdout}Filename: ./${name}\nSize: ${bytes.length}\nSHA256: ${sha256(bytes)}\n\n`;
    }
    const release = [
      'Origin: Lab',
      'Label: Lab',
      'Suite: lab-security',
      `Date: ${new Date().toUTCString()}`,
      `Changelogs: copy:${this.mountPoint}/changelogs/@CHANGEPATH@`,
      `SHA256:\n ${sha256(packages)} ${Buffer.byteLength(packages)} Packages\n`,
    ];
    await put(join(this.folder, 'Packages'), packages);
    await put(join(this.folder, 'Release'), release.join('\n'));
  }
}

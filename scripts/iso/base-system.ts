/** Builds and caches everything on the ISO that comes from Debian. */
import { createHash } from 'node:crypto';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, renameSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { note } from '@ryokan/admin/terminal.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { readPackageList } from '../build/debian.ts';
import { inProject } from '../checkout.ts';
import { compilerPackages } from '../package/source-tree.ts';
import { inOverlay, isoFile, runIsolated } from './overlay.ts';

export const suite = 'trixie';
const components = 'main contrib non-free-firmware';
/** An older base system is rebuilt, so that the image has Debian's security updates. */
const maxAgeMs = 7 * 24 * 3600 * 1000;
/** The files with which apt in the base system reaches the mirror as apt on this machine does. */
const networkFiles = ['/etc/hosts', '/etc/resolv.conf', '/etc/ssl/certs/ca-certificates.crt'];

export interface BaseSystem {
  /** Debian 13 with the dependencies of Ryokan. */
  readonly root: string;
  /** Contains the initramfs of the node, the packages that only the live initramfs uses, and `medium`. */
  readonly bootFiles: string;
  /** Files for the ISO: pool, kernel, initramfs and boot loaders. */
  readonly medium: string;
}

/** `work` is an empty folder on the file system of `cache`. */
export async function baseSystem(cache: string, work: string): Promise<BaseSystem> {
  const packages = [
    ...readPackageList(inProject('packaging', 'debian-packages.txt'), '13'),
    ...readPackageList(isoFile('node-packages.txt'), '13'),
  ].filter((name) => !compilerPackages.includes(name));
  const root = await cached(cache, work, 'root', packages, (folder) => bootstrap(folder, packages));

  const nodeFiles = readdirSync(isoFile('node'), { recursive: true, encoding: 'utf8' })
    .map((name) => join('node', name))
    .filter((name) => /initramfs|microcode|udev/.test(name) && statSync(isoFile(name)).isFile());
  const files = ['pool-packages.txt', 'steps/boot-files.sh', 'wait-for-medium', ...nodeFiles.sort()];
  // The pool and the initramfs must fit the versions in this very build of the base system.
  const inputs = [
    statSync(root).mtimeMs,
    ...files.map((name) => [name, readFileSync(isoFile(name), 'utf8')]),
  ];
  const bootFiles = await cached(cache, work, 'boot-files', inputs, async () => {
    note('downloading the pool and building the boot files');
    for (const file of networkFiles.filter(existsSync))
      cpSync(file, join(work, 'network', file), { dereference: true });
    await runIsolated('build the boot files', inOverlay(root, work, 'boot-files.sh'));
  });
  return { root, bootFiles, medium: join(bootFiles, 'medium') };
}

/** Returns the paths of the packages in the live initramfs, and in the pool from which the installer adds some. */
export const packageFiles = ({ bootFiles }: BaseSystem): string[] =>
  readdirSync(bootFiles, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.deb'))
    .sort()
    .map((file) => join(bootFiles, file));

/** Returns the values of these dpkg-query fields for each Debian package on the ISO. */
export async function packageFields(base: BaseSystem, fields: readonly string[]): Promise<string[][]> {
  const show = [`--showformat=${fields.map((name) => `\${${name}}`).join('\t')}\n`, '--show'];
  let { stdout: rows } = await run('dpkg-query', [`--admindir=${base.root}/var/lib/dpkg`, ...show]);
  for (const file of packageFiles(base)) rows += (await run('dpkg-deb', [...show, file])).stdout;
  return rows
    .split('\n')
    .filter(Boolean)
    .map((row) => row.split('\t'));
}

/** Returns the folder for `inputs`. If it is missing or outdated, builds it as `work/name` and replaces earlier versions. */
async function cached(
  cache: string,
  work: string,
  name: string,
  inputs: unknown,
  build: (folder: string) => Promise<void>,
): Promise<string> {
  const key = createHash('sha256').update(JSON.stringify(inputs)).digest('hex').slice(0, 16);
  const folder = join(cache, `${name}-${key}`);
  if (existsSync(folder) && Date.now() - statSync(folder).mtimeMs < maxAgeMs) return folder;
  mkdirSync(join(work, name));
  await build(join(work, name));
  for (const entry of readdirSync(cache).filter((other) => other.startsWith(`${name}-`)))
    renameSync(join(cache, entry), join(work, entry));
  renameSync(join(work, name), folder);
  return folder;
}

async function bootstrap(root: string, packages: readonly string[]): Promise<void> {
  note(
    `building Debian 13 with ${packages.length} packages and their dependencies; this takes several minutes`,
  );
  const [main, security] = await Promise.all([
    mirror('Debian', 'debian'),
    mirror('Debian-Security', 'debian-security'),
  ]);
  const { stdout } = await run('apt-config', ['dump']);
  const aptOptions = stdout.split('\n').filter((line) => /^Acquire::(https?::Proxy|Check-)/i.test(line));
  await runIsolated('build Debian 13', [
    ...['mmdebstrap', '--verbose', '--mode=root', '--variant=apt', '--architectures=amd64'],
    ...[`--include=${packages.join(',')}`, '--skip=cleanup/apt/lists'],
    ...aptOptions.map((option) => `--aptopt=${option}`),
    ...[suite, root],
    `deb ${main} ${suite} ${components}`,
    `deb ${main} ${suite}-updates ${components}`,
    `deb ${security} ${suite}-security ${components}`,
  ]);
}

/** Returns the mirror from which apt on this machine gets the archive with this label, or Debian's own. */
async function mirror(label: string, path: string): Promise<string> {
  const { stdout } = await run('apt-get', ['indextargets', '--format', '$(REPO_URI)', `Label: ${label}`]);
  return stdout.split('\n').find((uri) => /^https?:/.test(uri)) ?? `http://deb.debian.org/${path}`;
}

/** Implements `./ryokan iso`, which builds the installer image. packaging/iso/README.md describes its contents. */
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { note, Problem, parseOptions, printLine } from '@ryokan/admin/terminal.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { ensurePackages, unusedServices } from '../build/debian.ts';
import { inProject } from '../checkout.ts';
import { packageCommand } from '../package/package.ts';
import { createScratchFolder, removeScratchFolder } from '../package/scratch-folder.ts';
import { type BaseSystem, baseSystem } from './base-system.ts';
import { inOverlay, isoFile, runIsolated } from './overlay.ts';

const isoTools = ['debian-archive-keyring', 'mmdebstrap', 'squashfs-tools', 'xorriso'];
const squashfsOptions = ['-comp', 'zstd', '-Xcompression-level', '3', '-noappend', '-no-progress'];

export const defaultIsoCache = '/var/cache/ryokan-iso';
export const isoName = (version: string): string => `ryokan-${version}-amd64.iso`;

export async function isoCommand(args: string[]): Promise<number> {
  const { values } = parseOptions(args, {
    cache: { type: 'string' },
    output: { type: 'string' },
    packages: { type: 'string' },
  });
  if (values.packages === undefined) await packageCommand([]);
  const { image } = await buildIso({
    output: resolve(values.output ?? inProject('dist')),
    cache: resolve(values.cache ?? defaultIsoCache),
    packages: resolve(values.packages ?? inProject('dist', 'packages')),
  });
  const { stdout } = await run('sha256sum', [basename(image)], { cwd: dirname(image) });
  writeFileSync(`${image}.sha256`, stdout);
  printLine(image);
  printLine(`${image}.sha256`);
  return 0;
}

interface IsoOptions {
  readonly output: string;
  readonly cache: string;
  /** The folder with Ryokan's Debian packages. */
  readonly packages: string;
  /** The text of the apt source from which installed nodes get Ryokan's updates. */
  readonly aptSource?: string;
}

export async function buildIso({
  output,
  cache,
  packages,
  aptSource,
}: IsoOptions): Promise<{ image: string; base: BaseSystem }> {
  const names = ['ryokan', 'ryokan-commands', ...(aptSource ? ['ryokan-archive-keyring'] : [])];
  const debs = names.map((name) => requirePackage(packages, name));
  await ensurePackages(isoTools);
  process.umask(0o022);
  mkdirSync(output, { recursive: true });
  // The base system has setuid programs that get no updates, so other users must not reach it.
  mkdirSync(cache, { recursive: true, mode: 0o700 });
  const work = createScratchFolder(join(cache, 'work-'));
  const [, version = ''] = requirePackage(packages, 'ryokan').split('_');
  try {
    for (const name of debs) cpSync(join(packages, name), join(work, 'packages', name));
    if (aptSource) writeFileSync(join(work, 'ryokan.sources'), aptSource);
    const base = await baseSystem(cache, work);
    const files = join(work, 'files');
    mkdirSync(join(files, 'live'), { recursive: true });
    await writeNodeSystem(base, work, join(files, 'live/filesystem.squashfs'));
    await writeLiveLayer(join(work, 'live'), join(files, 'live/installer.squashfs'));
    cpSync(isoFile('grub.cfg'), join(files, 'boot/grub/grub.cfg'));
    mkdirSync(join(files, '.disk'));
    writeFileSync(join(files, '.disk/info'), `Ryokan ${version}\n`);
    writeFileSync(join(files, 'auto-installer-capable'), '');
    writeFileSync(
      join(files, 'md5sum.txt'),
      (await checksums(files, 'live')) + (await checksums(base.medium, 'pool')),
    );

    const image = join(output, isoName(version));
    // An interrupted build must not leave a truncated image under the final name.
    await writeImage(base.medium, files, `${image}.partial`);
    renameSync(`${image}.partial`, image);
    return { image, base };
  } finally {
    removeScratchFolder(work);
  }
}

/** Returns the file name of a Debian package in `folder`. */
function requirePackage(folder: string, name: string): string {
  const start = `${name}_`;
  const file = (existsSync(folder) ? readdirSync(folder) : []).find(
    (entry) => entry.startsWith(start) && entry.endsWith('.deb'),
  );
  if (file === undefined)
    throw new Problem(`${folder} has no ${start}*.deb; build it with './ryokan package'`);
  return file;
}

async function writeNodeSystem({ root, bootFiles }: BaseSystem, work: string, target: string): Promise<void> {
  note('installing Ryokan and compressing the system');
  for (const name of readdirSync(bootFiles).filter((entry) => entry.startsWith('initrd')))
    cpSync(join(bootFiles, name), join(work, name));
  writeFileSync(join(work, 'unused-services'), `${Object.values(unusedServices).flat().join('\n')}\n`);
  const compress = ['mksquashfs', '.', target, ...squashfsOptions];
  await runIsolated('install Ryokan in the image', inOverlay(root, work, 'node.sh', compress));
}

/** Writes the files that only the live system has. */
async function writeLiveLayer(folder: string, target: string): Promise<void> {
  cpSync(isoFile('live'), folder, { recursive: true });
  const masks = readFileSync(isoFile('live-masks.txt'), 'utf8').split('\n');
  for (const path of masks.filter((line) => /^[^#]/.test(line))) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    symlinkSync('/dev/null', join(folder, path));
  }
  await run('chmod', ['-R', 'u=rwX,go=rX', folder]);
  await run('mksquashfs', [folder, target, '-all-root', ...squashfsOptions]);
}

/** Returns the output of md5sum for the files in `root/folder`, with paths relative to `root`. */
async function checksums(root: string, folder: string): Promise<string> {
  const paths = readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
    .map((name) => join(folder, name))
    .filter((path) => statSync(join(root, path)).isFile());
  return (await run('md5sum', paths.sort(), { cwd: root })).stdout;
}

/** Writes an image that BIOS and UEFI boot both as a CD and as a disk. */
async function writeImage(medium: string, files: string, target: string): Promise<void> {
  note('writing the ISO');
  await run('xorriso', [
    ...['-as', 'mkisofs', '-o', target, '-volid', 'RYOKAN', '-rational-rock', '-joliet', '-joliet-long'],
    ...['-b', 'boot/grub/eltorito.img', '-no-emul-boot', '-boot-load-size', '4', '-boot-info-table'],
    ...[
      '--grub2-boot-info',
      '--grub2-mbr',
      join(medium, 'boot/grub/boot_hybrid.img'),
      '--protective-msdos-label',
    ],
    ...['--efi-boot', 'boot/grub/efi.img', '-efi-boot-part', '--efi-boot-image'],
    ...[medium, files],
  ]);
}

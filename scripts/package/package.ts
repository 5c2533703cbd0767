/** Implements `./ryokan package`, which builds the Debian packages and their apt repository. */
import { copyFileSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { note, Problem, parseOptions, printLine } from '@ryokan/admin/terminal.ts';
import { ExecError, run } from '@ryokan/server/host/process/exec.ts';
import { build } from '../build/build.ts';
import { ensurePackages } from '../build/debian.ts';
import { inProject } from '../checkout.ts';
import { publish } from './repository.ts';
import { createScratchFolder, removeScratchFolder } from './scratch-folder.ts';
import { SigningKey } from './signing-key.ts';
import { compilerPackages, writeSourceTree } from './source-tree.ts';

const packagingTools = [
  ...compilerPackages,
  'apt-utils',
  'debhelper',
  'dpkg-dev',
  'gpg',
  'gpg-agent',
  'make',
];

export async function packageCommand(args: string[]): Promise<number> {
  const { values } = parseOptions(args, { key: { type: 'string' }, output: { type: 'string' } });
  const output = resolve(values.output ?? inProject('dist', 'packages'));
  await preparePackaging();
  const key = await SigningKey.open(values.key);
  const work = createScratchFolder(join(tmpdir(), 'ryokan-package-'));
  try {
    const debs = await buildPackages(work, key);
    mkdirSync(output, { recursive: true });
    // `apt install ./ryokan*.deb` must find one version. The repository keeps the earlier ones.
    for (const file of debsIn(output)) rmSync(file);
    for (const file of debs) copyFileSync(file, join(output, basename(file)));
    await publish(output, debs, key);
    for (const file of debsIn(output)) printLine(file);
    printLine(`apt repository: ${output}`);
    return 0;
  } finally {
    removeScratchFolder(work);
    await key.close();
  }
}

/** Installs the build tools and brings dist/ up to date. */
export async function preparePackaging(): Promise<void> {
  const packages = ensurePackages(packagingTools);
  await Promise.all([packages, build({ packages })]);
}

const debsIn = (folder: string): string[] =>
  readdirSync(folder)
    .filter((name) => /^ryokan.*\.deb$/.test(name))
    .map((name) => join(folder, name));

/** Builds the packages in the folder `work`, and returns their paths. */
export async function buildPackages(work: string, key: SigningKey): Promise<string[]> {
  note('building the Debian packages');
  // The files of a package get their modes from the umask.
  process.umask(0o022);
  const source = join(work, 'source');
  await writeSourceTree(source, key);
  try {
    // The check of the build dependencies would ask for a C++ compiler.
    await run(
      'dpkg-buildpackage',
      ['--build=binary', '--no-sign', '--no-check-builddeps', '--no-pre-clean'],
      {
        cwd: source,
      },
    );
    return debsIn(work);
  } catch (error) {
    throw error instanceof ExecError ? new Problem(`dpkg-buildpackage failed:\n${error.stderr}`) : error;
  }
}

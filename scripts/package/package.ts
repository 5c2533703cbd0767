/** Implements `./ryokan package`, which builds the Debian packages and their apt repository. */
import { copyFileSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { note, Problem, parseOptions, printLine } from '@ryokan/admin/terminal.ts';
import { ExecError, run } from '@ryokan/server/host/process/exec.ts';
import { build } from '../build/build.ts';
import { ensurePackages } from '../build/debian.ts';
import { inProject } from '../checkout.ts';
import { publish } from './repository.ts';
import { SigningKey } from './signing-key.ts';
import { compilerPackages, writeSourceTree } from './source-tree.ts';

const buildTools = [...compilerPackages, 'apt-utils', 'debhelper', 'dpkg-dev', 'gpg', 'gpg-agent', 'make'];

export async function packageCommand(args: string[]): Promise<number> {
  const { values } = parseOptions(args, { key: { type: 'string' }, output: { type: 'string' } });
  const output = resolve(values.output ?? inProject('dist', 'packages'));
  const packages = ensurePackages(buildTools);
  await Promise.all([packages, build({ packages })]);

  const key = await SigningKey.open(values.key);
  const work = mkdtempSync(join(tmpdir(), 'ryokan-package-'));
  // The files of a package get their modes from the umask.
  process.umask(0o022);
  try {
    await writeSourceTree(join(work, 'source'), key);
    await buildPackages(join(work, 'source'));
    const names = debsIn(work);
    mkdirSync(output, { recursive: true });
    // `apt install ./ryokan*.deb` must find one version. The repository keeps the earlier ones.
    for (const name of debsIn(output)) rmSync(join(output, name));
    for (const name of names) copyFileSync(join(work, name), join(output, name));
    await publish(output, names, key);
    for (const name of names) printLine(join(output, name));
    printLine(`apt repository: ${output}`);
    return 0;
  } finally {
    rmSync(work, { recursive: true, force: true });
    await key.close();
  }
}

const debsIn = (folder: string): string[] =>
  readdirSync(folder).filter((name) => /^ryokan.*\.deb$/.test(name));

async function buildPackages(source: string): Promise<void> {
  note('building the Debian packages');
  try {
    // The check of the build dependencies would ask for a C++ compiler.
    await run(
      'dpkg-buildpackage',
      ['--build=binary', '--no-sign', '--no-check-builddeps', '--no-pre-clean'],
      {
        cwd: source,
      },
    );
  } catch (error) {
    throw error instanceof ExecError ? new Problem(`dpkg-buildpackage failed:\n${error.stderr}`) : error;
  }
}

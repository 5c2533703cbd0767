/** Downloads the source code of the ISO's Debian packages, which licenses such as the GPL require next to it. */
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { note, Problem } from '@ryokan/admin/terminal.ts';
import { ExecError, run } from '@ryokan/server/host/process/exec.ts';
import { type BaseSystem, packageFields } from '../iso/base-system.ts';

/** Returns NAME=VERSION of each source package. The signed kernel and boot loaders name theirs only in Built-Using. */
async function sourcePackages(base: BaseSystem): Promise<string[]> {
  const rows = await packageFields(base, ['source:Package', 'source:Version', 'Built-Using']);
  const all = rows.flatMap(([name, version, builtUsing = '']) => [
    `${name}=${version}`,
    ...builtUsing.replace(/[\s()]/g, '').split(','),
  ]);
  return [...new Set(all)].filter(Boolean).sort();
}

/** Returns options with which apt reads the base system's repositories, and leaves this machine's state alone. */
function prepareApt({ root }: BaseSystem, folder: string): string[] {
  mkdirSync(join(folder, 'lists/partial'), { recursive: true });
  const repositories = readFileSync(join(root, 'etc/apt/sources.list'), 'utf8');
  writeFileSync(join(folder, 'sources.list'), repositories.replace(/^deb /gm, 'deb-src '));
  return Object.entries({
    'Dir::Etc::SourceList': join(folder, 'sources.list'),
    'Dir::Etc::SourceParts': '/dev/null',
    'Dir::State::Lists': join(folder, 'lists'),
    'Dir::State::status': '/dev/null',
    'Dir::Cache': folder,
  }).map(([name, value]) => `--option=${name}=${value}`);
}

/** Returns the paths of the files, which stay in `cache` for the next release. `work` is a scratch folder. */
export async function downloadSources(base: BaseSystem, cache: string, work: string): Promise<string[]> {
  const packages = await sourcePackages(base);
  const aptFolder = join(work, 'apt');
  const options = prepareApt(base, aptFolder);
  const folder = join(cache, 'sources');
  const source = [...options, 'source', '--download-only', '--only-source', ...packages];
  mkdirSync(folder, { recursive: true });
  note(`downloading ${packages.length} source packages; the first time, this takes several minutes`);
  try {
    await run('apt-get', [...options, 'update', '--error-on=any']);
    // The list omits the files that the working directory already has.
    const { stdout } = await run('apt-get', [...source, '--print-uris'], { cwd: aptFolder });
    const names = new Set(stdout.match(/(?<=^'\S+' )\S+/gm));
    for (const name of readdirSync(folder)) if (!names.has(name)) rmSync(join(folder, name));
    await run('apt-get', source, { cwd: folder });
    return [...names].sort().map((name) => join(folder, name));
  } catch (error) {
    if (!(error instanceof ExecError)) throw error;
    throw new Problem(
      `could not download the source code of the ISO: ${error.message}\n` +
        `If Debian has replaced a version, delete ${base.root} and build the release again.`,
    );
  }
}

/** Downloads the source code of the Debian packages on the ISO and in the image tiny, as the GPL and others require. */
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { note, Problem } from '@ryokan/admin/terminal.ts';
import { ExecError, run } from '@ryokan/server/host/process/exec.ts';
import { imageCacheFolder } from '@ryokan/server/launch/builders/built-images.ts';
import type { TinyContents } from '@ryokan/server/launch/builders/tiny.ts';
import { type BaseSystem, packageFields, suite } from '../iso/base-system.ts';

/** Returns NAME=VERSION of each source package. The signed kernel and boot loaders name theirs only in Built-Using. */
async function sourcePackages(base: BaseSystem, tiny: TinyContents): Promise<string[]> {
  const rows = [
    ...(await packageFields(base, ['source:Package', 'source:Version', 'Built-Using'])),
    ...tiny.packages.map(({ source, sourceVersion, builtUsing }) => [source, sourceVersion, builtUsing]),
  ];
  const all = rows.flatMap(([name, version, builtUsing = '']) => [
    `${name}=${version}`,
    ...builtUsing.replace(/[\s()]/g, '').split(','),
  ]);
  return [...new Set(all)].filter(Boolean).sort();
}

/** Returns options with which apt reads the base system's repositories, and leaves this machine's state alone. */
function prepareApt({ root }: BaseSystem, tiny: TinyContents, folder: string): string[] {
  mkdirSync(join(folder, 'lists/partial'), { recursive: true });
  const repositories = readFileSync(join(root, 'etc/apt/sources.list'), 'utf8');
  // The image tiny has the release of the machine that builds it.
  const forTiny = repositories.replaceAll(` ${suite}`, ` ${tiny.debian.suite}`);
  const lines = [...new Set(`${repositories}\n${forTiny}`.split('\n'))];
  writeFileSync(join(folder, 'sources.list'), lines.join('\n').replace(/^deb /gm, 'deb-src '));
  return Object.entries({
    'Dir::Etc::SourceList': join(folder, 'sources.list'),
    'Dir::Etc::SourceParts': '/dev/null',
    'Dir::State::Lists': join(folder, 'lists'),
    'Dir::State::status': '/dev/null',
    'Dir::Cache': folder,
  }).map(([name, value]) => `--option=${name}=${value}`);
}

/** Returns the paths of the files, which stay in `cache` for the next release. `work` is a scratch folder. */
export async function downloadSources(
  base: BaseSystem,
  tiny: TinyContents,
  cache: string,
  work: string,
): Promise<string[]> {
  const packages = await sourcePackages(base, tiny);
  const aptFolder = join(work, 'apt');
  const options = prepareApt(base, tiny, aptFolder);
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
        `If Debian has replaced a version, delete ${base.root} and ${imageCacheFolder}, and build the release again.`,
    );
  }
}

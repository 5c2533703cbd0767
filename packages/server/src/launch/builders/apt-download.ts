/** Downloads Debian packages from this machine's apt sources, without installing them or changing apt's state. */
import { mkdir, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { ExecError, run } from '../../host/process/exec.ts';
import { type BuildContext, buildEnv } from './build-context.ts';

export interface DebianPackage {
  readonly name: string;
  readonly version: string;
  readonly architecture: string;
  readonly source: string;
  readonly sourceVersion: string;
  /** The field Built-Using, which names the sources of statically linked or signed code. */
  readonly builtUsing: string;
}

export interface DownloadedPackage {
  readonly info: DebianPackage;
  readonly path: string;
}

interface Candidate {
  readonly info: DebianPackage;
  /** The first alternative of each dependency, with its version constraint. */
  readonly depends: readonly string[];
}

/** Parses the output of `apt-cache show`. See deb-control(5). */
export function parseCandidates(text: string): Candidate[] {
  return text.split(/\n\n+/).flatMap((stanza): Candidate[] => {
    const field = (name: string) => new RegExp(`^${name}: *(.*)$`, 'm').exec(stanza)?.[1] ?? '';
    const [name, version] = [field('Package'), field('Version')];
    if (name === '') return [];
    const [, source = name, sourceVersion = version] = /^(\S+)(?: \((.+)\))?/.exec(field('Source')) ?? [];
    const depends = `${field('Pre-Depends')},${field('Depends')}`
      .split(',')
      .map((entry) => entry.replace(/\|.*/, '').trim())
      .filter(Boolean);
    const architecture = field('Architecture');
    const builtUsing = field('Built-Using');
    return [{ info: { name, version, architecture, source, sourceVersion, builtUsing }, depends }];
  });
}

type Apt = (program: 'apt-cache' | 'apt-get', args: readonly string[]) => Promise<string>;

const isLibraryOrKernel = (name: string) => /^(?:z?lib|linux-(?:image|binary|modules)-)/.test(name);

/**
 * Adds the libraries and kernel parts that the packages depend on. A dependency on an exact version is added without its
 * own dependencies, because it may hold the copyright file.
 */
async function resolvePackages(apt: Apt, names: readonly string[]): Promise<DebianPackage[]> {
  const found: DebianPackage[] = [];
  const seen = new Set(names);
  for (let next = names; next.length > 0;) {
    const candidates = parseCandidates(await apt('apt-cache', ['show', '--no-all-versions', ...next]));
    found.push(...candidates.map(({ info }) => info));
    const wanted = candidates
      .filter(({ info: { name } }) => names.includes(name) || isLibraryOrKernel(name))
      .flatMap(({ depends }) => depends)
      .filter((entry) => isLibraryOrKernel(entry) || entry.includes('(= '))
      .map((entry) => entry.replace(/[ :].*/, ''));
    next = [...new Set(wanted)].filter((name) => !seen.has(name));
    for (const name of next) seen.add(name);
  }
  return found;
}

/** Downloads the packages and their libraries into the empty folder `work`. apt verifies them. */
export async function downloadPackages(
  names: readonly string[],
  work: string,
  context: BuildContext,
): Promise<DownloadedPackage[]> {
  const lists = join(work, 'lists');
  await mkdir(join(lists, 'partial'), { recursive: true });
  const options = [
    `Dir::Cache=${work}`,
    'Dir::Cache::pkgcache=pkgcache.bin',
    'Dir::Cache::srcpkgcache=',
    // An installed version may no longer be on the mirror.
    'Dir::State::status=/dev/null',
    'Acquire::Languages=none',
  ];
  const apt: Apt = async (program, args) => {
    const words = [...options.map((option) => `--option=${option}`), ...args];
    return (await run(program, words, { cwd: work, env: buildEnv(context), signal: context.signal })).stdout;
  };
  const download = async (): Promise<DownloadedPackage[]> => {
    const packages = await resolvePackages(apt, names);
    await apt('apt-get', ['download', ...new Set([...names, ...packages.map(({ name }) => name)])]);
    const files = await readdir(work);
    return packages.map((info) => {
      const start = `${info.name}_${info.version.replace(':', '%3a')}_`;
      return { info, path: join(work, files.find((file) => file.startsWith(start)) ?? start) };
    });
  };
  // The lists of this machine may be missing, or name files that the mirror has replaced.
  const downloadWithNewLists = async (): Promise<DownloadedPackage[]> => {
    context.step?.(0.1, msg`[imageBuild.fetchingLists] fetching the package lists`);
    options.push(`Dir::State::Lists=${lists}`);
    // A broken source matters only if it is the one with these packages.
    const updateError = await apt('apt-get', ['update', '--error-on=any']).then(
      () => undefined,
      (error: unknown) => error,
    );
    return download().catch((error: unknown) => Promise.reject(updateError ?? error));
  };
  try {
    return await download().catch((error: unknown) => {
      if (!(error instanceof ExecError) || context.signal?.aborted) throw error;
      return downloadWithNewLists();
    });
  } catch (cause) {
    if (!(cause instanceof ExecError) || context.signal?.aborted) throw cause;
    throw aptFailure(cause);
  }
}

export function aptFailure(cause: ExecError): RyokanError {
  const reason = /^E: (.*)/m.exec(cause.stderr)?.[1] ?? cause.message;
  return new RyokanError(
    'failed',
    msg`[imageBuild.aptFailed] the Debian packages for the image could not be fetched. Check that 'apt-get update' works on the node, and repeat the action. apt reports: ${reason}`,
    { cause },
  );
}

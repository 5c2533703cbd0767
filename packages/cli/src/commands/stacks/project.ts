/** Finds the files of a Compose project on this machine, and packs them for a stack. Only the guest interprets them. */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { decodeText, isGarbled } from '@ryokan/api/decode-text.ts';
import {
  composeFileNames,
  maxComposeFilesLength,
  variablesHeading,
} from '@ryokan/api/schema/images/stack.ts';
import { LocalError } from '../../errors.ts';

export interface LocalProject {
  readonly folder: string;
  readonly compose: string;
  readonly env: string | undefined;
  /** The other files and folders to copy, relative to `folder`. */
  readonly paths: readonly string[];
}

const isYaml = (path: string): boolean => /\.ya?ml$/i.test(path);
const isFolder = (path: string): boolean => statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
const overridesIn = (folder: string) =>
  composeFileNames.map((name) => join(folder, name.replace('.', '.override.'))).filter(existsSync);
const composeFileIn = (folder: string) => composeFileNames.map((name) => join(folder, name)).find(existsSync);

/** A word without a slash stays the name of an image, even if a folder has that name. */
export const isProjectPath = (text: string): boolean =>
  (isYaml(text) && !text.includes('://')) || (/^\.\.?$|\//.test(text) && isFolder(text));

export function readText(path: string): string {
  const text = decodeText(readBytes(path));
  if (isGarbled(text)) throw new LocalError(`'${path}' is not UTF-8 text. Save it as UTF-8`);
  return text;
}

function readBytes(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    throw new LocalError(
      code === 'ENOENT' ? `there is no file '${path}'` : `cannot read '${path}': ${message}`,
    );
  }
}

/** A folder is copied as a whole. A file may be in a home folder, so only what it refers to is copied with it. */
export async function readProject(
  path: string,
  envFiles: readonly string[] = [],
  variables: readonly string[] = [],
): Promise<LocalProject> {
  const isWhole = isFolder(path);
  const file = isWhole ? composeFileIn(path) : path;
  if (file === undefined)
    throw new LocalError(`the folder '${path}' has no ${composeFileNames[0]}. Specify the file`);
  const folder = dirname(resolve(file));
  const compose = readText(file);
  if (compose.trim() === '') throw new LocalError(`'${file}' is empty`);
  const sources = envFiles.length > 0 ? envFiles : [join(folder, '.env')].filter(existsSync);
  const env = withVariables(sources.length > 0 ? sources.map(readText).join('\n') : undefined, variables);
  // As in Compose, only a file with one of the default names has an override file.
  const overrides = composeFileNames.includes(basename(file)) ? overridesIn(folder) : [];
  const paths = isWhole ? ['.'] : await referencedPaths(folder, [resolve(file), ...overrides], env ?? '');
  return { folder, compose, env, paths };
}

const pathKeys = ['build', 'context', 'env_file', 'label_file', 'file', 'include', 'path'];
const mountKeys = ['volumes', 'source', 'device'];

/** Returns the strings of a Compose file that may be relative paths. `variables` is the text of `.env`. */
export function pathsIn(value: unknown, variables: string, key = ''): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => pathsIn(item, variables, key));
  if (typeof value === 'object' && value !== null) {
    const members = Object.entries(key === 'build' ? { context: '.', ...value } : value);
    return members.flatMap(([name, member]) =>
      name === 'environment' ? [] : pathsIn(member, variables, name),
    );
  }
  if (typeof value !== 'string') return [];
  const text = value.replace(
    /\$\{(\w+)(?::?-([^}]*)|[^}]*)\}|\$(\w+)/g,
    (_all, braced, fallback = '', bare) => {
      const name = braced ?? bare;
      const set = new RegExp(`^(?:export +)?${name}=["']?([^"'\\r\\n]*)`, 'm').exec(variables)?.[1];
      return name === 'PWD' ? '.' : set || fallback;
    },
  );
  if (pathKeys.includes(key)) return [text];
  return mountKeys.includes(key) && text.startsWith('.') ? text.split(':', 1) : [];
}

/** `files` are the Compose file and its overrides. The guest names what this misses, and any error of syntax. */
async function referencedPaths(
  folder: string,
  files: readonly string[],
  variables: string,
): Promise<string[]> {
  const { parse } = await import('yaml');
  const found = new Set(files);
  // The loop also visits the files that it adds.
  for (const file of found) {
    if ((!files.includes(file) && !isYaml(file)) || isFolder(file)) continue;
    let content: unknown;
    try {
      content = parse(decodeText(readBytes(file)), {
        merge: true,
        logLevel: 'silent',
        maxAliasCount: 10_000,
      });
    } catch {
      continue;
    }
    for (const text of pathsIn(content, variables)) {
      const path = resolve(dirname(file), text);
      if (text !== '' && !/^\.\.(?:\/|$)/.test(relative(folder, path)) && existsSync(path)) found.add(path);
    }
  }
  const paths = [...found].slice(1).map((path) => relative(folder, path) || '.');
  if (paths.includes('.')) return ['.'];
  return paths.filter((path) => path !== '.env' && !paths.some((other) => path.startsWith(`${other}/`)));
}

/** The files keep their owners, as on a Docker host. A container has only 65,536 IDs. */
export function tarArguments({ folder, paths }: LocalProject): string[] {
  const { uid, gid } = statSync(folder);
  const owner = Math.max(uid, gid) > 65_535 ? ['--owner=0', '--group=0'] : [];
  return ['-c', '--numeric-owner', ...owner, '--exclude=.git', '-C', folder, '--', ...paths];
}

/** Returns the parameters with the whole project, or undefined if its files are too large for a request. */
export function inlineParams(project: LocalProject): Record<string, string> | undefined {
  if (project.paths.length === 0) return textParams(project);
  const maxBuffer = (maxComposeFilesLength / 4) * 3;
  const { spawnSync } = process.getBuiltinModule('node:child_process');
  const { stdout, stderr, status, error } = spawnSync('tar', ['-z', ...tarArguments(project)], { maxBuffer });
  if (stdout?.length > maxBuffer) return undefined;
  if (status !== 0)
    throw new LocalError(`the project cannot be read: ${error?.message ?? String(stderr).trim()}`);
  return { ...textParams(project), 'compose-files': stdout.toString('base64') };
}

/** Like `inlineParams`, but only with the files that Compose reads by default. */
export const definitionParams = (project: LocalProject): Record<string, string> | undefined =>
  inlineParams({ ...project, paths: overridesIn(project.folder).map((path) => basename(path)) });

export const textParams = ({ compose, env }: LocalProject): Record<string, string> => ({
  compose,
  ...(env === undefined ? {} : { 'compose-env': env }),
});

/** Appends variables of the form NAME=value to the text of `.env`, so that Compose reads each value as it is. */
export function withVariables(env: string | undefined, variables: readonly string[]): string | undefined {
  const lines = variables.map((text) =>
    text.replace(
      /=(.*)/s,
      (_all, value: string) => `="${value.replace(/[\\"$]/g, '\\$&').replaceAll('\n', '\\n')}"`,
    ),
  );
  if (lines.length === 0) return env;
  return `${env?.replace(/[^\n]$/, '$&\n') ?? ''}${[variablesHeading, ...lines].join('\n')}\n`;
}

/** Lists and copies the files that a node needs at run time, for the Debian package and for pinned builds. */
import { chmodSync, copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** Maps the relative path in a copy to the absolute path of the source. */
export type ProgramFiles = ReadonlyMap<string, string>;

const programs =
  /^(?:ryokan(?:-[a-z]+)?|(?!part-)[\w-]+\.c?js|cli-\w+\.(?:json|cache)|package\.json|version|\.server-stamp)$/;

/** The native modules, which the build cannot bundle, and the packages that they load. */
const nativeModules = ['@koromix/koffi-linux-x64', '@lydell/node-pty', '@lydell/node-pty-linux-x64', 'koffi'];
const moduleCode = /(?:\.[cm]?js|\.node|^package\.json)$/;
/** Build tools, and binaries for other platforms. */
const unusedModuleCode =
  /^(?:doc|scripts|vendor)\/|^(?:bin|build-test|cnoke|optional)\.|trampolines|arm64|darwin|musl|win32/;

/** Returns the files of the build in `folder`, which is dist/ or a copy of it. */
export function programFiles(folder: string): ProgramFiles {
  const names = new Set(readdirSync(folder).filter((name) => programs.test(name)));
  // Follow the imports, because dist/ also has chunks of earlier builds.
  for (const name of names) {
    if (!name.endsWith('.js')) continue;
    for (const [, chunk = ''] of readFileSync(join(folder, name), 'latin1').matchAll(/\.\/(part-\w+\.js)/g))
      names.add(chunk);
  }
  for (const assets of ['systemd', 'web'])
    for (const name of filesIn(join(folder, assets))) names.add(join(assets, name));
  const files = new Map([...names].sort().map((name) => [name, join(folder, name)]));

  const modules = join(existsSync(join(folder, 'node_modules')) ? folder : dirname(folder), 'node_modules');
  for (const module of nativeModules) {
    for (const name of filesIn(join(modules, module))) {
      if (moduleCode.test(name) && !unusedModuleCode.test(name))
        files.set(join('node_modules', module, name), join(modules, module, name));
    }
  }
  return files;
}

const filesIn = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((name) => statSync(join(folder, name)).isFile())
    .sort();

/** Copies the files to `target` and makes them world-readable, regardless of the umask of the build. */
export function copyProgramFiles(files: ProgramFiles, target: string): void {
  const umask = process.umask(0o022);
  try {
    for (const [name, source] of files) {
      const path = join(target, name);
      mkdirSync(dirname(path), { recursive: true });
      copyFileSync(source, path);
      chmodSync(path, /^(?:ryokan(?:-[a-z]+)?|cli(?:-\w+)?\.cjs)$/.test(name) ? 0o755 : 0o644);
    }
  } finally {
    process.umask(umask);
  }
}

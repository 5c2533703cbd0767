/** Assembles an initramfs from the modules of an unpacked kernel package. */
import { existsSync } from 'node:fs';
import { readdir, readFile, rename, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { readTextIfPresent } from '../../host/files.ts';
import { run } from '../../host/process/exec.ts';

/** Returns the folder with the modules. Debian 13 has it below /usr. */
export function moduleTreeIn(unpacked: string, release: string): string {
  const merged = join(unpacked, 'usr/lib/modules', release);
  return existsSync(merged) ? merged : join(unpacked, 'lib/modules', release);
}

/** Writes an initramfs without compression. */
export async function writeCpio(root: string, archive: string, busybox: string): Promise<void> {
  const list = (await readdir(root, { recursive: true })).sort().join('\n');
  await run(busybox, ['cpio', '-o', '-H', 'newc', '-R', '0:0', '-F', archive], { cwd: root, input: list });
}

export async function packInitramfs(root: string, initrd: string, busybox = 'busybox'): Promise<void> {
  const archive = `${initrd}.cpio`;
  await writeCpio(root, archive, busybox);
  await run('gzip', ['-9', '-n', archive]);
  await rename(`${archive}.gz`, initrd);
}

const moduleFile = /\.ko(?:\.xz)?$/;
const moduleName = (path: string): string => basename(path).replace(moduleFile, '').replaceAll('-', '_');

/**
 * Copies the modules and their dependencies to `target`, uncompressed. Returns their file names in load order. Modules
 * that are built into the kernel are omitted.
 */
export async function copyModules(
  moduleTree: string,
  target: string,
  names: readonly string[],
): Promise<string[]> {
  const paths = (await readdir(moduleTree, { recursive: true })).filter((path) => moduleFile.test(path));
  const files = new Map(paths.map((path) => [moduleName(path), join(moduleTree, path)]));
  const builtIn = readTextIfPresent(join(moduleTree, 'modules.builtin'))?.split('\n').map(moduleName);
  const done = new Set(builtIn);
  const order: string[] = [];
  const add = async (name: string): Promise<void> => {
    if (done.has(name)) return;
    done.add(name);
    const file = files.get(name);
    if (file === undefined) throw new Error(`the kernel package has no module ${name}`);
    const content = await readModule(file);
    for (const needed of moduleDependencies(content)) await add(needed);
    const copy = basename(file, '.xz');
    order.push(copy);
    await writeFile(join(target, copy), content);
  };
  for (const name of names) await add(name);
  return order;
}

async function readModule(file: string): Promise<Buffer> {
  if (!file.endsWith('.xz')) return readFile(file);
  const chunks: Buffer[] = [];
  await run('xz', ['--decompress', '--stdout', file], { onData: async (bytes) => void chunks.push(bytes) });
  return Buffer.concat(chunks);
}

/** Parses the comma-separated `depends=` field in a module's .modinfo section. */
function moduleDependencies(content: Buffer): string[] {
  const marker = Buffer.from('\0depends=');
  const at = content.indexOf(marker);
  if (at < 0) return [];
  const end = content.indexOf(0, at + marker.length);
  const text = content.toString('latin1', at + marker.length, end);
  return text === '' ? [] : text.split(',').map(moduleName);
}

/** The steps that turn an empty folder into a Debian system. */
import { chmod, lstat, mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';

/** Maps relative paths to the contents of text files. */
export type FileTexts = Readonly<Record<string, string>>;

/** Runs a program with the new system as its root folder. */
export type RunInRoot = (program: string, args: readonly string[]) => Promise<unknown>;

/** A file that starts with `#!` becomes executable. The modes do not depend on the umask. */
export async function writeTexts(root: string, texts: FileTexts): Promise<void> {
  for (const [name, text] of Object.entries(texts)) {
    const path = join(root, name);
    const first = await mkdir(dirname(path), { recursive: true });
    for (let folder = dirname(path); first && folder.startsWith(first); folder = dirname(folder))
      await chmod(folder, 0o755);
    await writeFile(path, text);
    await chmod(path, text.startsWith('#!') ? 0o755 : 0o644);
  }
}

/** Installs packages without starting their services. `aptOptions` are further arguments for apt-get. */
export async function installPackages(
  root: string,
  runInRoot: RunInRoot,
  packages: readonly string[],
  aptOptions: readonly string[] = [],
): Promise<void> {
  await writeTexts(root, { 'usr/sbin/policy-rc.d': '#!/bin/sh\nexit 101\n' });
  await runInRoot('apt-get', [...aptOptions, '-y', '--no-install-recommends', 'install', ...packages]);
  await runInRoot('apt-get', ['clean']);
  await rm(join(root, 'usr/sbin/policy-rc.d'));
}

/** Clears the copy of this machine's resolv.conf, unless systemd-resolved has replaced it with a symlink. */
export async function clearResolvConf(root: string): Promise<void> {
  const path = join(root, 'etc/resolv.conf');
  if (!(await lstat(path)).isSymbolicLink()) await writeFile(path, '');
}

/** Returns the path of the kernel or the initrd in the folder `boot`. */
export async function bootFile(boot: string, prefix: string): Promise<string> {
  const name = (await readdir(boot)).find((entry) => entry.startsWith(prefix));
  if (name === undefined) throw new Error(`the kernel package left no ${prefix} in /boot`);
  return join(boot, name);
}

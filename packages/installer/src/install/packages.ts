/** Installs packages from the pool on the ISO. */
import { readdir, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { writeInTarget } from './configure.ts';
import { poolInTarget } from './file-systems.ts';
import { InstallError, inTarget, type Machine } from './machine.ts';

/**
 * Returns the files to install for `packages`, relative to the pool: all of each folder that has one of them.
 * The other packages must be part of the image, which is also the running system.
 */
export async function requirePoolFiles(machine: Machine, packages: readonly string[]): Promise<string[]> {
  const files = (await readdir(machine.pool, { recursive: true })).filter((file) => file.endsWith('.deb'));
  const folders = new Set<string>();
  for (const name of packages) {
    const file = files.find((path) => basename(path).startsWith(`${name}_`));
    if (file !== undefined) folders.add(dirname(file));
    else if (!(await isInstalled(machine, name)))
      throw new InstallError({
        en: `the installation medium lacks the package ${name}. Nothing was written. Verify the checksum of the ISO and write it to the medium again`,
        ja: `インストールメディアにパッケージ ${name} がありません。何も書き込んでいません。ISO のチェックサムを確認して、メディアに書き込み直してください。`,
      });
  }
  const wanted = files.filter((file) => folders.has(dirname(file))).sort();
  return [...new Map(wanted.map((file) => [basename(file), file])).values()];
}

async function isInstalled({ run }: Machine, name: string): Promise<boolean> {
  const { stdout } = await run('dpkg-query', ['--status', name], { okCodes: [0, 1] });
  return stdout.includes('Status: install ok installed');
}

export async function installPackages(machine: Machine, files: readonly string[]): Promise<void> {
  const paths = files.map((file) => join(poolInTarget, file));
  // The packages of ZFS start services that import and mount pools, which may be on disks that are kept.
  const policy = 'usr/sbin/policy-rc.d';
  await writeInTarget(machine, `/${policy}`, '#!/bin/sh\nexit 101\n', 0o755);
  // Unmounting flushes the files, and an interrupted installation starts over.
  await inTarget(machine, 'dpkg', ['--force-unsafe-io', '--force-confold', '--install', ...paths]);
  await rm(join(machine.target, policy));
}

/** The Debian packages that tests need, and a hash of their installed versions. */
import { release } from 'node:os';
import { join } from 'node:path';
import { readTextIfPresent } from '@ryokan/server/host/files.ts';
import { debian13Layers } from '../../test/support/debian13/layers.ts';
import { assetFolder } from '../../test/support/images/asset-cache.ts';
import { readPackageList } from '../build/debian.ts';
import { inProject } from '../checkout.ts';
import { isoTools } from '../iso/iso.ts';
import { packagingTools } from '../package/package.ts';
import type { System } from './jobs.ts';
import { hashOf, reachable } from './source-tree.ts';

export const nodePackages = () => readPackageList(inProject('packaging', 'debian-packages.txt'));

export function integrationPackages(): string[] {
  return [...new Set([...nodePackages(), ...readPackageList(inProject('test', 'packages.txt'))])];
}

/** Includes the packages that some tests and `./ryokan release` install on demand. */
export function releasePackages(): string[] {
  return [...new Set([...integrationPackages(), ...packagingTools, ...isoTools, 'lintian'])];
}

/** Returns `NAME=VERSION` for the given packages and their dependencies. `status` is dpkg's database. */
export function installedVersions(status: string, names: readonly string[]): string[] {
  const field = (entry = '', name = '') => new RegExp(`^${name}: (.*)`, 'm').exec(entry)?.[1] ?? '';
  const installed = status.split('\n\n').filter((entry) => field(entry, 'Status').endsWith(' installed'));
  const entries = new Map(installed.map((entry) => [field(entry, 'Package'), entry]));
  const dependencies = (name: string) =>
    ['Depends', 'Pre-Depends'].flatMap(
      (kind) => field(entries.get(name), kind).match(/(?<=^|[,|] )[\w.+-]+/g) ?? [],
    );
  return reachable(names, dependencies)
    .map((name) => `${name}=${field(entries.get(name), 'Version')}`)
    .sort();
}

export async function systemHashes(): Promise<Record<System, string>> {
  const statusOf = (root: string) => readTextIfPresent(join(root, 'var/lib/dpkg/status')) ?? '';
  const [topLayer = ''] = await debian13Layers('tests', assetFolder);
  return {
    host: hashOf(release(), process.version, ...installedVersions(statusOf('/'), integrationPackages())),
    debian13: hashOf(release(), statusOf(topLayer)),
  };
}

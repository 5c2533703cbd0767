import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach } from 'vitest';
import type { ContainerSetup } from '../../../packages/server/src/guests/lxc/setup/container-setup.ts';
import type { SetUpOptions } from '../../../packages/server/src/guests/lxc/setup/options.ts';
import { setUpContainer } from '../../../packages/server/src/guests/lxc/setup/setup.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { makeTree } from './file-tree.ts';

export const base = 700_000;
export const ids = [{ container: 0, host: base, count: 65_536 }];

export let folder: string;
export let root: string;

export const text = (path: string) => readFile(join(root, path), 'utf8');

/** One network device for each kind of address configuration. */
export const nets: ContainerSetup['nets'] = [
  { name: 'eth0', ip: '192.0.2.10/24', gw: '192.0.2.1', ip6: 'auto' },
  { name: 'eth1', ip: 'dhcp', ip6: 'dhcp' },
  { name: 'eth2', ip: '198.51.100.7/32', gw: '203.0.113.1', ip6: '2001:db8::7/64', gw6: 'fe80::1' },
  { name: 'eth3' },
];
export const config: ContainerSetup = {
  hostname: 'web',
  nets,
  nameserver: '192.0.2.53 2001:db8::53',
  searchdomain: 'example.com',
  timezone: 'Asia/Tokyo',
};

export const setUp = (change: Partial<ContainerSetup> = {}, more: Partial<SetUpOptions> = {}) =>
  setUpContainer({ root, ids, origin: 'new', log: () => {}, config: { ...config, ...change }, ...more });

/** Creates the given files in the root file system, owned by the container's root user. */
export async function createRootfs(tree: Readonly<Record<string, string>>): Promise<void> {
  await makeTree(root, tree);
  await run('chown', ['-hR', `${base}:${base}`, root]);
}

/** Creates an empty `root` for each test of the calling file, next to a file `canary` in `folder`. */
export function useSetupRoot(): void {
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'ryokan-setup-'));
    root = join(folder, 'root');
    await mkdir(root);
    await writeFile(join(folder, 'canary'), 'alive');
  });
  afterEach(() => rm(folder, { recursive: true, force: true }));
}

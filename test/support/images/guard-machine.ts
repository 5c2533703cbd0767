/** The tiny guest with the HA guard, a watchdog, nftables, and the kernel's NFS client and server. */
import { cp, mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import {
  copyModules,
  moduleTreeIn,
  packInitramfs,
} from '../../../packages/server/src/launch/builders/initramfs.ts';
import { projectRoot } from '../node/node.ts';
import { cachedAsset } from './asset-cache.ts';
import { cloudKernel, packageVersions, unpackKernel } from './debian-packages.ts';
import { buildTinyGuest } from './tiny-guest.ts';

const modules = ['nf_tables', 'nfsv4', 'nfsd', 'softdog'];
const programs = ['/usr/sbin/nft', '/usr/bin/perl'];
/** Sends a request to the socket /guard. BusyBox has no client for Unix sockets. AF_UNIX and SOCK_STREAM are both 1. */
const guardClient = `#!/usr/bin/perl
socket(S, 1, 1, 0) && connect(S, pack("S Z*", 1, "/guard")) or die $!;
syswrite(S, "@ARGV\\n");
print <S>;
`;

/** Writes the initramfs to `folder`. In the machine, `sh /modules/load` loads the additional modules. */
export async function buildGuardMachine(
  cacheDir: string,
  folder: string,
): Promise<{ kernel: string; initrd: string }> {
  const tiny = await buildTinyGuest(cacheDir);
  const initrd = join(folder, 'initrd.img');
  await cp(join(projectRoot, 'dist/ryokan-guard'), join(folder, 'root/bin/ryokan-guard'));
  await writeFile(join(folder, 'root/bin/query-guard'), guardClient, { mode: 0o755 });
  await packInitramfs(join(folder, 'root'), initrd);
  // The kernel unpacks concatenated archives one after the other.
  const archives = [tiny.initrd, await buildTools(cacheDir), initrd];
  await writeFile(initrd, Buffer.concat(await Promise.all(archives.map((path) => readFile(path)))));
  return { kernel: tiny.kernel, initrd };
}

async function buildTools(cacheDir: string): Promise<string> {
  const kernel = await cloudKernel();
  const built = await cachedAsset(cacheDir, {
    name: 'guard-machine',
    inputs: { revision: 1, kernel, modules, packages: await packageVersions(['nftables', 'perl-base']) },
    async build(directory) {
      const [root, unpacked] = [join(directory, 'root'), join(directory, 'kernel')];
      const target = join(root, 'modules');
      for (const path of [target, unpacked]) await mkdir(path, { recursive: true });
      await unpackKernel(kernel, unpacked);
      const order = await copyModules(moduleTreeIn(unpacked, kernel.release), target, modules);
      await writeFile(join(target, 'load'), order.map((name) => `insmod /modules/${name}\n`).join(''));
      const libraries = (await run('ldd', programs)).stdout.match(/\/\S+(?= \()/g) ?? [];
      for (const path of new Set([...programs, ...libraries]))
        await cp(path, join(root, path), { dereference: true });
      await packInitramfs(root, join(directory, 'tools.img'));
      for (const path of [root, unpacked]) await rm(path, { recursive: true });
    },
  });
  return join(built, 'tools.img');
}

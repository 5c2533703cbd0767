/** Runs the kernel's NFS server and client on User-Mode Linux, without the programs of nfs-utils. */
import { mkdir, writeFile } from 'node:fs/promises';
import { run } from '../../../packages/server/src/host/process/exec.ts';

/** `fsid`, `no_subtree_check` and `insecure`, from linux/nfsd/export.h. */
const exportFlags = 0x2000 | 0x400 | 0x2;

/** Exports `folder` and mounts it at `point`. Returns a function that reverts this. */
export async function mountOverNfs(folder: string, point: string): Promise<() => Promise<void>> {
  const control = (file: string, text: string) => writeFile(`/proc/fs/nfsd/${file}`, `${text}\n`);
  await run('ip', ['link', 'set', 'lo', 'up']);
  await run('mount', ['-t', 'nfsd', 'nfsd', '/proc/fs/nfsd']);
  // Version 3 would need rpcbind.
  await control('versions', '-3 +4');
  // By default, the first writes wait 90 seconds for the clients of a previous server.
  await control('nfsv4gracetime', '10');
  await control('portlist', 'tcp 2049');
  await control('threads', '2');
  // These are the responses that rpc.mountd would send to the kernel.
  const expiry = Math.floor(Date.now() / 1000) + 86_400;
  const caches = {
    'auth.unix.ip': `nfsd 127.0.0.1 ${expiry} test`,
    'nfsd.export': `test ${folder} ${expiry} ${exportFlags} 65534 65534 0`,
    'nfsd.fh': `test 1 \\x00000000 ${expiry} ${folder}`,
  };
  for (const [name, line] of Object.entries(caches))
    await writeFile(`/proc/net/rpc/${name}/channel`, `${line}\n`);
  await mkdir(point, { recursive: true });
  const options = 'vers=4,addr=127.0.0.1,clientaddr=127.0.0.1,sec=sys';
  await run('mount', ['--internal-only', '-t', 'nfs4', '-o', options, '127.0.0.1:/', point]);
  return async () => {
    await run('umount', ['--internal-only', point]);
    await control('threads', '0');
    await run('umount', ['/proc/fs/nfsd']);
  };
}

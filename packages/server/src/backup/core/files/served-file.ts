/**
 * Exposes an in-process disk as a host file, for programs that can only read files. `qemu-storage-daemon`
 * exports the disk through FUSE.
 */
import { mkdir, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { ExecError, run } from '../../../host/process/exec.ts';
import { NbdServer, type ServedDisk } from '../../../storage/images/nbd/server.ts';
import { stagingPath } from '../../../storage/sources/uploads/staging.ts';
import { deadline } from '../../../util/deadline.ts';
import { waitUntil } from '../../../util/wait-until.ts';

/** Timeout for the exported file to reach the size of the disk. */
const exportTimeout = deadline(20_000, 'load');

/** Runs `work` with the path of the exported file. `folder` is the node's private directory for sockets. */
export async function withServedFile<T>(
  folder: string,
  disk: ServedDisk,
  signal: AbortSignal,
  work: (path: string) => Promise<T>,
): Promise<T> {
  const stagingDir = stagingPath(folder);
  await mkdir(stagingDir, { mode: 0o700 });
  const [socket, file] = [join(stagingDir, 'nbd'), join(stagingDir, 'disk')];
  await writeFile(file, '');
  const server = await NbdServer.listen(socket, new Map([['disk', disk]]));
  const done = new AbortController();
  const source = `driver=nbd,node-name=nbd,read-only=on,server.type=unix,server.path=${socket},export=disk`;
  const share = `type=fuse,id=file,node-name=disk,mountpoint=${file},writable=off,allow-other=on`;
  // `--pdeathsig` terminates the daemon when this process exits for any reason.
  const daemonExit = run(
    'setpriv',
    [
      ...['--pdeathsig', 'TERM', 'qemu-storage-daemon', '--blockdev', source],
      ...['--blockdev', 'driver=raw,node-name=disk,read-only=on,file=nbd', '--export', share],
    ],
    { signal: done.signal },
  ).then(
    () => undefined,
    (error: unknown) => error,
  );
  try {
    await waitForExport(file, disk.size, daemonExit, signal);
    return await work(file);
  } finally {
    await run('umount', ['--lazy', file], { okCodes: [0, 1, 32] });
    done.abort();
    await daemonExit;
    server.close();
    await rm(stagingDir, { recursive: true, force: true });
  }
}

async function waitForExport(
  file: string,
  size: number,
  daemonExit: Promise<unknown>,
  signal: AbortSignal,
): Promise<void> {
  let end: unknown;
  void daemonExit.then((error) => {
    end = error ?? new Error('it ended');
  });
  const isSettled = async () => end !== undefined || (await stat(file)).size >= size;
  const isInTime = await waitUntil(isSettled, {
    intervalMs: 20,
    timeoutMs: exportTimeout.ms(),
    signal,
  });
  if (isInTime && end === undefined) return;
  const reason = end instanceof ExecError ? end.stderr.trim().split('\n').at(-1) : undefined;
  throw new RyokanError(
    'failed',
    msg`[backup.diskNotShown] the disk in the backup cannot be opened: ${reason ?? 'it takes too long'}`,
    { cause: end },
  );
}

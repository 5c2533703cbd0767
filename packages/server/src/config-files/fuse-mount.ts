/** Mounts a file system through /dev/fuse and serves the kernel's requests. */
import { spawnSync } from 'node:child_process';
import { openSync, read, writeSync } from 'node:fs';
import { messageOf } from '@ryokan/api/errors.ts';
import { errorCode } from '../host/files.ts';
import type { FileSystem } from './file-system.ts';
import { encodeFuseResponse, invalidateAttributes, readRequest, requestSize } from './fuse-wire.ts';

const mountOptions =
  'fd=3,rootmode=40000,user_id=0,group_id=0,allow_other,default_permissions,nosuid,nodev,noexec';

/** Mounts a FUSE file system at `folder` and returns its device descriptor, or the output of a failed mount. */
export function mountFuse(folder: string): { readonly device: number } | { readonly failure: string } {
  const device = openSync('/dev/fuse', 'r+');
  const { status, stderr } = spawnSync(
    '/usr/bin/mount',
    ['-i', '-t', 'fuse', '-o', mountOptions, 'ryokan', folder],
    {
      stdio: ['ignore', 'ignore', 'pipe', device],
    },
  );
  return status === 0 ? { device } : { failure: String(stderr) };
}

/** Unmounts lazily, which works even while the mount is in use. Further access by its users fails. */
export function unmountFuse(folder: string): void {
  spawnSync('/usr/bin/umount', ['-l', folder], { stdio: 'ignore' });
}

/** Serves requests concurrently. Calls `onUnmounted` if the file system is unmounted manually. */
export function serveFuse(device: number, files: FileSystem, onUnmounted: () => void): void {
  files.onAttributesChanged((node) => send(device, invalidateAttributes(node)));
  const buffer = Buffer.alloc(requestSize);
  const readNext = (): void =>
    read(device, buffer, 0, buffer.length, null, (error, length) => {
      const code = error && errorCode(error);
      if (code === 'ENODEV') return onUnmounted();
      // The request is copied, because the next one overwrites the buffer.
      if (!error) void respond(device, files, Buffer.from(buffer.subarray(0, length)));
      else if (code !== 'EINTR' && code !== 'EAGAIN' && code !== 'ENOENT')
        process.stderr.write(`/dev/fuse: ${messageOf(error)}\n`);
      readNext();
    });
  readNext();
}

async function respond(device: number, files: FileSystem, bytes: Buffer): Promise<void> {
  const request = readRequest(bytes);
  const result = await files.serve(request);
  if (result) send(device, encodeFuseResponse(request.id, result.error, result.body));
}

function send(device: number, message: Buffer): void {
  try {
    writeSync(device, message);
  } catch (error) {
    // ENOENT means that the caller was interrupted and is no longer waiting, or that the kernel has dropped the node.
    if (errorCode(error) !== 'ENOENT') process.stderr.write(`/dev/fuse: ${messageOf(error)}\n`);
  }
}

/** Builds application images of any size, whose program only sleeps. */
import { randomBytes } from 'node:crypto';
import { chown, copyFile, mkdir, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { writeLayout } from './oci-image.ts';

export interface Padding {
  readonly files: number;
  readonly fileBytes: number;
}

/** The image declares the volume /data, in which the user 33 owns the file `seed`. That file and /version have the given text. */
export async function writePaddedImage(
  path: string,
  { files, fileBytes }: Padding,
  seed = '',
): Promise<void> {
  const work = await mkdtemp(join(tmpdir(), 'ryokan-image-'));
  const [root, layout] = [join(work, 'root'), join(work, 'layout')];
  try {
    for (const folder of ['bin', 'etc', 'data']) await mkdir(join(root, folder), { recursive: true });
    await copyFile('/bin/busybox', join(root, 'bin/busybox'));
    for (const applet of ['sh', 'sleep', 'cat', 'stat', 'ls', 'touch'])
      await symlink('busybox', join(root, 'bin', applet));
    await writeFile(join(root, 'etc/passwd'), 'root:x:0:0:root:/root:/bin/sh\n');
    await writeFile(join(root, 'etc/alpine-release'), '3.22.0\n');
    await writeFile(join(root, 'data/seed'), seed);
    await writeFile(join(root, 'version'), seed);
    await chown(join(root, 'data/seed'), 33, 33);
    for (let index = 0; index < files; index++) {
      const folder = join(root, 'usr', String(Math.floor(index / 100)));
      if (index % 100 === 0) await mkdir(folder, { recursive: true });
      await writeFile(join(folder, String(index)), randomBytes(fileBytes));
    }
    await run('tar', ['--create', '--numeric-owner', '--mode=a+rX', '-f', `${root}.tar`, '-C', root, '.']);
    const config = { Cmd: ['/bin/sleep', '86400'], Volumes: { '/data': {} } };
    await writeLayout(layout, [await readFile(`${root}.tar`)], config);
    await run('tar', ['-cf', path, '-C', layout, 'oci-layout', 'index.json', 'blobs']);
  } finally {
    await rm(work, { recursive: true, force: true });
  }
}

/** Builds OCI images that run a shell script as the user `app`, with the volumes /data and /cache. */
import { existsSync } from 'node:fs';
import { mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { encodeTarHeader, tarEnd, tarPadding } from '../../../packages/server/src/util/tar.ts';
import { writeBusyboxTemplate } from './busybox-template.ts';
import { writeLayout } from './oci-image.ts';

/** A script that runs until its stop signal. Listening ends the watch of a start early. */
export const serve = 'trap "echo bye; exit 0" INT; nc -l -p 80 & while :; do sleep 0.1; done';

const prepare = `PATH=/bin
mkdir -p /data /cache
echo seed >/data/seed
echo 'app:x:33:44::/srv:' >>/etc/passwd
echo ssl:x:101:app >>/etc/group
busybox chown -R 33:44 /data /cache`;

async function layerIn(folder: string): Promise<Buffer> {
  const tree = join(folder, 'tree');
  if (!existsSync(tree)) {
    await mkdir(tree);
    await writeBusyboxTemplate(`${tree}.tgz`);
    await run('tar', ['-xf', `${tree}.tgz`, '-C', tree]);
    await run('chroot', [tree, '/bin/sh', '-c', prepare]);
    await run('chmod', ['-R', 'a+rX', tree]);
    await run('tar', ['-cf', `${tree}.tar`, '--numeric-owner', '-C', tree, '.']);
  }
  return readFile(`${tree}.tar`);
}

function layerOf([name, text]: [string, string]): Buffer {
  const content = Buffer.from(text);
  const header = encodeTarHeader({ name, type: '0', mode: 0o644, size: content.length });
  return Buffer.concat([header, content, tarPadding(content.length), tarEnd]);
}

interface Place {
  /** Scratch directory. */
  readonly folder: string;
  readonly node: { readonly dataDir: string };
}

/** Returns the volume ID of the template. The image's variable `V` is `name`. `files` are added to the image. */
export async function busyboxApplication(
  lab: Place,
  name: string,
  script: string,
  files: Readonly<Record<string, string>> = {},
  config: object = {},
): Promise<string> {
  const layout = join(lab.folder, name);
  await writeLayout(layout, [await layerIn(lab.folder), ...Object.entries(files).map(layerOf)], {
    Entrypoint: ['sh', '-c'],
    Cmd: [script],
    Env: ['PATH=/bin', `V=${name}`, 'A=1'],
    User: 'app',
    WorkingDir: '/srv/new',
    StopSignal: 'SIGINT',
    Volumes: { '/data': {}, '/cache': {} },
    ...config,
  });
  await run('tar', ['-cf', join(lab.node.dataDir, `storage/template/cache/${name}.tar`), '-C', layout, '.']);
  return `local:vztmpl/${name}.tar`;
}

/** Finds root file systems on the image server of the Linux Containers project, which `lxc-create` uses too. */
import { readFile, rm } from 'node:fs/promises';
import { decodeText } from '@ryokan/api/decode-text.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { findChecksum } from '../uploads/checksum-list.ts';
import { download } from '../uploads/download.ts';
import { ownStagingPath } from '../uploads/staging.ts';

export const imageServer = 'https://images.linuxcontainers.org';

export interface ImageName {
  readonly server: string;
  readonly distribution: string;
  readonly release: string;
  readonly architecture: string;
}

const maxListBytes = 4 * 1024 ** 2;

/** Returns the URL and the SHA-256 of the current build. `scratch` is a directory for temporary files. */
export async function currentImage(
  { server, distribution, release, architecture }: ImageName,
  scratch: string,
  signal: AbortSignal,
  proxy?: string,
): Promise<{ readonly url: string; readonly sha256: string }> {
  const read = async (url: string) => {
    const target = ownStagingPath(scratch);
    try {
      await download(url, { target, maxBytes: maxListBytes, signal, proxy });
      return decodeText(await readFile(target));
    } finally {
      await rm(target, { force: true });
    }
  };
  const missing = new RyokanError(
    'not-found',
    msg`[templates.imageMissing] ${server} does not offer ${distribution} ${release} for ${architecture}. Choose another template`,
  );
  // Each line has the form `distribution;release;architecture;variant;build;path`.
  const prefix = `${distribution};${release};${architecture};default;`;
  const entry = (await read(`${server}/meta/1.0/index-system`))
    .split('\n')
    .find((line) => line.startsWith(prefix));
  const path = entry?.split(';')[5]?.trim();
  if (!path?.startsWith('/')) throw missing;
  const folder = `${server}${path.replace(/\/$/, '')}`;
  const checksum = findChecksum(await read(`${folder}/SHA256SUMS`), 'rootfs.tar.xz');
  if (checksum?.algorithm !== 'sha256') throw missing;
  return { url: `${folder}/rootfs.tar.xz`, sha256: checksum.digest };
}

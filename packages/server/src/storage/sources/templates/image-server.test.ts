import { createHash } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { defaultTemplates } from './defaults.ts';
import { currentImage } from './image-server.ts';

test.each([/^ubuntu-24\.04.*-standard_/, /^alpine-3\.24.*-default_/])(
  'offers a system template that installation scripts find with %s',
  (pattern) => {
    const systems = defaultTemplates('x64').filter(({ offer }) => offer.section === 'system');
    expect(systems.find(({ offer }) => pattern.test(offer.template))?.offer.template).toMatch(
      /_amd64\.tar\.(zst|xz)$/,
    );
  },
);

test('finds the current build of an image and its checksum', async () => {
  const sha256 = createHash('sha256').digest('hex');
  const files: Record<string, string> = {
    '/meta/1.0/index-system': 'alpine;3.24;amd64;cloud;1;/cloud/\nalpine;3.24;amd64;default;1;/images/1/\n',
    '/images/1/SHA256SUMS': `${'0'.repeat(64)}  meta.tar.xz\n${sha256}  rootfs.tar.xz\n`,
  };
  const http = createServer((request, response) => response.end(files[request.url ?? '']));
  await new Promise<void>((resolve) => http.listen(0, '127.0.0.1', resolve));
  const scratch = await mkdtemp(join(tmpdir(), 'ryokan-images-'));
  onTestFinished(async () => {
    http.close();
    await rm(scratch, { recursive: true });
  });
  const server = `http://127.0.0.1:${(http.address() as AddressInfo).port}`;
  const find = (release: string) =>
    currentImage(
      { server, distribution: 'alpine', release, architecture: 'amd64' },
      scratch,
      new AbortController().signal,
    );
  expect(await find('3.24')).toEqual({ url: `${server}/images/1/rootfs.tar.xz`, sha256 });
  await expect(find('3.2')).rejects.toThrow('does not offer alpine 3.2 ');
});

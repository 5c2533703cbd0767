import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { dataPaths } from '../../../host/paths.ts';
import { testServices } from '../../../node/testing/services.ts';
import { rememberImage } from './known-images.ts';
import { remoteImageId, requireReference } from './pull.ts';

const [indexDigest, digest, id] = ['1', '2', '3'].map((digit) => `sha256:${digit.repeat(64)}`);

it('recognizes a known index with a token and a HEAD request, as on Docker Hub', async () => {
  const requests: string[] = [];
  const server = createServer(({ method, url = '', headers }, response) => {
    requests.push(`${method} ${decodeURIComponent(url)}`);
    const challenge = `Bearer realm="http://${headers.host}/token",service="hub"`;
    const type = 'application/vnd.oci.image.index.v1+json';
    if (url.startsWith('/token')) response.end('{"token":"granted"}');
    else if (headers.authorization !== 'Bearer granted')
      response.writeHead(401, { 'www-authenticate': challenge }).end();
    else response.writeHead(200, { 'content-type': type, 'docker-content-digest': indexDigest }).end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-pull-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const services = testServices({ paths: dataPaths(folder) });
  await rememberImage(services.paths, { digest: String(digest), indexDigest, id });
  const reference = requireReference(`127.0.0.1:${(server.address() as AddressInfo).port}/team/app:1`);
  const client = { reach: 'any', caller: { can: () => true } } as const;
  const signal = new AbortController().signal;
  expect(await remoteImageId(services, client, { reference, current: id }, signal)).toBe(id);
  const head = 'HEAD /v2/team/app/manifests/1';
  expect(requests).toEqual([head, 'GET /token?service=hub&scope=repository:team/app:pull', head]);
});

import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { clusterFiles, dataPaths } from '../host/paths.ts';
import { ownFeatures } from './features.ts';
import type { Member } from './members-document.ts';
import { makeIdentity } from './pki/cluster-certificates.ts';
import {
  applicantApiVersion,
  assertApplicantSupported,
  assertNoUnsupportedPeerRuns,
  unsupportedNodes,
} from './supported-release.ts';

let identity: { cert: string; key: string };

beforeAll(async () => {
  const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-release-')));
  mkdirSync(paths.pki);
  await makeIdentity(paths, 'pve2', ['127.0.0.1']);
  const { cert, key } = clusterFiles(paths);
  identity = { cert: readFileSync(cert, 'utf8'), key: readFileSync(key, 'utf8') };
  rmSync(paths.root, { recursive: true });
});

/** Returns a member that has last published the flags of an unsupported release. */
async function peer(state: 'older' | 'upgraded' | 'stopped'): Promise<Member> {
  const server = createServer(identity, ({ url }, response) =>
    response.writeHead(state === 'older' && url?.includes('with-guests') ? 400 : 200).end('{"data":0}'),
  );
  if (state === 'stopped') server.on('connection', (socket) => socket.destroy());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const fingerprint = new X509Certificate(identity.cert).fingerprint256;
  return { id: 1, address: '127.0.0.1', port, fingerprint, publicKey: '', features: ['news', 'ha-freeze'] };
}

test('refuses to start beside a running node of an unsupported release, and names both ways to upgrade', async () => {
  const nodes = { a: await peer('older'), b: await peer('upgraded'), c: await peer('older') };
  await expect(assertNoUnsupportedPeerRuns({ nodes }, 'a')).rejects.toThrow(
    /before 0\.3\.0: c\. Install 0\.3\.0 .* Or stop Ryokan on all nodes/,
  );
});

test('starts if the other nodes are stopped, or upgraded but have not published their flags', async () => {
  const nodes = { b: await peer('upgraded'), c: await peer('stopped') };
  await expect(assertNoUnsupportedPeerRuns({ nodes }, 'a')).resolves.toBeUndefined();
});

test('does not count a node that has just joined as unsupported', async () => {
  const older = await peer('older');
  const { features: _, ...joined } = older;
  expect(
    unsupportedNodes({ nodes: { older, joined, current: { ...joined, features: ownFeatures } } }),
  ).toEqual(['older']);
});

test.each([
  [undefined, 'stopped', false],
  [3, 'older', false],
  [3, 'upgraded', true],
  [applicantApiVersion, 'stopped', true],
] as const)(
  'an applicant that states version %s and is %s is admitted: %s',
  async (version, state, isAdmitted) => {
    const admission = assertApplicantSupported('new', await peer(state), version);
    if (isAdmitted) await expect(admission).resolves.toBeUndefined();
    else await expect(admission).rejects.toThrow('before 0.3.0: new. Upgrade Ryokan');
  },
);

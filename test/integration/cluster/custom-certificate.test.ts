/** A member that has a user's certificate as `node.pem` is upgraded, while its peer stays on release cf882228. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test, vi } from 'vitest';
import { nodeServerName } from '../../../packages/api/src/host-port.ts';
import { userCertificate } from '../../../packages/server/src/certificates/testing/certificates.fixture.ts';
import { type ClusterNode, clusterNodes, joinCluster } from '../../support/cluster/cluster.ts';
import { testCacheDir } from '../../support/images/asset-cache.ts';
import { oldRelease, oldReleaseMissing, releaseCommits } from '../../support/node/old-release.ts';
import { presentedFingerprint } from '../../support/node/presented-certificate.ts';

const lacksOldRelease = await oldReleaseMissing(releaseCommits.format2);
const nodes = clusterNodes(3);
const [peer, upgraded, newcomer] = nodes as [ClusterNode, ClusterNode, ClusterNode];
const waitOptions = { timeout: 90_000, interval: 500 };
const presented = (servername?: string) => presentedFingerprint(upgraded.address, 8006, servername);

afterAll(() => Promise.all(nodes.map((node) => node.stop())));

async function expectCallsInBothDirections(other: ClusterNode): Promise<void> {
  await vi.waitFor(async () => {
    await other.get(`/nodes/${upgraded.name}/status`);
    await upgraded.get(`/nodes/${other.name}/status`);
  }, waitOptions);
}

test.skipIf(lacksOldRelease)(
  'the certificate stays with the browsers, and old and new nodes reach the member',
  { timeout: 400_000 },
  async () => {
    peer.checkout = upgraded.checkout = await oldRelease(testCacheDir(), releaseCommits.format2);
    await Promise.all(nodes.map((node) => node.up()));
    await upgraded.cli('down', '--data', upgraded.data);
    const own = await userCertificate(upgraded.data);
    writeFileSync(join(upgraded.data, 'pki/node.pem'), own.cert);
    writeFileSync(join(upgraded.data, 'pki/node.key'), own.key);
    await upgraded.up();
    await peer.cli('pvecm', 'create', 'home');
    await joinCluster(upgraded, peer);
    expect(await presented(nodeServerName)).toBe(own.fingerprint);

    await upgraded.upgrade();
    await vi.waitFor(
      async () => expect(await presented(nodeServerName)).not.toBe(own.fingerprint),
      waitOptions,
    );
    expect(await presented()).toBe(own.fingerprint);
    await expectCallsInBothDirections(peer);

    const { token } = JSON.parse(await upgraded.cli('pvecm', 'token', '--output-format', 'json')) as {
      token: string;
    };
    await newcomer.cli(
      'pvecm',
      'add',
      upgraded.address,
      '--fingerprint',
      own.fingerprint,
      '--join-token',
      token,
    );
    await expectCallsInBothDirections(newcomer);
    expect(await newcomer.get('/nodes')).toContainEqual(
      expect.objectContaining({ node: upgraded.name, ssl_fingerprint: own.fingerprint }),
    );
  },
);

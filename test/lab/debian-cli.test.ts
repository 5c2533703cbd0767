/**
 * Runs the main workflow on the command line with a full Debian guest, which takes minutes. See
 * test/integration/vm/e2e-cli.test.ts for the installer menu.
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { buildDebianImage } from '../support/images/debian-image.ts';
import { startNode, type TestNode } from '../support/node/node.ts';
import { waitFor } from '../support/node/wait.ts';
import { expectReachable } from '../support/vm/guest-checks.ts';

let node: TestNode;

beforeAll(async () => {
  node = await startNode({ name: 'cli1', natBridge: true });
}, 600_000);

// The first use builds the image, which takes longer than the timeout of a test.
beforeAll(() => buildDebianImage(testCacheDir()).then(() => {}), 1_800_000);

afterAll(async () => {
  await node?.stop();
});

const output = async (...args: string[]): Promise<string> => (await node.cli(...args)).stdout;

test('a Debian image boots, gets an address from the NAT bridge, is reachable and runs the guest agent', async () => {
  const image = await buildDebianImage(testCacheDir());
  await node.cli('pvesm', 'upload', 'local', image.path, '--content', 'import', '--filename', 'debian.qcow2');
  await node.cli(
    ...['qm', 'create', '110', '--name', 'debian', '--memory', '512', '--cores', '2', '--agent', '1'],
    ...['--scsihw', 'virtio-scsi-pci', '--scsi0', 'local:0,import-from=local:import/debian.qcow2'],
    ...['--net0', 'virtio,bridge=vmbr0', '--serial0', 'socket', '--boot', 'order=scsi0'],
  );
  await node.cli('qm', 'start', '110');
  const agentResponds = async (): Promise<boolean> =>
    node.cli('qm', 'agent', 'ping', '110').then(
      () => true,
      () => false,
    );
  await waitFor(agentResponds, { timeout: 240, every: 2000, what: 'an answer of the guest agent' });
  const address = await waitFor(
    async () => {
      const text = await output('qm', 'agent', 'network-get-interfaces', '110', '--output-format', 'json');
      return text.match(/\d+\.\d+\.\d+\.\d+/g)?.find((candidate) => !candidate.startsWith('127.'));
    },
    { timeout: 60, every: 2000, what: 'an address of the guest' },
  );
  await expectReachable(node, address);
  await node.cli('qm', 'shutdown', '110', '--timeout', '90');
  expect(await output('qm', 'status', '110')).toContain('stopped');
  await node.cli('qm', 'destroy', '110');
});

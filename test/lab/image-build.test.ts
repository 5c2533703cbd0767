/** Builds the Debian cloud image from this machine's apt mirror, and boots it. */
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startNode } from '../support/node/node.ts';
import { waitFor } from '../support/node/wait.ts';

const key = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl me@laptop';

test('builds debian-13, whose VM boots without a download and responds through its agent', async () => {
  // Only the build uses the network of this machine, to reach the mirror.
  const builder = await startNode();
  onTestFinished(() => builder.stop());
  const { stdout } = await builder.cliWith({ timeout: 1_800_000 }, 'image', 'build', 'debian-13');
  expect(stdout).toContain('debian-13 is kept as template 9000');
  expect((await readdir(join(builder.dataDir, 'run'))).join()).not.toContain('.staging');
  await builder.down();

  const node = await startNode({ dataDir: builder.dataDir, natBridge: true });
  onTestFinished(() => node.stop());
  const admin = await node.admin();
  await admin.run('POST', `${node.path}/launch`, { image: 'debian-13', name: 'web', 'ssh-public-keys': key });
  const script = 'hostname; grep ^VERSION_ID= /etc/os-release; cat /home/debian/.ssh/authorized_keys';
  const query = () => node.cliWith({ okCodes: [0, 1, 255] }, 'exec', 'web', '--', 'sh', '-c', script);
  // The agent responds before cloud-init has added the key.
  const output = await waitFor(() => query().then((result) => result.code === 0 && result.stdout), {
    timeout: 900,
    every: 10_000,
    what: 'the agent and cloud-init',
  });
  expect(output).toBe(`web\nVERSION_ID="13"\n${key}\n`);
}, 3_000_000);

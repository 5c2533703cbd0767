/** The address that a node with a wildcard listen address gives to clusters and clients. */
import { expect, onTestFinished, test } from 'vitest';
import { startNode } from '../../support/node/node.ts';

test('prefers the LAN to an older NAT bridge with a running guest', async () => {
  const node = await startNode({ natBridge: true, args: ['--listen', '0.0.0.0'] });
  onTestFinished(() => node.stop());
  await node.cli('qm', 'create', '100', '--memory', '32', '--net0', 'virtio,bridge=vmbr0', '--start', '1');
  const admin = await node.admin();
  const status = () => admin.get('/cluster/status');
  await expect.poll(status, { timeout: 30_000 }).toMatchObject([{ ip: '10.77.0.1' }]);
  for (const command of [
    'link add vmbr1 up type bridge',
    'link add eth1 up master vmbr1 type veth peer name switch',
    'link set switch up',
    'address add 192.0.2.3/24 dev vmbr1',
  ])
    await node.namespace.run('ip', ...command.split(' '));
  await expect.poll(status, { timeout: 10_000 }).toMatchObject([{ ip: '192.0.2.3' }]);
});

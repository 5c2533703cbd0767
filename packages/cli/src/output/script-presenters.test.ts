import '@ryokan/api/methods/index.ts';
import { allMethods } from '@ryokan/api/method.ts';
import { expect, it } from 'vitest';
import { buildCliManifest } from '../manifest-build.ts';
import { runTest } from '../test-support.ts';
import { fakeDaemon } from '../testing/daemon-testbed.ts';

const daemon = fakeDaemon();
const { manifest } = buildCliManifest(allMethods(), '1.0');

function run(command: string, data: unknown, stdoutIsTerminal = false) {
  daemon.handle = () => ({ body: { data } });
  return runTest(command.split(' '), { socket: daemon.socket, manifest: () => manifest, stdoutIsTerminal });
}

it.each([
  ['pvenode acme account list', [{ name: 'default' }], /^default\n$/],
  ['pvenode acme account info default', { account: { status: 'valid' } }, /^Status: valid$/m],
  [
    'pvenode config get',
    { acmedomain0: 'a.example', description: 'x\n', digest: '1' },
    /^#x\nacmedomain0: a.example\n$/,
  ],
  [
    'pct df 100',
    [{ key: 'rootfs', volume: 'a:b', mp: '/', size: 4096, used: 1024, available: 3072 }],
    /^rootfs +a:b +4.0K +1.0K +3.0K +25.0 +\/$/m,
  ],
  ['pct cpusets', [{ vmid: 100 }], /^no running containers\n$/],
  ['pve-firewall localnet', { detected: ['192.0.2.0/24'] }, /^using detected local_network: 192.0.2.0\/24$/m],
  ['pve-firewall simulate', { packet: {}, action: 'DROP' }, /^ACTION: DROP$/m],
  ['pvesh --noproxy 1 g /cluster/nextid', '100', /^100\n$/],
  ['pvesh get /nodes/other/status --noproxy=0', 'up', /^up\n$/],
  ['pvesh --noproxy get /cluster/nextid', '100', /^100\n$/],
])('%s prints the lines of Proxmox VE', async (command, data, expected) => {
  expect((await run(command, data)).out).toMatch(expected);
});

it.each([
  ['pvesh get /nodes/other/status --noproxy', 'forbids forwarding'],
  ['pvesh get /nodes/other/status --noproxy 1', 'forbids forwarding'],
  ['pve-network-interface-pinning generate --prefix nic', 'does not rename'],
])('%s is refused', async (command, reason) => {
  expect((await run(command, null)).err).toContain(reason);
});

it.each([
  ['pvenode ups', 'No UPS'],
  ['pvenode temperatures', 'no temperature sensors'],
  ['pvenode disk members', 'No members'],
  ['ryokan metrics list', 'No entries'],
])('%s reports an empty list only on a terminal', async (command, notice) => {
  expect((await run(command, [], true)).err).toContain(notice);
  expect(await run(command, [])).toEqual({ code: 0, out: '', err: '' });
});

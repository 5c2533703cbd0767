import { expect, it } from 'vitest';
import { runTest } from '../test-support.ts';
import { fakeDaemon } from '../testing/daemon-testbed.ts';

const daemon = fakeDaemon();

function firewall(command: string, enable: number, warnings: readonly object[]) {
  daemon.handle = ({ path }) => ({ body: { data: path.endsWith('/options') ? { enable } : warnings } });
  return runTest(['pve-firewall', command], { socket: daemon.socket });
}

it('prints the status line of Proxmox VE', async () => {
  expect((await firewall('status', 0, [])).out).toBe('Status: disabled/running\n');
  expect((await firewall('status', 1, [{ id: 'no-bridge' }])).out).toBe('Status: enabled/running\n');
});

it('fails a restart if a rule is not in effect', async () => {
  expect((await firewall('restart', 1, [])).code).toBe(0);
  const { code, err } = await firewall('restart', 1, [{ id: 'firewall-0', text: 'unknown alias' }]);
  expect(code).not.toBe(0);
  expect(err).toBe('unknown alias\n');
});

it.each([
  ['edit-refused-firewall/cluster.fw', 255],
  ['file-firewall/100.fw', 255],
  ['file-nodes/pve1/host.fw', 255],
  ['edit-refused-jobs.cfg', 0],
  ['firewall-log', 0],
])('ends a restart during the finding %s with %i', async (id, code) => {
  expect((await firewall('restart', 1, [{ id, text: 'no effect' }])).code).toBe(code);
});

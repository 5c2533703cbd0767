import { nodePower } from '@ryokan/api/methods/node/node-power.ts';
import { expect, it } from 'vitest';
import { buildCliManifest } from '../../manifest-build.ts';
import { runTest } from '../../test-support.ts';
import { fakeDaemon } from '../../testing/daemon-testbed.ts';

const daemon = fakeDaemon();
const { manifest } = buildCliManifest([nodePower], '1.0');
const warns = { body: { data: { warning: 'no quorum then' } } };

it.each([
  ['warns a script and continues', 'pvenode power reboot', warns, undefined, true],
  ['stops if the user declines', 'pvenode power shutdown', warns, 'no', false],
  ['continues if the user agrees', 'pvenode power reboot', warns, 'yes', true],
  ['does not ask if the quorum holds', 'pvenode power reboot', { body: { data: {} } }, 'no', true],
  ['continues if the daemon cannot tell', 'pvenode power reboot', { status: 501 }, 'no', true],
])('%s', async (_title, command, impact, answer, isSent) => {
  daemon.handle = ({ verb }) => (verb === 'GET' ? impact : { body: { data: null } });
  const terminal = answer === undefined ? {} : { stdoutIsTerminal: true, askLine: async () => answer };
  const { code, err } = await runTest(command.split(' '), {
    socket: daemon.socket,
    manifest: () => manifest,
    ...terminal,
  });
  expect(err.includes('warning: no quorum then')).toBe(impact === warns);
  expect(daemon.received.some(({ verb }) => verb === 'POST')).toBe(isSent);
  expect(code === 0).toBe(isSent);
});

import { cephSetupPlan } from '@ryokan/api/methods/ceph/setup.ts';
import { expect, it } from 'vitest';
import { fakeDaemon } from './daemon-testbed.ts';
import { buildCliManifest } from './manifest-build.ts';
import { runTest } from './test-support.ts';

const daemon = fakeDaemon();
const { manifest } = buildCliManifest([cephSetupPlan], '1.0');

it.each([
  [0, 1, 'text'],
  [255, 0, 'text'],
  [255, 0, 'json'],
])('pveceph plan prints the plan and exits with %i if ready is %i (%s)', async (expected, ready, format) => {
  daemon.handle = () => ({ body: { data: { ready, network: '192.0.2.0/24' } } });
  const { code, out } = await runTest(['pveceph', 'plan', '--output-format', format], {
    socket: daemon.socket,
    manifest: () => manifest,
  });
  expect(out).toContain('192.0.2.0/24');
  expect(code).toBe(expected);
});

import { imageCheck } from '@ryokan/api/methods/storage/registries.ts';
import { expect, it } from 'vitest';
import { buildCliManifest } from '../../manifest-build.ts';
import { runTest } from '../../test-support.ts';
import { fakeDaemon } from '../../testing/daemon-testbed.ts';

const daemon = fakeDaemon();
const { manifest } = buildCliManifest([imageCheck], '1.0');

/** Every request about CT 100 whose path ends with `failing` fails. With `isRemoved`, the guest then leaves the list. */
function check(failing: string, isRemoved: boolean) {
  let vmids = [100, 101];
  daemon.handle = ({ path }) => {
    if (path === '/cluster/resources')
      return {
        body: { data: vmids.map((vmid) => ({ type: 'lxc', vmid, node: 'pve1', name: `app${vmid}` })) },
      };
    if (path.endsWith(`/100/${failing}`)) {
      if (isRemoved) vmids = [101];
      return { status: 500, body: { data: null, message: 'the request has failed' } };
    }
    const data = path.endsWith('/config') ? { 'oci-image': 'nginx:1' } : { reference: 'nginx:1', newer: 1 };
    return { body: { data } };
  };
  return runTest(['ryokan', 'image', 'check'], { socket: daemon.socket, manifest: () => manifest });
}

it.each(['config', 'image-check'])(
  'skips a guest that is removed before its request for %s',
  async (failing) => {
    const { code, out, err } = await check(failing, true);
    expect([code, err]).toEqual([0, '']);
    expect(out).toMatch(/app101 .*newer image available/);
    expect(out).not.toContain('app100');
  },
);

it('fails for a guest that still exists, and checks the others', async () => {
  const { code, out, err } = await check('image-check', false);
  expect([code, err]).toEqual([255, expect.stringMatching(/CT 100 \(app100\): .*the request has failed/)]);
  expect(out).toContain('app101');
});

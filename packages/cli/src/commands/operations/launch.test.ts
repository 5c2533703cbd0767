import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { launchCreate } from '@ryokan/api/methods/guests/launch.ts';
import { expect, it, onTestFinished } from 'vitest';
import { fakeDaemon } from '../../daemon-testbed.ts';
import { buildCliManifest } from '../../manifest-build.ts';
import { runTest } from '../../test-support.ts';

const daemon = fakeDaemon();
const { manifest } = buildCliManifest([launchCreate], '1.0');

async function refusedLaunch(image: string, name: string, errors: Record<string, string>) {
  const home = mkdtempSync(join(tmpdir(), 'ryokan-launch-'));
  onTestFinished(() => rmSync(home, { recursive: true }));
  daemon.handle = ({ verb }) =>
    verb === 'GET' ? { body: { data: [] } } : { status: 400, body: { data: null, errors } };
  const { code, err } = await runTest(['ryokan', 'launch', image, name], {
    socket: daemon.socket,
    manifest: () => manifest,
    env: { HOME: home, RYOKAN_DATA: '/data' },
  });
  expect(code).toBe(255);
  return { err, files: readdirSync(home) };
}

it('creates no SSH key for a mistyped image', async () => {
  const { err, files } = await refusedLaunch('debain-13', 'web', { image: 'not an image' });
  expect(err).toContain('not an image');
  expect(files).toEqual([]);
});

it('suggests --display-name only for a name outside ASCII', async () => {
  const errors = { name: 'invalid format' };
  expect((await refusedLaunch('debian-13', '経理', errors)).err).toContain('--display-name');
  expect((await refusedLaunch('debian-13', 'a_b', errors)).err).not.toContain('--display-name');
});

import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { launchCreate } from '@ryokan/api/methods/guests/launch.ts';
import { expect, it, onTestFinished } from 'vitest';
import { buildCliManifest } from '../../manifest-build.ts';
import { runTest } from '../../test-support.ts';
import { fakeDaemon } from '../../testing/daemon-testbed.ts';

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

async function launchOfRemoteTemplate(...options: string[]) {
  const home = mkdtempSync(join(tmpdir(), 'ryokan-launch-'));
  onTestFinished(() => rmSync(home, { recursive: true }));
  const guests = [
    { type: 'qemu', vmid: 100, node: 'pve3', name: 'golden' },
    { type: 'qemu', vmid: 101, node: 'pve2', name: 'golden', template: 1 },
  ];
  daemon.handle = ({ verb, path }) => {
    if (verb === 'GET') return { body: { data: path === '/cluster/resources' ? guests : [] } };
    if (path === '/nodes/pve2/launch') return { body: { data: 'UPID:pve2' } };
    return { status: 400, body: { data: null, errors: { node: "The template is on node 'pve2'." } } };
  };
  return runTest(['ryokan', 'launch', 'golden', 'web', '--detach', ...options], {
    socket: daemon.socket,
    manifest: () => manifest,
    env: { HOME: home, RYOKAN_DATA: '/data' },
  });
}

it('launches a template on the node that has it', async () => {
  expect(await launchOfRemoteTemplate()).toMatchObject({ code: 0, out: 'UPID:pve2\n' });
});

it('does not leave the node that the user has chosen', async () => {
  const { code, err } = await launchOfRemoteTemplate('--node', 'pve1');
  expect(code).toBe(255);
  expect(err).toContain("is on node 'pve2'");
});

async function launchWithFile(text: string | undefined) {
  daemon.handle = () => ({ body: { data: 'UPID:pve1' } });
  const options = ['--env-file', 'app.env', '-e', 'A=2', '--detach'];
  return runTest(['ryokan', 'launch', 'redis:7', 'db', ...options], {
    socket: daemon.socket,
    manifest: () => manifest,
    readText: (path) => (path === 'app.env' ? text : '{"node":"pve1"}'),
  });
}

it('names a missing env file, and an invalid line without its content', async () => {
  expect((await launchWithFile(undefined)).err).toContain("'app.env' does not exist");
  const { err } = await launchWithFile('A=1\nmy secret');
  expect(err).toContain("line 2 of 'app.env'");
  expect(err).not.toContain('secret');
});

it.each([
  ['A=\ufffdR', 'is not UTF-8 text'],
  ['export A=1', "starts with 'export'"],
])('names what is wrong with the env file %j', async (text, cause) => {
  expect((await launchWithFile(text)).err).toContain(cause);
});

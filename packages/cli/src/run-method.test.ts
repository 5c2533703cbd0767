import { quotaSet } from '@ryokan/api/methods/access/quotas.ts';
import { recoveryKeyCreate } from '@ryokan/api/methods/backup/backup-verification.ts';
import { standbyFailover } from '@ryokan/api/methods/backup/standby.ts';
import { cephSetupPlan } from '@ryokan/api/methods/ceph/setup.ts';
import { sdnDryRun } from '@ryokan/api/methods/sdn/apply.ts';
import { sdnControllers } from '@ryokan/api/methods/sdn/routing.ts';
import { storageUpdate } from '@ryokan/api/methods/storage/storage.ts';
import { expect, it } from 'vitest';
import { commandOf } from './command.ts';
import { buildCliManifest } from './manifest-build.ts';
import { runTest } from './test-support.ts';
import { fakeDaemon } from './testing/daemon-testbed.ts';

const daemon = fakeDaemon();
const { manifest } = buildCliManifest([cephSetupPlan], '1.0');

it('supplies the local node only to a command that requires a node', () => {
  const built = buildCliManifest([sdnDryRun, sdnControllers.update], '1.0').manifest;
  const specs = built.methods.map((method) => commandOf(built, method));
  expect(specs.filter(({ implied }) => implied.includes('node')).map(({ words }) => words)).toEqual([
    'ryokan sdn diff',
  ]);
});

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

it.each([
  ['shows the key if the user agrees', {}, 'yes', true, /NEW-KEY/],
  ['warns a user who declines', {}, 'no', true, /^WARN: The node recovery key/],
  ['warns a script without asking', {}, 'yes', false, /^WARN: The node recovery key/],
  ['says nothing once the key is stored', { created: 1 }, 'yes', true, /^$/],
])('encrypting a storage %s', async (_title, info, answer, stdoutIsTerminal, expected) => {
  daemon.handle = () => ({ body: { data: { ...info, key: 'NEW-KEY' } } });
  const { code, err } = await runTest(['pvesm', 'set', 'nas', '--encryption-key', 'autogen'], {
    socket: daemon.socket,
    manifest: () => buildCliManifest([storageUpdate], '1.0').manifest,
    askLine: async () => answer,
    stdoutIsTerminal,
  });
  expect([code, err]).toEqual([0, expect.stringMatching(expected)]);
});

it.each<[string, number[]]>([
  ['2027-03-31', [new Date(2027, 2, 31, 23, 59, 59).getTime() / 1000]],
  ['2027-03-31 18:00', [new Date(2027, 2, 31, 18).getTime() / 1000]],
  ['1000', [1000]],
  ['2027-02-30', []],
  ['30d', []],
])('pveum quota set --end %s sends %j', async (end, expected) => {
  daemon.handle = () => ({ body: { data: null } });
  const { code } = await runTest(['pveum', 'quota', 'set', 'a', '--end', end], {
    socket: daemon.socket,
    manifest: () => buildCliManifest([quotaSet], '1.0').manifest,
  });
  expect(daemon.received.map(({ params }) => Number(params.get('end')))).toEqual(expected);
  expect(code).toBe(expected.length > 0 ? 0 : 2);
});

it('ryokan standby failover --time accepts a local time', async () => {
  daemon.handle = () => ({ body: { data: null } });
  await runTest(['ryokan', 'standby', 'failover', 'dr', '--node', 'pve1', '--time', '2026-12-01 03:00:05'], {
    socket: daemon.socket,
    manifest: () => buildCliManifest([standbyFailover], '1.0').manifest,
  });
  expect(Number(daemon.received[0]?.params.get('time'))).toBe(
    new Date(2026, 11, 1, 3, 0, 5).getTime() / 1000,
  );
});

it.each([
  ['text', true],
  ['text', false],
  ['json', false],
])('vzdump recovery-key advises to store the key (%s, terminal: %s)', async (format, stdoutIsTerminal) => {
  daemon.handle = () => ({ body: { data: { key: 'NEW-KEY' } } });
  const { out, err } = await runTest(['vzdump', 'recovery-key', '--output-format', format], {
    socket: daemon.socket,
    manifest: () => buildCliManifest([recoveryKeyCreate], '1.0').manifest,
    stdoutIsTerminal,
  });
  expect(out).toMatch(format === 'text' ? /^NEW-KEY\n$/ : /^{"key":"NEW-KEY"}/);
  expect(err).toContain('Store this key outside');
});

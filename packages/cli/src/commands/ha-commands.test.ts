/** Tests the `ha-manager` output that scripts parse. */
import { haResourceCreate, haResources } from '@ryokan/api/methods/ha/ha.ts';
import { expect, it } from 'vitest';
import { buildCliManifest } from '../manifest-build.ts';
import { runTest } from '../test-support.ts';
import { fakeDaemon } from '../testing/daemon-testbed.ts';

const daemon = fakeDaemon();
const run = (words: string) => runTest(words.split(' '), { socket: daemon.socket });

it('status prints one line per status entry', async () => {
  const data = [
    { type: 'quorum', status: 'OK' },
    { type: 'service', status: 'vm:100 (pve1, started)' },
  ];
  daemon.handle = () => ({ body: { data } });
  expect((await run('ha-manager status')).out).toBe('quorum OK\nservice vm:100 (pve1, started)\n');
});

it('status warns of a started guest that would not fail over', async () => {
  const service = { type: 'service', sid: 'vm:100', status: 'vm:100 (pve1, started)' };
  const data = [{ ...service, request_state: 'started', protected: 0, 'unprotected-reason': 'no copy' }];
  daemon.handle = () => ({ body: { data } });
  expect((await run('ha-manager status')).out).toBe(
    'service vm:100 (pve1, started)\nwarning vm:100 is unprotected: no copy\n',
  );
});

it('status warns of a guest that cannot leave a node in maintenance mode', async () => {
  const service = { type: 'service', sid: 'vm:100', node: 'pve1', status: 'vm:100 (pve1, started)' };
  daemon.handle = () => ({ body: { data: [{ ...service, 'maintenance-blocker': 'local disc' }] } });
  expect((await run('ha-manager status')).out).toContain(
    'warning vm:100 cannot leave node pve1 for maintenance: local disc\n',
  );
});

it('config prints resources in config file format', async () => {
  const data = [
    { sid: 'vm:101', type: 'vm', state: 'stopped', max_restart: 1, digest: 'x' },
    { sid: 'ct:100', type: 'ct', state: 'started', comment: 'mail' },
  ];
  daemon.handle = () => ({ body: { data } });
  const { manifest } = buildCliManifest([haResources], '1.0');
  const options = { socket: daemon.socket, manifest: () => manifest };
  expect((await runTest(['ha-manager', 'config'], options)).out).toBe(
    'ct:100\n\tcomment mail\n\tstate started\n\nvm:101\n\tmax_restart 1\n\tstate stopped\n\n',
  );
});

it('what-if prints where guests would start and which nodes would run out of memory', async () => {
  const guests = [
    {
      vmid: 100,
      type: 'qemu',
      name: 'web',
      outcome: 'recovered',
      target: 'pve2',
      seconds: 18,
      'outage-limit': 9,
    },
    { vmid: 101, type: 'lxc', outcome: 'lost', reason: 'It is not an HA resource' },
  ];
  daemon.handle = () => ({ body: { data: { guests, nodes: [{ node: 'pve2', memory: 1.5 }] } } });
  const { out } = await run('ha-manager what-if pve1');
  expect(out).toMatch(/VM 100 .*web .*pve2 .*18 s .*9 s/);
  expect(out).toMatch(/CT 101 .*It is not an HA resource/);
  expect(out).toContain('Node pve2 would not have enough memory: its guests could use 150 % of it.');
});

it('add prints HA advice to stderr', async () => {
  const advice = 'When its node loses contact with the cluster, the node is reset';
  daemon.handle = ({ verb }) => ({ body: { data: verb === 'GET' ? [{ advice }] : null } });
  const { manifest } = buildCliManifest([haResourceCreate], '1.0');
  const words = ['ha-manager', 'add', 'ct:101'];
  const { out, err } = await runTest(words, { socket: daemon.socket, manifest: () => manifest });
  expect(out).toBe('');
  expect(err).toBe(`note: ${advice}\n`);
});

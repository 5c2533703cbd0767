/** Tests the `pvecm` output that scripts parse, and the prompts of `pvecm`. */
import { clusterJoin } from '@ryokan/api/methods/cluster/cluster-join.ts';
import { expect, it } from 'vitest';
import { buildCliManifest } from '../manifest-build.ts';
import { runTest } from '../test-support.ts';
import { fakeDaemon } from '../testing/daemon-testbed.ts';
import { type Cluster, statusText } from './cluster-commands.ts';

const daemon = fakeDaemon();
const run = (words: string) => runTest(words.split(' '), { socket: daemon.socket });

const node = (id: number, online: boolean) => ({
  type: 'node',
  name: `pve${id}`,
  ip: `10.0.0.${id}`,
  nodeid: id,
  local: id === 1 ? 1 : 0,
  online: online ? 1 : 0,
});

function reply(quorate: number, present: readonly number[], standing: object = { state: 'member' }): void {
  const cluster = { type: 'cluster', name: 'home', version: 3, quorate, nodes: 3 };
  const nodes = [1, 2, 3].map((id) => node(id, present.includes(id)));
  daemon.handle = ({ path }) => ({
    body: {
      data: path.endsWith('/standing')
        ? standing
        : path.endsWith('/status')
          ? [cluster, ...nodes]
          : nodes.map(({ name }) => ({ name, quorum_votes: '1' })),
    },
  });
}

it('pvecm status prints the same fields as Proxmox VE', () => {
  const members = [1, 2, 3].map((id) => ({
    id,
    name: `pve${id}`,
    address: `10.0.0.${id}`,
    votes: 1,
    local: id === 1,
    online: id !== 3,
  }));
  const cluster: Cluster = { name: 'home', version: 3, quorate: true, members };
  expect(statusText(cluster, new Date(2026, 11, 8, 9, 5, 7)).split('\n')).toEqual([
    'Cluster information',
    '-------------------',
    'Name:             home',
    'Config Version:   3',
    'Transport:        etcd',
    'Secure auth:      on',
    '',
    'Quorum information',
    '------------------',
    'Date:             Tue Dec 08 09:05:07 2026',
    'Quorum provider:  etcd',
    'Nodes:            2',
    'Node ID:          0x00000001',
    'Ring ID:          1.3',
    'Quorate:          Yes',
    '',
    'Votequorum information',
    '----------------------',
    'Expected votes:   3',
    'Highest expected: 3',
    'Total votes:      2',
    'Quorum:           2',
    'Flags:            Quorate',
    '',
    'Membership information',
    '----------------------',
    '    Nodeid      Votes Name',
    '0x00000001          1 10.0.0.1 (local)',
    '0x00000002          1 10.0.0.2',
    '',
  ]);
});

it('pvecm nodes lists the online nodes by name', async () => {
  reply(1, [1, 3]);
  expect((await run('pvecm nodes')).out.split('\n')).toEqual([
    '',
    'Membership information',
    '----------------------',
    '    Nodeid      Votes Name',
    '         1          1 pve1 (local)',
    '         3          1 pve3',
    '',
  ]);
});

it('pvecm reports a lost quorum and refuses to lower the expected votes', async () => {
  reply(0, [1]);
  const { out } = await run('pvecm status');
  expect(out).toMatch(/^Quorate: +No$/m);
  expect(out).toMatch(/^Quorum: +2 Activity blocked$/m);
  const refused = await run('pvecm expected 1');
  expect(refused.code).not.toBe(0);
  expect(refused.err).toContain('cannot be set to 1');
  expect((await run('pvecm expected 3')).out).toMatch(/^Total votes: +1$/m);
});

it('pvecm status suggests pvecm create on a standalone node', async () => {
  daemon.handle = () => ({ body: { data: [] } });
  const { code, err } = await run('pvecm status');
  expect(code).not.toBe(0);
  expect(err).toContain('pvecm create NAME');
});

it('pvecm status shows a witness as a Qdevice, and qdevice remove deletes it', async () => {
  reply(1, [1, 2, 3], { state: 'member', witness: { name: 'nas', votes: 1, online: 1 }, behind: ['pve3'] });
  const { out } = await run('pvecm status');
  expect(out).toMatch(/^Expected votes: +4$/m);
  expect(out).toMatch(/^Flags: +Quorate Qdevice$/m);
  expect(out).toContain('0x00000001          1    A,V,NMW 10.0.0.1 (local)\n');
  expect(out).toContain('0x00000000          1            Qdevice\n');
  expect(out).toContain('Not up to date: pve3.');
  await run('pvecm qdevice remove');
  expect(daemon.received.at(-1)).toMatchObject({
    verb: 'DELETE',
    path: expect.stringMatching(/\/nodes\/nas$/),
  });
});

it('pvecm qdevice setup prints the command to run on the witness machine', async () => {
  daemon.handle = () => ({ body: { data: { hostname: '10.0.0.1', fingerprint: 'AB:CD', token: 'secret' } } });
  const { out } = await run('pvecm qdevice setup');
  expect(out).toContain('sudo ryokan witness 10.0.0.1 --fingerprint AB:CD\n');
  expect(out).toContain('secret');
});

it('pvecm delnode prints the preflight checks and then removes the node', async () => {
  const checks = [
    { state: 'ok', text: 'Votes: 3' },
    { state: 'warning', text: 'it is running' },
  ];
  daemon.handle = ({ verb }) => ({ body: { data: verb === 'GET' ? { checks } : null } });
  const { code, out } = await run('pvecm delnode pve3');
  expect(code).toBe(0);
  expect(out).toBe('Votes: 3\nWARN: it is running\n');
  expect(daemon.received.at(-1)).toMatchObject({
    verb: 'DELETE',
    path: expect.stringMatching(/\/config\/nodes\/pve3$/),
  });
});

it.each([
  ['pvecm keygen /root/key', 'pvecm updatecerts'],
  ['pvecm mtunnel --migration_network 10.0.0.0/24 --get_migration_ip', 'qm migrate'],
])('%s fails and names its replacement', async (words, replacement) => {
  const { code, err } = await run(words);
  expect(code).not.toBe(0);
  expect(err).toContain(replacement);
  expect(daemon.received).toEqual([]);
});

it('pvecm status on a removed node reports the removal and suggests pvecm leave', async () => {
  reply(0, [1], { state: 'removed', cluster: 'home', removed: 1 });
  const { code, out, err } = await run('pvecm status');
  expect(code).not.toBe(0);
  expect(out).toBe('');
  expect(err).toContain("removed from cluster 'home'");
  expect(err).toContain('pvecm leave');
});

it('pvecm add prompts for the password, or for the token with --join-token', async () => {
  const { manifest } = buildCliManifest([clusterJoin], '1.2.3');
  const prompts: string[] = [];
  const askSecret = async (prompt: string) => {
    prompts.push(prompt);
    return 'typed';
  };
  daemon.handle = () => ({ body: { data: null } });
  const add = (...words: string[]) =>
    runTest(['pvecm', 'add', '10.0.0.1', ...words], {
      socket: daemon.socket,
      manifest: () => manifest,
      askSecret,
    });
  await add('--link0', '10.0.0.2');
  expect(Object.fromEntries(daemon.received.at(-1)?.params ?? [])).toEqual({
    hostname: '10.0.0.1',
    link0: '10.0.0.2',
    password: 'typed',
  });
  await add('--join-token');
  expect(Object.fromEntries(daemon.received.at(-1)?.params ?? [])).toEqual({
    hostname: '10.0.0.1',
    'join-token': 'typed',
  });
  expect(prompts).toEqual(["Please enter superuser (root) password for '10.0.0.1': ", 'join-token: ']);
});

it('pvecm add asks the user to confirm the fingerprint of an untrusted host', async () => {
  const { manifest } = buildCliManifest([clusterJoin], '1.2.3');
  const prompts: string[] = [];
  daemon.handle = () => ({ body: { data: null } });
  const add = (reply: string, isTrusted = false) =>
    runTest(['pvecm', 'add', '10.0.0.1'], {
      socket: daemon.socket,
      manifest: () => manifest,
      hostCertificate: async () => ({ fingerprint: 'AB:CD', isTrusted }),
      askLine: async (prompt) => {
        prompts.push(prompt);
        return reply;
      },
    });
  const refused = await add('no');
  expect(refused.code).not.toBe(0);
  expect(refused.err).toContain('nothing was changed');
  expect(daemon.received).toEqual([]);
  await add('yes');
  expect(prompts[1]).toContain('fingerprint is AB:CD.');
  expect(Object.fromEntries(daemon.received.at(-1)?.params ?? [])).toMatchObject({ fingerprint: 'AB:CD' });
  await add('no', true);
  expect(prompts).toHaveLength(2);
  expect(daemon.received.at(-1)?.params.has('fingerprint')).toBe(false);
});

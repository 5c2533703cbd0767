import { spawnSync } from 'node:child_process';
import { parseIp } from '@ryokan/api/ip-address.ts';
import { expect, test } from 'vitest';
import { compileFirewall } from '../compile.ts';
import { parseDocument } from '../document.ts';
import { evaluateChain } from '../simulation/evaluate.ts';

const on = '[OPTIONS]\nenable: 1\npolicy_in: ACCEPT\n';
const [student, administrator] = ['198.51.100.77', '192.0.2.9'];

function compile(cluster: string, guest = '') {
  const { text, problems } = compileFirewall({
    table: 'test',
    cluster: parseDocument(on + cluster),
    guests: [
      {
        vmid: 100,
        document: parseDocument(on + guest),
        netDevices: [{ key: 'net0', ifname: 'tap100i0', mac: 'BC:24:11:00:00:01' }],
      },
    ],
    logGroup: 1,
    tracking: 'marks',
    reject: false,
    node: {
      path: 'nodes/one/host.fw',
      document: parseDocument(''),
      apiPort: 8006,
      localNetworks: ['192.0.2.0/24'],
      bridges: [],
    },
  });
  const chains = Object.fromEntries(
    [...text.matchAll(/chain (\S+) \{\n([\s\S]*?)\n {2}\}/g)].map(([, name, body = '']) => [
      name,
      body.split('\n').map((line) => line.trim()),
    ]),
  );
  const verdict = (chain: string, address: string, dport = 22) => {
    const ip = parseIp(address);
    if (!ip) throw new Error(`invalid address ${address}`);
    const packet = { protocol: 'tcp', saddr: ip, daddr: ip, sport: 1234, dport, iface: 'eth0' } as const;
    return evaluateChain(chains[chain], packet, chains).action;
  };
  return { text, verdict, problems: problems.map((problem) => String(problem.text)).join('\n') };
}

test.each([
  ['an unknown alias', '', 'IN SSH(DROP) -source gone'],
  ['an unknown alias in a list', '', 'IN SSH(REJECT) -source 203.0.113.1,dc/gone'],
  ['an unknown IP set', '', 'IN SSH(DROP) -source +sdn/gone-all'],
  ['an unknown member', '[IPSET bad]\n203.0.113.1\ngone\n', 'IN SSH(DROP) -source +bad'],
  ['an invalid member', '[IPSET bad]\n198.51.100.300\n', 'IN SSH(DROP) -source +bad'],
  ['an unknown alias in a group', '[group web]\nIN SSH(DROP) -source gone\n', 'GROUP web'],
  ['an invalid address', '', 'IN SSH(DROP) -source 198.51.100.300'],
  ['an invalid option', '', 'IN DROP -p tcp -dport 22 -sorce 203.0.113.1'],
])('blocks only the port of a rule with %s, and reports it', (_what, cluster, rule) => {
  const { verdict, problems } = compile(cluster, `[RULES]\n${rule}\n`);
  expect([verdict('tap100i0-in', student), verdict('tap100i0-in', student, 80)]).toEqual(['DROP', 'ACCEPT']);
  expect(problems).toContain('is blocked');
});

test('blocks both directions after an unknown group, and keeps the rules before it', () => {
  const { verdict } = compile('', '[RULES]\nIN HTTP(ACCEPT)\nGROUP gone\n');
  expect([verdict('tap100i0-in', student), verdict('tap100i0-out', student)]).toEqual(['DROP', 'DROP']);
  expect(verdict('tap100i0-in', student, 80)).toBe('ACCEPT');
});

test('ignores disabled rules that cannot be resolved', () => {
  const { verdict } = compile('', '[RULES]\n|GROUP gone\n|IN DROP -source gone\n|IN DROP -sorce x\n');
  expect(verdict('tap100i0-in', student)).toBe('ACCEPT');
});

test.each([
  ['gone', 'ACCEPT'],
  ['!gone', 'DROP'],
])('an ACCEPT rule for a set with the unknown member %s results in %s', (member, expected) => {
  const guest = `[IPSET good]\n198.51.100.0/24\n${member}\n[RULES]\nIN ACCEPT -source +good\nIN DROP\n`;
  expect(compile('', guest).verdict('tap100i0-in', student)).toBe(expected);
});

test("does not let a guest's alias change a set of the datacenter", () => {
  const { verdict } = compile(
    '[ALIASES]\nstudents 198.51.100.64/26\n[IPSET bad]\nstudents\n',
    '[ALIASES]\nstudents 203.0.113.1\n[RULES]\nIN DROP -source +dc/bad\n',
  );
  expect(verdict('tap100i0-in', student)).toBe('DROP');
});

test.each(['[RULES]\nIN DROP -source gone\n', '[RULES]\nGROUP gone\n', '[IPSET blacklist]\ngone\n[RULES]\n'])(
  'closes the node for all but its administrators: %j',
  (cluster) => {
    const { verdict } = compile(`${cluster}IN ACCEPT -source 203.0.113.5 -p tcp -dport 8006\n`);
    for (const port of [22, 8006])
      expect([verdict('host-in', student, port), verdict('host-in', administrator, port)]).toEqual([
        'DROP',
        'ACCEPT',
      ]);
    expect(verdict('host-in', administrator, 80)).toBe('DROP');
    expect(verdict('host-in', '203.0.113.5', 8006)).toBe('ACCEPT');
    expect(verdict('host-out', student, 2049)).toBe('ACCEPT');
  },
);

test('generates fallbacks that nft loads', (context) => {
  if (spawnSync('unshare', ['-n', 'nft', 'list', 'tables']).status !== 0) context.skip('needs root and nft');
  const { text } = compile('[RULES]\nGROUP gone\nOUT SMTP(REJECT) -dest gone\n', '[RULES]\nGROUP gone\n');
  const { status, stderr } = spawnSync('unshare', ['-n', 'sh', '-c', 'cat | nft -f -'], {
    input: text,
    encoding: 'utf8',
  });
  expect(status, stderr).toBe(0);
});

test('reports a blocking rule whose alias has changed to the other address family', () => {
  const problemsWith = (cidr: string) =>
    compile(`[ALIASES]\nbad ${cidr}\n`, '[RULES]\nIN DROP -source bad -dest 10.0.0.0/8\n').problems;
  expect(problemsWith('2001:db8::1')).toContain('the rule blocks nothing');
  expect(problemsWith('203.0.113.1')).toBe('');
});

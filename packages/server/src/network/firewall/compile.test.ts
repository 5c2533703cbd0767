/**
 * The golden files in test/fixtures/firewall are firewall configs and their expected rulesets. Set
 * RYOKAN_GOLDEN=write to regenerate them.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { type CompileProblem, compileFirewall, deleteTablesScript, type FirewallInput } from './compile.ts';
import { parseDocument } from './document.ts';

const file = (name: string) =>
  fileURLToPath(new URL(`../../../../../test/fixtures/firewall/${name}`, import.meta.url));
const document = (name: string) => parseDocument(readFileSync(file(name), 'utf8'));

const guest = (vmid: number, name: string) => ({
  vmid,
  document: document(name),
  netDevices: [
    { key: 'net0', ifname: `tap${vmid}i0`, mac: 'BC:24:11:00:00:01' },
    { key: 'net1', ifname: `tap${vmid}i1`, mac: 'BC:24:11:00:00:02', addresses: ['198.51.100.20'] },
  ],
});

const base = (): FirewallInput => ({
  table: 'ryokan_fw',
  cluster: document('cluster.fw'),
  guests: [guest(100, 'full.fw'), guest(101, 'open.fw')],
  logGroup: 7,
  tracking: 'bridge',
  reject: true,
  node: {
    path: 'nodes/one/host.fw',
    document: document('host.fw'),
    apiPort: 8006,
    localNetworks: ['192.0.2.0/24', '2001:db8:1::/64'],
    bridges: ['vmbr0'],
    natBridge: 'vmbr0',
    helpers: ['ftp', 'tftp'],
    migrationNetwork: '203.0.113.0/24',
    peers: [
      { address: '192.0.2.12', port: 8006 },
      { address: '192.0.2.13', port: 0 },
    ],
  },
});

test.each([
  ['tracking-bridge.nft', {}],
  ['tracking-marks.nft', { tracking: 'marks', reject: false }],
] as [string, Partial<FirewallInput>][])('matches the golden ruleset %s', (name, change) => {
  const { text, problems } = compileFirewall({ ...base(), ...change });
  expect(problems).toEqual([]);
  if (process.env.RYOKAN_GOLDEN === 'write') writeFileSync(file(name), text);
  expect(text).toBe(readFileSync(file(name), 'utf8'));
});

const compiled = (change: Partial<FirewallInput>) =>
  compileFirewall({ ...base(), node: undefined, ...change });

test('generates no rules unless the firewall is enabled for the datacenter, guest and network device', () => {
  const removal = deleteTablesScript('ryokan_fw');
  const off = parseDocument('[OPTIONS]\nenable: 0\n');
  const rules = (change: Partial<FirewallInput>) => compiled(change).text;
  expect(rules({ cluster: off, node: base().node })).toBe(removal);
  expect(rules({ guests: [] })).toBe(removal);
  expect(rules({ guests: [{ ...guest(100, 'full.fw'), document: off }] })).toBe(removal);
  expect(rules({ guests: [{ ...guest(100, 'full.fw'), netDevices: [] }] })).toBe(removal);
});

test("treats a timestamp in the datacenter's enable option as enabled", () => {
  const on = parseDocument('[OPTIONS]\nenable: 1760000000\n');
  expect(compiled({ cluster: on, guests: [guest(101, 'open.fw')] }).text).toContain('tap101i0-in');
});

/** Extracts a chain's statements from a ruleset. */
const chain = (text: string, name: string) =>
  new RegExp(`chain ${name} \\{\\n([\\s\\S]*?)\\n {2}\\}`).exec(text)?.[1] ?? '';

const english = (problems: readonly CompileProblem[]) =>
  problems.map(({ vmid, text }) => ({ vmid, text: String(text) }));

const badLines = [
  ['IN ACCEPT -source nobody', "rule 1: there is no alias 'nobody'"],
  ['IN ACCEPT -p tcp -dport x', 'line 5'],
  ['who knows', 'line 5'],
] as const;
const documentWithLine = (line: string) =>
  parseDocument(
    `[OPTIONS]\nenable: 1\n[RULES]\nIN ACCEPT -p tcp -dport 81\n${line}\nIN ACCEPT -p tcp -dport 82\n`,
  );

test.each(badLines)('skips and reports %s in a guest config and applies the other rules', (line, reason) => {
  const { text, problems } = compiled({
    guests: [{ ...guest(100, 'full.fw'), document: documentWithLine(line) }],
  });
  expect(english(problems)).toEqual([{ vmid: 100, text: expect.stringContaining(reason) }]);
  expect(String(problems[0]?.text)).toContain('firewall/100.fw');
  expect(chain(text, 'tap100i0-in')).toMatch(/th dport 81 accept\n.*th dport 82 accept\n.*drop$/);
});

test.each(badLines)(
  'skips and reports %s in the node config and keeps the firewall active',
  (line, reason) => {
    const { node } = base();
    const { text, problems } = compiled({
      guests: [],
      node: node && { ...node, document: documentWithLine(line) },
    });
    expect(english(problems)).toEqual([{ vmid: 0, text: expect.stringContaining(reason) }]);
    expect(chain(text, 'host-in')).toMatch(/th dport 81 accept\n.*th dport 82 accept\n[\s\S]*drop$/);
  },
);

test('reports invalid datacenter options, IP set members and group rules', () => {
  const cluster = parseDocument(
    '[OPTIONS]\nenable: 1\npolicy_in: DORP\nwhat is this\n[IPSET blacklist]\n203.0.113.9\nnobody\n' +
      '[group web]\nIN ACCEPT -source nobody\nIN ACCEPT -p tcp -dport 80\n[RULES]\nGROUP web\n',
  );
  const { node } = base();
  const { text, problems } = compiled({
    cluster,
    node: node && { ...node, document: parseDocument('') },
    guests: [],
  });
  expect(problems.map((problem) => String(problem.text))).toEqual([
    expect.stringMatching(/^firewall\/cluster.fw line 4: /),
    expect.stringMatching(/^IP set blacklist: there is no alias 'nobody'. .* is blocked, /),
    "firewall/cluster.fw group web: there is no alias 'nobody'",
    expect.stringMatching(/^firewall\/cluster.fw: policy_in is 'DORP'.* using DROP$/),
  ]);
  expect(chain(text, 'host-in')).toMatch(
    /ip saddr 203.0.113.9 drop\n[\s\S]*th dport 80 accept\n[\s\S]*\n +drop$/,
  );
});

test('allows outbound management ports in local networks despite policy_out DROP', () => {
  const cluster = parseDocument('[OPTIONS]\nenable: 1\npolicy_out: DROP\n');
  const { text } = compiled({ cluster, node: base().node, guests: [] });
  const ports = 'tcp dport { 8006, 22, 3128, 5900-5999, 60000-60050 } accept';
  expect(
    chain(text, 'host-out')
      .split('\n')
      .slice(-3)
      .map((line) => line.trim()),
  ).toEqual([
    `meta protocol ip ip daddr 192.0.2.0/24 ${ports}`,
    `meta protocol ip6 ip6 daddr 2001:db8:1::/64 ${ports}`,
    'drop',
  ]);
});

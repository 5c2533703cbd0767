/**
 * Tests guest firewall rules in the kernel. They are loaded, stay in effect when a config has errors, and are
 * removed with the last guest.
 *
 * @module-tag safety
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { parsePacket } from '@ryokan/server/network/firewall/packet-log.ts';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Lab, openLab } from '../../support/network/network-lab.ts';
import { waitFor } from '../../support/node/wait.ts';

let lab: Lab;
const netDevice = { key: 'net0', ifname: 'tap100i0', mac: 'BC:24:11:00:00:01' };
const rules = () => lab.inside('node', 'nft', 'list', 'ruleset');
const write = (path: string, text: string | null) => lab.call('node', 'writeDocument', path, text);

beforeAll(async () => {
  lab = await openLab();
  await lab.addNamespace('node');
  await lab.inside('node', 'nft', 'add', 'table', 'bridge', 'somebody');
});

afterAll(() => lab.close());

test('loads no rules while the datacenter firewall is disabled', async () => {
  await write('firewall/100.fw', '[OPTIONS]\nenable: 1\n[RULES]\nIN ACCEPT -p tcp -dport 8080\n');
  await lab.call('node', 'guardGuest', 100, [netDevice]);
  expect(await rules()).not.toContain('tap100i0');
});

test("loads the rules for a guest's network devices once the firewall is enabled", async () => {
  await write('firewall/cluster.fw', '[OPTIONS]\nenable: 1\n');
  await lab.call('node', 'applyFirewall');
  expect(await rules()).toMatch(/chain tap100i0-in[\s\S]*tcp dport 8080 accept/);
});

test('skips and reports an invalid line, applies the other rules and lets the guest start', async () => {
  await write(
    'firewall/100.fw',
    '[OPTIONS]\nenable: 1\n[RULES]\nIN ACCEPT -p tcp -dport 90000\nIN ACCEPT -p tcp -dport 8080\n',
  );
  expect(await lab.call('node', 'applyFirewall')).toMatchObject({
    problems: [
      {
        vmid: 100,
        text: expect.objectContaining({ text: expect.stringContaining('firewall/100.fw line 4') }),
      },
    ],
  });
  expect(await rules()).toContain('tcp dport 8080 accept');
  await write('firewall/101.fw', '[OPTIONS]\nenable: 1\n[RULES]\nIN ACCEPT -source nobody\n');
  await lab.call('node', 'guardGuest', 101, [{ ...netDevice, ifname: 'tap101i0' }]);
  expect(await rules()).toContain('tap101i0-in');
  await lab.call('node', 'guardGuest', 101, []);
});

test('restores rules that another program has flushed', async () => {
  await lab.inside('node', 'nft', 'flush', 'ruleset');
  await lab.call('node', 'checkFirewall');
  expect(await rules()).toContain('tap100i0-in');
  await lab.inside('node', 'nft', 'add', 'table', 'bridge', 'somebody');
});

test('logs connections only while log_nf_conntrack is set', async () => {
  const log = () => readFileSync(`${lab.dataDir}/log/firewall.json`, 'utf8').split('\n');
  await write('nodes/lab/host.fw', '[OPTIONS]\nlog_nf_conntrack: 1\n');
  await lab.call('node', 'applyFirewall');
  // ulogd misses the connections that begin before it has subscribed to them.
  const logNewConnection = async () => {
    await lab.inside('node', 'busybox', 'ping', '-c', '1', '127.0.0.1');
    return log().map(parsePacket).find(Boolean);
  };
  const line = await waitFor(logNewConnection, { timeout: 30, what: 'a connection' });
  expect(line?.text).toMatch(/^0 6 conntrack .* NEW: SRC=127\.0\.0\.1 DST=127\.0\.0\.1 PROTO=ICMP/);
  await write('nodes/lab/host.fw', null);
  await lab.call('node', 'applyFirewall');
  const lines = log().length;
  await lab.inside('node', 'busybox', 'ping', '-c', '1', '127.0.0.1');
  expect(log()).toHaveLength(lines);
});

test('applies a corrected config, unloads rules that are no longer needed and keeps unrelated tables', async () => {
  await write('firewall/100.fw', '[OPTIONS]\nenable: 1\npolicy_in: ACCEPT\n');
  await lab.call('node', 'applyFirewall');
  expect(await rules()).not.toContain('8080');
  expect(await rules()).toContain('tap100i0-in');
  await lab.call('node', 'guardGuest', 100, []);
  // The remaining rules belong to the node itself, whose firewall is still enabled.
  expect(await rules()).not.toContain('tap100i0');
  await write('firewall/cluster.fw', '[OPTIONS]\nenable: 0\n');
  await lab.call('node', 'applyFirewall');
  expect(await lab.inside('node', 'nft', 'list', 'tables')).toBe('table bridge somebody\n');
});

test('lets only the connections continue that were open when the firewall was switched on', async () => {
  // Use new namespaces, in which no rule has activated connection tracking yet.
  for (const name of ['fresh', 'peer']) await lab.addNamespace(name);
  await lab.connect('fresh', 'eth0', 'peer', 'eth0');
  await lab.inside('fresh', 'ip', 'address', 'add', '198.51.100.2/24', 'dev', 'eth0');
  await lab.inside('peer', 'ip', 'address', 'add', '198.51.100.1/24', 'dev', 'eth0');
  const [connected, enabled] = [`${lab.dataDir}/connected`, `${lab.dataDir}/enabled`];
  const server = `
    const server = net.createServer((socket) => {
      fs.writeFileSync('${connected}', '');
      setInterval(() => fs.existsSync('${enabled}') && socket.end('still open', () => process.exit()), 50);
    }).listen(7000);
    setTimeout(() => process.exit(1), 30000);`;
  const client = `
    const connect = () => net.connect(7000, '198.51.100.1')
      .on('error', () => setTimeout(connect, 50))
      .on('data', (text) => process.stdout.write(text, () => process.exit()));
    connect();
    setTimeout(() => process.exit(1), 30000);`;
  const exchange = Promise.all([
    lab.inside('fresh', process.execPath, '-e', client),
    lab.inside('peer', process.execPath, '-e', server),
  ]);
  await waitFor(() => existsSync(connected), { timeout: 20, what: 'the connection' });
  await write('firewall/cluster.fw', '[OPTIONS]\nenable: 1\n');
  await lab.call('fresh', 'applyFirewall');
  writeFileSync(enabled, '');
  expect((await exchange)[0]).toBe('still open');
  const loaded = await lab.inside('fresh', 'nft', 'list', 'ruleset');
  const ackRules = loaded.split('\n').filter((line) => line.includes('ct state new tcp flags'));
  expect(ackRules).toEqual(Array(4).fill(expect.stringContaining('@open-connections-')));
});

test('admits the local network if the rules are loaded before the switch has booted', async () => {
  await lab.addNamespace('early');
  await lab.inside('early', 'ip', 'link', 'add', 'eth0', 'up', 'type', 'veth', 'peer', 'name', 'port');
  await lab.inside('early', 'ip', 'address', 'add', '203.0.113.2/24', 'dev', 'eth0');
  await write('firewall/cluster.fw', '[OPTIONS]\nenable: 1\n');
  await lab.call('early', 'applyFirewall');
  expect(await lab.inside('early', 'nft', 'list', 'ruleset')).toContain('203.0.113.0/24');
});

/**
 * Tests the firewall of a running guest. Rules are configured through the API and verified with real traffic.
 *
 * @module-tag safety
 */
import { copyFile, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { openSqliteStore } from '@ryokan/server/config-store/sqlite/store.ts';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { accessibilityFindings, openBrowser, openPage } from '../../support/browser/browser.ts';
import { logInByForm } from '../../support/browser/web-ui.ts';
import { testCacheDir } from '../../support/images/asset-cache.ts';
import { buildTinyGuest } from '../../support/images/tiny-guest.ts';
import { type ApiSession, logIn } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { waitFor } from '../../support/node/wait.ts';
import { openTerminal, type Terminal } from '../../support/vm/console-client.ts';

const vmid = 400;
let node: TestNode;
let admin: ApiSession;
let guest: Terminal;
let address = '';

const qemu = (path = '', id: number = vmid) => `${node.path}/qemu/${id}${path}`;
const firewall = (path: string) => qemu(`/firewall${path}`);
const ruleset = () => node.namespace.run('nft', 'list', 'ruleset');
/** Returns the text of one nftables chain as it is loaded in the kernel. */
const chain = async (name: string) =>
  (await ruleset()).split(/chain (?=[\w-]+ \{)/).find((text) => text.startsWith(`${name} {`)) ?? '';

interface Status {
  readonly guest: number;
  readonly cards: string[];
  readonly problems: string[];
}
const status = () => admin.get<Status>(firewall('/status'));

beforeAll(async () => {
  node = await startNode({ natBridge: true });
  admin = await node.admin();
  const tiny = await buildTinyGuest(testCacheDir());
  const folder = join(node.dataDir, 'storage/template/iso');
  await mkdir(folder, { recursive: true });
  await copyFile(tiny.iso, join(folder, 'tiny.iso'));
  await admin.run('POST', `${node.path}/qemu`, {
    vmid,
    memory: 128,
    serial0: 'socket',
    boot: 'order=ide2',
    ide2: 'local:iso/tiny.iso,media=cdrom',
    net0: 'virtio=BC:24:11:00:04:00,bridge=vmbr0,firewall=1',
  });
}, 300_000);

afterAll(async () => {
  guest?.close();
  await node?.stop();
});

/** Returns true if the guest replies to a ping from the node within a second. */
const pings = () =>
  node.namespace.run('busybox', 'ping', '-c', '1', '-W', '1', address).then(
    () => true,
    () => false,
  );

/** Returns true if the guest's web server accepts a connection from the node within a second. */
const acceptsHttp = () =>
  node.namespace.run(process.execPath, '-e', connect, address, '80').then(
    () => true,
    () => false,
  );
const connect =
  "const s=require('net').connect(process.argv[2],process.argv[1],()=>process.exit(0));s.on('error',()=>process.exit(1));setTimeout(()=>process.exit(2),1000)";

/**
 * Polls until `check` returns the expected value. The daemon batches firewall changes, so they take effect
 * shortly after the API response.
 */
const waitForResult = (wanted: boolean, what: string, check: () => Promise<boolean>) =>
  waitFor(async () => ((await check()) === wanted ? true : undefined), { timeout: 60, what });

/** Returns a short summary of each rule, in order. */
async function rules(): Promise<string[]> {
  const rows = await admin.get<{ pos: number; action: string; macro?: string; enable: number }[]>(
    firewall('/rules'),
  );
  expect(rows.map(({ pos }) => pos)).toEqual(rows.map((_, i) => i));
  return rows.map(({ action, macro, enable }) => `${macro ?? ''} ${action} ${enable}`.trim());
}

/** Writes a config document directly, as an administrator with an editor would. */
async function writeByHand(path: string, text: string): Promise<void> {
  const store = openSqliteStore(join(node.dataDir, 'config.db'));
  await store.commit([], [{ path, text }]).finally(() => store.close());
}

/**
 * Runs a command in the guest and returns its output. The end marker is split by quotes, so that the echo of
 * the typed command does not match it.
 */
const runInGuest = (command: string) => guest.runCommand(`${command}; echo en""d`, /[\r\n]end\b/, 60);

test('starts a guest with its rules loaded, allowing only DHCP inbound', async () => {
  await admin.call('PUT', '/cluster/firewall/options', { enable: 1 });
  await admin.call('PUT', firewall('/options'), { enable: 1, log_level_in: 'info' });
  await admin.run('POST', qemu('/status/start'));
  guest = await openTerminal(admin, qemu());
  await guest.waitForOutput(/\/ # /, 240);
  const output = await runInGuest('httpd -h /; until ip -4 -o addr show eth0 | grep inet; do sleep 1; done');
  address = /inet ([\d.]+)/.exec(output)?.[1] ?? '';
  expect(await pings()).toBe(false);
  expect(await acceptsHttp()).toBe(false);
  expect(await status()).toMatchObject({ guest: 1, cards: ['net0'], problems: [] });
});

test('enabling the datacenter firewall also protects the node, and replies still reach the guest', async () => {
  expect(await runInGuest('ping -c 1 -W 1 10.77.0.1')).toMatch(/100% packet loss/);
  await admin.call('POST', '/cluster/firewall/rules', {
    type: 'in',
    action: 'ACCEPT',
    macro: 'Ping',
    enable: 1,
  });
  await waitForResult(true, 'the rule in the kernel', async () =>
    (await chain('host-in')).includes('icmp type echo-request accept'),
  );
  expect(await runInGuest('ping -c 1 -W 5 10.77.0.1')).toMatch(/1 packets received/);
});

test('logs dropped packets', async () => {
  const lines = await waitFor(
    async () => {
      const found = await admin.get<{ n: number; t: string }[]>(firewall('/log'), { limit: 500 });
      return found.some(({ t }) => t.includes('TCP')) ? found : undefined;
    },
    { timeout: 30, what: 'the packet in the log' },
  );
  const ping = lines.find(({ t }) => t.includes('PROTO=ICMP'))?.t ?? '';
  expect(ping).toMatch(
    /^400 6 tap400i0-in \d\d\/\w{3}\/\d{4}:\d\d:\d\d:\d\d \+0000 policy DROP: .*SRC=10\.77\.0\.1 .*PROTO=ICMP TYPE=8/,
  );
  expect(ping).toContain(`DST=${address}`);
  expect(lines.map(({ n }) => n)).toEqual(lines.map((_, i) => i + 1));
  const later = Math.floor(Date.now() / 1000) + 60;
  expect(await admin.get(firewall('/log'), { since: later })).toEqual([]);
});

describe('rules', () => {
  test('inserts a new rule at the top, disabled by default', async () => {
    await admin.call('POST', firewall('/rules'), { type: 'in', action: 'ACCEPT', macro: 'ping' });
    await admin.call('POST', firewall('/rules'), { type: 'in', action: 'ACCEPT', macro: 'Web', enable: 1 });
    expect(await rules()).toEqual(['Web ACCEPT 1', 'Ping ACCEPT 0']);
    await waitForResult(true, 'the web server to answer', acceptsHttp);
    expect(await pings()).toBe(false);
    await admin.call('PUT', firewall('/rules/1'), { enable: 1, comment: 'monitoring' });
    await waitForResult(true, 'the ping to come back', pings);
  });

  test('moves rules and applies the first match', async () => {
    await admin.call('POST', firewall('/rules'), { type: 'in', action: 'DROP', proto: 'icmp', enable: 1 });
    await waitForResult(false, 'the ping to be dropped', pings);
    await admin.call('PUT', firewall('/rules/0'), { moveto: 3 });
    expect(await rules()).toEqual(['Web ACCEPT 1', 'Ping ACCEPT 1', 'DROP 1']);
    await waitForResult(true, 'the ping to come back', pings);
    await admin.call('PUT', firewall('/rules/2'), { moveto: 0 });
    await admin.call('DELETE', firewall('/rules/0'));
    expect(await rules()).toEqual(['Web ACCEPT 1', 'Ping ACCEPT 1']);
  });

  test('rejects a concurrent update with a stale digest', async () => {
    const [{ digest = '' } = {}] = await admin.get<{ digest?: string }[]>(firewall('/rules'));
    await admin.call('PUT', firewall('/rules/0'), { comment: 'mine', digest });
    const staleUpdate = await admin.request('PUT', firewall('/rules/0'), { comment: 'late', digest });
    expect(staleUpdate.reason).toMatch(/detected modified configuration/);
    expect(await admin.get(firewall('/rules/0'))).toMatchObject({ pos: '0', comment: 'mine' });
    expect((await admin.request('GET', firewall('/rules/7'))).reason).toBe('no rule at position 7');
  });

  test.each([
    [{ type: 'in', action: 'ACCEPT', source: 'nobody' }, 'source', "there is no alias 'nobody'"],
    [{ type: 'in', action: 'ACCEPT', dport: '22' }, 'proto', 'ports need'],
    [{ type: 'group', action: 'nothing' }, 'action', "there is no security group 'nothing'"],
    [{ type: 'forward', action: 'DROP' }, 'type', 'not possible here'],
    [{ type: 'in', action: 'ACCEPT', iface: 'eth0' }, 'iface', 'not a network device of the guest'],
  ])('rejects %j', async (rule, field, reason) => {
    const refused = admin.call('POST', firewall('/rules'), rule);
    await expect(refused).rejects.toMatchObject({
      status: 400,
      errors: { [field]: expect.stringContaining(reason) },
    });
  });
});

test('applies security groups, aliases and IP sets of the datacenter and the guest', async () => {
  const cluster = '/cluster/firewall';
  await admin.call('POST', `${cluster}/aliases`, { name: 'router', cidr: '10.77.0.1', comment: 'the node' });
  await admin.call('POST', `${cluster}/groups`, { group: 'watch' });
  await admin.call('POST', `${cluster}/groups/watch`, {
    type: 'in',
    action: 'DROP',
    source: 'router',
    enable: 1,
  });
  await admin.call('POST', firewall('/rules'), { type: 'group', action: 'watch', iface: 'net0', enable: 1 });
  await waitForResult(false, 'the group to drop', pings);
  await admin.call('POST', firewall('/ipset'), { name: 'friends' });
  await admin.call('POST', firewall('/ipset/friends'), { cidr: '10.77.0.0/24' });
  await admin.call('POST', firewall('/ipset/friends'), { cidr: 'dc/router', nomatch: 1 });
  await admin.call('PUT', `${cluster}/groups/watch/0`, { action: 'ACCEPT', source: '10.77.0.0/30' });
  await waitForResult(true, 'the group to accept', pings);
  await admin.call('PUT', firewall('/rules/0'), {
    type: 'in',
    action: 'DROP',
    source: '+guest/friends',
    delete: 'iface',
  });
  expect(await admin.get(firewall('/ipset/friends'))).toMatchObject([
    { cidr: '10.77.0.0/24' },
    { cidr: 'dc/router', nomatch: 1 },
  ]);
  expect(await pings(), 'the router is taken out of the set').toBe(true);
  await admin.call('DELETE', firewall(`/ipset/friends/${encodeURIComponent('dc/router')}`));
  await waitForResult(false, 'the set to drop', pings);
  const refs = await admin.get<{ ref: string; scope: string }[]>(firewall('/refs'));
  expect(refs.map(({ ref, scope }) => `${scope} ${ref}`)).toEqual(['dc router', 'guest +friends']);
  expect((await admin.request('DELETE', firewall('/ipset/friends'))).reason).toMatch(/is not empty/);
  await admin.call('DELETE', firewall('/rules/0'));
  await admin.call('DELETE', firewall('/ipset/friends'), { force: 1 });
  await admin.call('POST', `${cluster}/groups`, { group: 'guard', rename: 'watch' });
  expect(await admin.get(`${cluster}/groups`)).toMatchObject([{ group: 'guard' }]);
  await waitForResult(true, 'the ping to come back', pings);
});

test('adds, disables and removes a rule in the Web UI', async () => {
  const browser = await openBrowser();
  try {
    const { page } = await openPage(browser);
    await logInByForm(page, node);
    await page.goto(`${node.url}/qemu/${vmid}/firewall`);
    await page.getByRole('button', { name: 'Add rule' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByLabel('Action').selectOption('DROP');
    await dialog.getByLabel('Macro').selectOption('Ping');
    await dialog.getByLabel('Comment').fill('from the page');
    await dialog.getByRole('button', { name: 'Save' }).click();
    await dialog.waitFor({ state: 'detached' });
    await waitForResult(false, 'the ping to be dropped', pings);
    expect((await rules())[0]).toBe('Ping DROP 1');
    await page.getByText('from the page').waitFor();
    expect(await accessibilityFindings(page)).toEqual([]);
    await page.getByRole('checkbox', { name: 'Enable rule 0' }).click();
    await waitForResult(true, 'the ping to come back', pings);
    await page.getByRole('button', { name: 'Actions for rule 0' }).click();
    await page.getByRole('menuitem', { name: 'Remove' }).click();
    await dialog.getByRole('button', { name: 'Remove' }).click();
    await page.getByText('from the page').waitFor({ state: 'detached' });
    expect(await rules()).toEqual(['Web ACCEPT 1', 'Ping ACCEPT 1']);
  } finally {
    await browser.close();
  }
});

test('filters outbound traffic of the guest', async () => {
  await admin.call('PUT', firewall('/options'), { policy_out: 'DROP' });
  await waitForResult(true, 'the policy in the kernel', async () =>
    /\sdrop\s+\}\s*$/.test(await chain('tap400i0-out')),
  );
  expect(await runInGuest('ping -c 1 -W 1 10.77.0.1')).toMatch(/100% packet loss/);
  await admin.call('PUT', firewall('/options'), { delete: 'policy_out' });
});

test('skips invalid lines from a manual edit and reports them until they are corrected', async () => {
  await writeByHand(
    'firewall/400.fw',
    '[OPTIONS]\nenable: 1\n\n[RULES]\nIN Ping(ACCEPT)\nIN ACCEPT -p tcp -dport web-ish\nwho knows\nIN HTTP(ACCEPT)\n',
  );
  const broken = await waitFor(
    async () => {
      const now = await status();
      return now.problems.length > 0 ? now : undefined;
    },
    { timeout: 30, what: 'the problem to be seen' },
  );
  expect(broken.problems.join('\n')).toMatch(/firewall\/400\.fw line 6: .*web-ish/);
  expect(await acceptsHttp()).toBe(true);
  await waitFor(
    async () => {
      const warnings = await admin.get<{ text: string }[]>(`${node.path}/warnings`);
      return warnings.some(({ text }) => /skipped.*400\.fw line 6/s.test(text)) ? true : undefined;
    },
    { timeout: 30, what: 'the warning of the node' },
  );
  const rows = await admin.get<{ errors?: Record<string, string> }[]>(firewall('/rules'));
  expect(rows.map((row) => Object.keys(row.errors ?? {}))).toEqual([[], ['dport'], ['action'], []]);
  for (const pos of [3, 2]) await admin.call('DELETE', firewall(`/rules/${pos}`));
  await admin.call('PUT', firewall('/rules/1'), { dport: '81' });
  await waitForResult(false, 'the corrected rules to hold', acceptsHttp);
  expect((await status()).problems).toEqual([]);
});

test('updates the rules when network devices of a running guest change', async () => {
  await admin.call('PUT', firewall('/rules/0'), { enable: 0 });
  await waitForResult(false, 'the ping to be dropped', pings);
  const net0 = 'virtio=BC:24:11:00:04:00,bridge=vmbr0';
  await admin.call('PUT', qemu('/config'), { net0 });
  await waitForResult(true, 'the network device to be left alone', pings);
  expect((await status()).cards).toEqual([]);
  await admin.call('PUT', qemu('/config'), {
    net0: `${net0},firewall=1`,
    net1: `virtio,bridge=vmbr0,firewall=1`,
  });
  await waitForResult(false, 'the network device to be protected again', pings);
  expect((await status()).cards).toEqual(['net0', 'net1']);
  expect(await ruleset()).toContain('tap400i1-in');
  await admin.call('PUT', qemu('/config'), { delete: 'net1' });
  expect(await ruleset()).not.toContain('tap400i1-in');
});

test('keeps filtering while the daemon is down and after it restarts', async () => {
  process.kill(await node.daemonPid(), 'SIGKILL');
  expect(await pings()).toBe(false);
  await node.up();
  expect(await pings()).toBe(false);
  expect((await status()).cards).toEqual(['net0']);
});

test('copies the rules to a clone and removes them when a guest stops or is deleted', async () => {
  guest.close();
  await admin.run('POST', qemu('/status/stop'));
  expect(await ruleset()).not.toContain('tap400i0');
  await admin.run('POST', qemu('/clone'), { newid: 401, full: 1 });
  const clone = await admin.get(qemu('/firewall/rules', 401));
  expect(clone).toEqual(await admin.get(firewall('/rules')));
  await admin.run('DELETE', qemu('', 401));
  await admin.run('POST', `${node.path}/qemu`, { vmid: 401, memory: 32 });
  expect(await admin.get(qemu('/firewall/rules', 401))).toEqual([]);
});

test('requires VM.Audit to read rules, VM.Config.Network to change them and VM.Console to read the log', async () => {
  const session = async (userid: string, roles: string) => {
    const password = 'a-long-password';
    await admin.call('POST', '/access/users', { userid, password });
    await admin.call('PUT', '/access/acl', { path: `/vms/${vmid}`, roles, users: userid });
    return logIn(node.url, userid, password);
  };
  const code = async (call: ReturnType<ApiSession['request']>) => (await call).status;
  const auditor = await session('auditor@pve', 'PVEAuditor');
  const user = await session('user@pve', 'PVEVMUser');
  const operator = await session('operator@pve', 'PVEVMAdmin');
  const rule = { type: 'in', action: 'ACCEPT' };
  expect(await code(auditor.request('GET', firewall('/rules')))).toBe(200);
  expect(await code(auditor.request('GET', firewall('/log')))).toBe(403);
  expect(await code(user.request('GET', firewall('/log')))).toBe(200);
  for (const [verb, path, params] of [
    ['POST', '/rules', rule],
    ['PUT', '/options', { enable: 0 }],
    ['POST', '/aliases', { name: 'ab', cidr: '192.0.2.1' }],
    ['POST', '/ipset', { name: 'ab' }],
  ] as const) {
    expect(await code(user.request(verb, firewall(path), params)), path).toBe(403);
    expect(await code(operator.request(verb, firewall(path), params)), path).toBe(200);
  }
  expect(await code(operator.request('POST', '/cluster/firewall/rules', rule))).toBe(403);
  expect(await code(operator.request('PUT', '/cluster/firewall/options', { enable: 0 }))).toBe(403);
  for (const userSession of [auditor, user, operator]) userSession.close();
});

/**
 * Tests the system log of an installed node on Debian 13 with journald, and prints how long its queries take on a
 * journal of a million lines.
 */
import { rm } from 'node:fs/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Debian13 } from '../support/debian13/system.ts';
import { buildPackages } from '../support/package/debian-packages.ts';
import { installPackages } from '../support/package/installed-node.ts';

const lineCount = 1_000_000;
const poll = { timeout: 120_000, interval: 500 };
let packages = '';
let system: Debian13;

beforeAll(async () => {
  packages = await buildPackages();
  system = await Debian13.start({ root: 'node', systemd: true, mounts: { '/packages': packages } });
  await system.shell(`
    mkdir -p /etc/systemd/journald.conf.d /var/log/journal
    printf '[Journal]\\nRateLimitBurst=0\\nSystemKeepFree=0\\nSystemMaxUse=2G\\n' >/etc/systemd/journald.conf.d/test.conf
    systemctl restart systemd-journald; journalctl --flush
    ${installPackages}`);
}, 3_600_000);

afterAll(async () => {
  await system?.stop();
  if (packages) await rm(packages, { recursive: true });
});

const timedClient = `
  const start = Date.now();
  http.get({ socketPath: '/var/lib/ryokan/run/daemon.sock', path: process.argv[1] }, (response) =>
    response.on('end', () => console.error(Date.now() - start)).pipe(process.stdout));`;

/** Calls the API of the node, and prints how long that took. */
async function get<T>(
  method: string,
  params: Record<string, string | number>,
): Promise<{ data: T; total?: number }> {
  const query = new URLSearchParams(
    Object.entries(params).map(([name, value]): [string, string] => [name, String(value)]),
  );
  const path = `/api2/json/nodes/debian13/${method}?${query}`;
  const { stdout, stderr } = await system.run(['node', '-e', timedClient, path]);
  process.stderr.write(`${stderr.trim()} ms: ${method} ${String(query).slice(0, 70)}\n`);
  const response = JSON.parse(stdout);
  if (response.data === null) throw new Error(response.message);
  return response;
}

async function journal(params: Record<string, string | number>) {
  const { data } = await get<{ c?: string; msg?: string; t?: number; names?: string[] }[]>('journal', {
    structured: 1,
    lastentries: 500,
    ...params,
  });
  const [first = '', last = ''] = data.flatMap(({ c }) => c ?? []);
  return { data, first, last, messages: data.flatMap(({ msg }) => msg ?? []) };
}

const numbers = (messages: readonly string[]) => messages.map((message) => Number(/\d+/.exec(message)?.[0]));

test("journalctl shows the cluster's messages under the units of Proxmox VE", async () => {
  const memory = () =>
    system.shell('grep Rss /proc/$(cut -d" " -f1 /var/lib/ryokan/run/daemon.pid)/status | xargs');
  const before = await memory();
  await system.shell('ip address add 192.0.2.1/24 dev lo; pvecm create lab --link0 192.0.2.1');
  const shown = (units: string) => () => system.shell(`journalctl ${units}`);
  await expect
    .poll(shown('-u corosync -u pve-cluster'), poll)
    .toContain("members of cluster 'lab': debian13");
  await system.shell('kill -STOP $(pidof etcd)');
  await expect.poll(shown('-u corosync -p warning'), poll).toContain('the cluster has no quorum');
  await system.shell('kill -CONT $(pidof etcd)');
  await expect.poll(shown('-u corosync'), poll).toContain('the cluster has a quorum again');
  await system.shell('qm create 100; ha-manager add vm:100 --state stopped');
  await expect.poll(shown('-u pve-ha-crm'), poll).toContain("adding new service 'vm:100'");
  expect((await shown('-u ryokan')()).split('the cluster has a quorum again')).toHaveLength(2);
  expect(await system.shell('ryokan timeline')).toContain('the cluster has no quorum');
  expect((await journal({ units: 1 })).data.flatMap(({ names }) => names ?? [])).toContain(
    'corosync.service',
  );
  process.stderr.write(`${before}\n${await memory()}\n${await shown('-u corosync -u pve-cluster')()}\n`);
});

test('pages, filters, searches and follows a journal of a million lines', async () => {
  const script = `for (1..${lineCount}) { printf "<%d>request %d from 192.0.2.%d was served\\n", $_ % 1e4 ? 6 : 3, $_, $_ % 250 }`;
  await system.run(['systemd-run', '--wait', '--unit=filler', 'perl', '-e', script]);
  await expect.poll(() => system.shell('journalctl -t perl -n 1'), poll).toContain(`request ${lineCount} `);
  await system.shell('journalctl --sync');

  await journal({});
  const newest = await journal({ service: 'perl' });
  expect(numbers(newest.messages).at(-1)).toBe(lineCount);
  const older = await journal({ service: 'p?r*', endcursor: newest.first });
  expect(numbers([...older.messages, ...newest.messages])).toEqual(
    Array.from({ length: 1000 }, (_, index) => lineCount - 999 + index),
  );
  expect((await journal({ priority: '3', service: 'perl' })).messages).toHaveLength(100);
  expect((await journal({ unit: 'corosync' })).messages.join()).toContain('no quorum');
  expect((await journal({ unit: 'filler' })).messages).toHaveLength(500);
  await journal({ units: 1, identifiers: 1, lastentries: 1 });
  expect((await journal({ search: 'FROM 192.0.2.7 ' })).messages).toHaveLength(500);
  const rare = await journal({ search: 'request 500000 ' });
  expect(numbers(rare.messages)).toEqual([500_000]);
  const second = Math.floor((rare.data.find(({ t }) => t)?.t ?? 0) / 1e6);
  const { data } = await journal({ since: second, until: second });
  expect(new Set(data.flatMap(({ t }) => (t ? Math.floor(t / 1e6) : [])))).toEqual(new Set([second]));

  const followed = { search: 'request 500000 ', startcursor: rare.last };
  expect((await journal(followed)).messages).toEqual([]);
  await system.shell("printf 'request 500000 \\033again\\n' | systemd-cat");
  await expect
    .poll(async () => (await journal(followed)).messages, poll)
    .toEqual(['request 500000 \x1bagain']);

  expect((await get('syslog', { service: 'corosync' })).total).toBeGreaterThan(2);
  const { total = 0 } = await get('syslog', {});
  expect(total).toBeGreaterThan(lineCount);
  for (const start of [total - 50, 500_000]) expect((await get('syslog', { start })).data).toHaveLength(50);
  await expect(journal({ startcursor: 'nonsense' })).rejects.toThrow('failed to read the system log');
  const { data: report } = await get<string>('report', {});
  expect(report).toContain('quorum: yes');
  expect(report).not.toMatch(/^ERROR: /m);
}, 900_000);

test('marks a reboot between the entries', async () => {
  await system.reboot();
  await expect
    .poll(() => system.shell('ryokan log --unit ryokan --limit 1000').catch(String), poll)
    .toContain('-- Reboot --');
});

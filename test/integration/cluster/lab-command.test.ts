/** Tests the lifecycle of the trial cluster that `./ryokan lab` creates, from `up` to `down`. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test, vi } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { newLabFolder } from '../../support/cluster/lab-folder.ts';
import { formOf, HttpClient } from '../../support/node/http-client.ts';
import { projectRoot } from '../../support/node/node.ts';

interface Status {
  readonly password: string;
  readonly nodes: readonly { name: string; url: string; data: string; state: string }[];
}

const program = join(projectRoot, 'ryokan');
const data = newLabFolder();
const lab = async (...args: string[]) =>
  (await run(program, ['lab', ...args, '--data', data], { timeout: 120_000 })).stdout;
const status = async () => JSON.parse(await lab('status', '--output-format', 'json')) as Status;
const waitOptions = { timeout: 60_000, interval: 250 };

afterAll(async () => {
  if (existsSync(data)) await lab('down');
});

/** Returns the names of the nodes that `node` reports as online. */
async function onlineNodesOf(node: string): Promise<string[]> {
  const folder = join(data, node);
  const args = ['pvesh', 'get', '/cluster/status', '--output-format', 'json', '--data', folder];
  const rows = JSON.parse((await run(program, args)).stdout) as { name: string; online?: number }[];
  return rows.flatMap(({ name, online }) => (online === 1 ? name : []));
}

/** Returns the HTTP status. */
async function redeemLoginLink(url: string, code: string): Promise<number> {
  const client = new HttpClient(url);
  const headers = { 'Content-Type': 'application/x-www-form-urlencoded' };
  const request = { method: 'POST', body: formOf({ code }), headers };
  const { status } = await client.send('/api2/json/access/login-link/redeem', request);
  client.close();
  return status;
}

test('creates a lab, partitions and heals a node, kills and restarts another, and removes the lab', async () => {
  await lab('up');
  const { password, nodes } = await status();
  expect(password).toMatch(/^\S{8,}$/);
  expect(nodes.map(({ name, state }) => `${name} ${state}`)).toEqual([
    'pve1 running',
    'pve2 running',
    'pve3 running',
  ]);
  // The first node's password works on all nodes. The passwords that the other nodes generated have been
  // removed.
  const body = formOf({ username: 'admin@pve', password });
  for (const { url } of nodes) {
    const client = new HttpClient(url);
    const headers = { 'Content-Type': 'application/x-www-form-urlencoded' };
    const login = await client.send('/api2/json/access/ticket', { method: 'POST', body, headers });
    expect(login.status).toBe(200);
    client.close();
  }
  expect(nodes.map((node) => existsSync(join(node.data, 'initial-admin-password')))).toEqual([
    true,
    false,
    false,
  ]);
  await vi.waitFor(
    async () => expect(await onlineNodesOf('pve1')).toEqual(['pve1', 'pve2', 'pve3']),
    waitOptions,
  );

  // Each node has its own PID namespace.
  const onNode = (...args: string[]) => run(program, [...args, '--data', join(data, 'pve1')]);
  const { stdout } = await onNode('status', '--output-format', 'json');
  expect(JSON.parse(stdout)).toMatchObject({ running: true, ready: true, guests: null });
  expect((await onNode('cluster', 'update', 'status')).stdout).toContain('No cluster update has run yet');
  await expect(onNode('restore-config')).rejects.toThrow('a node runs on');
  await expect(onNode('down', '--guests')).rejects.toThrow('cannot see its guests');

  expect((await onNode('pvesm', 'status')).stdout).toMatch(/lab-shared +dir +active/);

  // A login link works once, and only on the node that printed it.
  const link = new URL((await onNode('login-link')).stdout.trim());
  const code = link.hash.slice(1);
  expect(link.origin).toBe(nodes[0]?.url);
  const [elsewhere, ...attempts] = await Promise.all(
    [nodes[1]?.url ?? '', link.origin, link.origin].map((url) => redeemLoginLink(url, code)),
  );
  expect([elsewhere, ...attempts.sort()]).toEqual([401, 200, 401]);
  const search = [
    '--recursive',
    '--files-with-matches',
    '--devices=skip',
    '--no-messages',
    '--exclude-dir=*.etc',
    '--exclude-dir=lab-disks',
    '--file=-',
    data,
  ];
  expect((await run('grep', search, { input: code, okCodes: [0, 1, 2] })).stdout).toBe('');

  await lab('cut', 'pve2');
  expect((await status()).nodes[1]?.state).toBe('cut');
  await vi.waitFor(async () => expect(await onlineNodesOf('pve1')).toEqual(['pve1', 'pve3']), waitOptions);
  await lab('heal', 'pve2');
  await vi.waitFor(
    async () => expect(await onlineNodesOf('pve1')).toEqual(['pve1', 'pve2', 'pve3']),
    waitOptions,
  );

  await lab('kill', 'pve3');
  expect((await status()).nodes[2]?.state).toBe('off');
  await expect(lab('cut', 'pve3')).rejects.toThrow('pve3 is off');
  await lab('start', 'pve3');
  expect((await status()).nodes[2]?.state).toBe('running');

  await lab('down');
  expect(existsSync(data)).toBe(false);
  await expect(status()).rejects.toThrow('there is no lab');
});

/**
 * Tests upgrading a data directory of format 1 (test/fixtures/old-data). No data may be lost, and
 * everything created with that release must still work.
 *
 * @module-tag safety
 */
import { rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { type TOTP, URI } from 'otpauth';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { takeApiSnapshot } from '../../fixtures/old-data/api-snapshot.ts';
import { corrections } from '../../fixtures/old-data/corrections.ts';
import { ApiSession, logIn, tokenSession } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { type Recorded, readRecorded, unpackOldData } from '../../support/node/old-data.ts';
import { withoutUids } from '../../support/upgrade/responses.ts';
import { waitForSerialOutput } from '../../support/vm/serial-shell.ts';

let root: string;
let node: TestNode;
let admin: ApiSession;
let recorded: Recorded;

beforeAll(async () => {
  [root, recorded] = await Promise.all([unpackOldData(), readRecorded()]);
  node = await startNode({ name: 'old1', dataDir: join(root, 'data') });
  admin = await node.admin();
});
afterAll(async () => {
  // Remove the container's cgroups before the next run. They are named after the recorded node, so every run
  // uses the same names.
  await admin?.request('POST', `${node.path}/lxc/200/status/stop`);
  await node?.stop();
  if (root) await rm(root, { recursive: true, force: true });
});

const vm = (vmid: number, rest: string) => `${node.path}/qemu/${vmid}${rest}`;
const waitForSerial = (vmid: number, text: RegExp) =>
  waitForSerialOutput(node.guestSocket(vmid, 'serial0'), text, { timeout: 60 });

test('every API response still contains the recorded data', async () => {
  const now = await takeApiSnapshot(admin, Object.keys(recorded.picture), root);
  for (const [path, before] of Object.entries(recorded.picture)) {
    expect
      .soft(withoutUids(now[path]), path)
      .toEqual(atLeast(corrections[path] ?? withCurrentTypes(path, withoutUids(before))));
  }
});

test('the data upgrades give each guest a uid, and secure the logs of the VMs', async () => {
  for (const guest of ['qemu/100', 'lxc/200'])
    expect(await admin.get(`${node.path}/${guest}/config`)).toMatchObject({
      meta: expect.stringContaining('uid='),
    });
  expect(await stat(join(node.dataDir, 'log/qemu'))).toMatchObject({ uid: 0, mode: 0o40700 });
});

/** Applies the corrections of value types and notes that the upgrade notes list to a recorded guest config. */
function withCurrentTypes(path: string, before: unknown): unknown {
  const type = /^\/nodes\/old1\/(qemu|lxc)\/\d+\/(?:pending|(?:snapshot\/[^/]+\/)?config)\b/.exec(path)?.[1];
  if (type === undefined) return before;
  const corrected = (key: string, value: unknown) => {
    if (typeof value !== 'string' || (type === 'qemu' && key === 'memory')) return value;
    if (key === 'description') return type === 'lxc' ? `${value}\n` : value;
    return /^\d+$/.test(value) ? Number(value) : value;
  };
  const mapValues = (object: object, key?: string) =>
    Object.fromEntries(
      Object.entries(object).map(([name, value]) => [
        name,
        name === 'key' || name === 'delete' ? value : corrected(key ?? name, value),
      ]),
    );
  return Array.isArray(before) ? before.map((row) => mapValues(row, row.key)) : mapValues(before as object);
}

/**
 * Returns a matcher for `value`. Arrays must have the same length, but objects may have additional fields.
 */
function atLeast(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(atLeast);
  if (typeof value !== 'object' || value === null) return value;
  const fields = Object.entries(value).map(([key, field]) => [key, atLeast(field)] as const);
  return expect.objectContaining(Object.fromEntries(fields));
}

test('passwords, API tokens and second factors still work', async () => {
  const { passwords, tokens, totp, recovery } = recorded.logins;
  const taro = await logIn(node.url, 'taro@pve', passwords['taro@pve'] ?? '');
  expect(await taro.get('/access/permissions', { path: '/vms/100' })).toMatchObject({
    '/vms/100': { 'VM.PowerMgmt': 0 },
  });
  taro.close();
  for (const token of Object.values(tokens)) {
    const session = tokenSession(node.url, token);
    expect(await session.get(vm(100, '/config')), token).toMatchObject({ name: 'web' });
    session.close();
  }
  const key = URI.parse(totp) as TOTP;
  for (const answer of [`totp:${key.generate()}`, `recovery:${recovery[0]}`]) {
    const anonymous = new ApiSession(node.url, {});
    const username = 'mia@pve';
    const first = await anonymous.call<{ ticket: string; NeedTFA: number }>('POST', '/access/ticket', {
      username,
      password: passwords[username] ?? '',
    });
    expect(first.NeedTFA).toBe(1);
    const second = { username, password: answer, 'tfa-challenge': first.ticket };
    expect(await anonymous.call('POST', '/access/ticket', second)).toMatchObject({ username });
    anonymous.close();
  }
});

test('a guest starts with its disks and rolls back to its snapshots, including memory', async () => {
  await admin.run('POST', vm(100, '/status/start'));
  await waitForSerial(100, /C- C- /);
  await admin.run('POST', vm(100, '/status/stop'));
  await admin.run('POST', vm(100, '/snapshot/running/rollback'));
  await waitForSerial(100, /BM BM /);
  await admin.run('POST', vm(100, '/status/stop'));
  await admin.run('POST', vm(100, '/snapshot/before/rollback'), { start: 1 });
  await waitForSerial(100, /A- A- /);
  await admin.run('POST', vm(100, '/status/stop'));
  await admin.run('DELETE', vm(100, '/snapshot/running'));
});

test('a hibernated guest resumes, and clones of a template start', async () => {
  await admin.run('POST', vm(105, '/status/start'));
  await waitForSerial(105, /SM SM /);
  for (const vmid of [102, 103]) {
    await admin.run('POST', vm(vmid, '/status/start'));
    await waitForSerial(vmid, /T- T- /);
  }
});

test('a container starts and shuts down', async () => {
  const path = `${node.path}/lxc/200`;
  await admin.run('POST', `${path}/status/start`);
  expect(await admin.get(`${path}/status/current`)).toMatchObject({ status: 'running' });
  await admin.run('POST', `${path}/status/shutdown`, { timeout: 20 });
});

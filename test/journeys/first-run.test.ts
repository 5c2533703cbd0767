/** From `up --demo` to a guest that is used, backed up, removed and restored, with the everyday commands alone. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { ensureTiny } from '../support/images/built-in-image.ts';
import { projectRoot, startNode, type TestNode } from '../support/node/node.ts';

let node: TestNode;
let home: string;

const timeout = 600_000;
const user = () => ({ HOME: home, SUDO_USER: '' });

/** Runs `./ryokan` in the node's network. */
function ryokan(line: string, ...more: string[]) {
  const [program = '', ...args] = [...node.prefix, join(projectRoot, 'ryokan'), ...line.split(' '), ...more];
  const env = { ...process.env, ...user(), RYOKAN_DATA: node.dataDir };
  return run(program, args, { env, timeout, okCodes: [0, 2, 7, 255] });
}

async function output(line: string, ...more: string[]): Promise<string> {
  const { code, stdout, stderr } = await ryokan(line, ...more);
  expect(code, stderr).toBe(0);
  return stdout;
}

beforeAll(async () => {
  await ensureTiny();
  home = await mkdtemp(join(tmpdir(), 'ryokan-home-'));
  node = await startNode({ natBridge: true, args: ['--demo'], env: user() });
}, 900_000);

afterAll(async () => {
  await node?.stop();
  await rm(home, { recursive: true, force: true });
});

test('runs commands in the demo VM and returns their exit code', { timeout }, async () => {
  expect(await output('ssh demo -- uname -r')).toMatch(/^\d+\.\d+/);
  expect((await ryokan('ssh demo -- exit 7')).code).toBe(7);
  expect(await output('list demo')).toMatch(/100 +demo +VM +running.*\nssh -i \S+ root@[\d.]+\n/s);
  expect((await ryokan('qm start demo')).stderr).toContain('Use 100 for VM 100 (demo)');
});

test('reads a file again after a backup, a removal and a restore', { timeout }, async () => {
  await output('ssh demo --', 'echo 旅館 >note && sync');
  await output('backup demo');
  expect((await ryokan('remove demo')).stderr).toContain('confirm with --yes');
  await output('remove demo --yes');
  expect((await ryokan('ssh demo')).stderr).toContain("no guest has the name or VMID 'demo'");
  await output('restore demo --start');
  expect(await output('ssh demo -- cat note')).toBe('旅館\n');
});

test('shuts the VM down cleanly, and takes a snapshot', { timeout }, async () => {
  await output('stop demo');
  expect((await ryokan('ssh demo')).stderr).toContain('is stopped');
  await output('snapshot demo');
  expect(await output('qm listsnapshot 100')).toMatch(/snap-\d{8}-\d{6}/);
});

test('shuts down a VM that is still booting', { timeout }, async () => {
  await output('start demo');
  await output('stop demo');
  expect(await output('qm status 100')).toContain('stopped');
});

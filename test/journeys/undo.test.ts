/** Undoes a mistaken rollback and removal of a container on an untouched node, with the command line only. */
import { chmod, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { ensureTiny } from '../support/images/built-in-image.ts';
import { projectRoot, ryokanProgram, startNode, type TestNode } from '../support/node/node.ts';

const timeout = 600_000;
let node: TestNode;

/** Runs in the node's network namespace, where `pct exec` finds LXC's sockets. Returns all output. */
async function ryokan(line: string, ...more: string[]): Promise<string> {
  const [program = '', ...args] = [...node.prefix, ryokanProgram(projectRoot), ...line.split(' '), ...more];
  const env = { ...process.env, HOME: node.dataDir, SUDO_USER: '', RYOKAN_DATA: node.dataDir };
  const { stdout, stderr } = await run(program, args, { timeout, env });
  return stderr + stdout;
}

const write = (vmid: number, record: string) =>
  ryokan(`pct exec ${vmid} -- sh -c`, `echo ${record} >>/records`);
const newestRecord = async (vmid: number) => (await ryokan(`pct exec ${vmid} -- tail -n 1 /records`)).trim();
const launch = (name: string) => ryokan(`launch tiny ${name} --container --disk 1`);

beforeAll(async () => {
  await ensureTiny();
  node = await startNode({ natBridge: true, controlGroups: true });
}, timeout);

afterAll(async () => {
  for (const vmid of [100, 101]) await ryokan(`pct stop ${vmid}`).catch(() => {});
  await node?.stop();
});

test('undoes a rollback of a running container', { timeout }, async () => {
  await launch('db');
  await write(100, 'first');
  await ryokan('snapshot db');
  await write(100, 'second');
  await ryokan('rollback db --yes');
  expect(await newestRecord(100)).toBe('first');
  expect(await ryokan('undo --yes')).toContain('Undo the rollback of CT 100 (db)');
  expect(await newestRecord(100)).toBe('second');
});

test('shows a pending change in the timeline, and undoes it', { timeout }, async () => {
  await ryokan('pct set 100 --cmode shell --features nesting=0,keyctl=1');
  expect(await ryokan('timeline 100')).toMatch(/\+\[pve:pending\] features: .*keyctl=1/);
  await ryokan('undo --yes');
  expect(await ryokan('pct pending 100')).not.toMatch(/^(?:new|del)|cmode/m);
});

test('undoes a removal after another container has taken the VMID', { timeout }, async () => {
  await write(100, 'third');
  await ryokan('remove db --yes');
  await launch('wiki');
  await write(100, 'other');
  expect(await ryokan('undo --yes')).toMatch(/Undo the removal of CT 100 \(db\).*gets VMID 101/s);
  await ryokan('start db');
  expect([await newestRecord(101), await newestRecord(100)]).toEqual(['third', 'other']);
  expect(await ryokan('pct listsnapshot 101')).toContain('snap-');
});

test('lists, restores and empties the trash', { timeout }, async () => {
  await ryokan('remove wiki --yes');
  expect(await ryokan('list --trash')).toContain('CT 100 (wiki)');
  await ryokan('restore wiki --from-trash');
  await ryokan('start wiki');
  expect(await newestRecord(100)).toBe('other');
  await ryokan('remove wiki --yes');
  await ryokan('remove --from-trash all --yes');
  expect(await ryokan('list --trash')).toBe('');
});

test("undoes the restore of another container's backup, with the snapshots", { timeout }, async () => {
  await launch('mail');
  await ryokan('backup mail');
  await ryokan('remove mail --yes');
  await launch('shop');
  await write(100, 'first');
  await ryokan('pct snapshot 100 one');
  await write(100, 'second');
  await ryokan('pct stop 100');
  const config = await ryokan('pct config 100');
  const [backup] = /local:backup\S+/.exec(await ryokan('pvesm list local --content backup --vmid 100')) ?? [];
  expect(await ryokan(`pct restore 100 ${backup} --force 1`)).toMatch(/in the trash until .*\(shop\)/);
  await ryokan('undo --yes');
  expect(await ryokan('pct config 100')).toBe(config);
  await ryokan('start shop');
  expect(await newestRecord(100)).toBe('second');
  await ryokan('rollback shop one --yes');
  expect(await newestRecord(100)).toBe('first');
});

test('clones a running container without its directory of the node', { timeout }, async ({
  onTestFinished,
}) => {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-mount-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  await chmod(folder, 0o755);
  await ryokan('pct stop 100');
  await ryokan(`pct set 100 --mp1 ${folder},mp=/srv`);
  await ryokan('pct start 100');
  expect(await ryokan('pct clone 100 102')).toContain('mp1 is left out of the clone');
  expect(await ryokan('pct config 102')).not.toContain('mp1');
});

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { msg } from '@ryokan/api/text.ts';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { firstSelftestVmid, selectionOf, selftestTag } from '../../backup/core/job-selection.ts';
import { pendingReason } from '../../node/accelerator.ts';
import { testServices } from '../../node/testing/services.ts';
import { SelftestClient } from './client.ts';
import { guestProgram } from './guest-program.ts';
import { stepsFor } from './plan.ts';
import { type CheckResult, failed, plannedRow, rowOf } from './report.ts';
import { kvmObstacle, type NodeFacts, removalObstacle, type StorageFacts } from './survey.ts';

afterEach(() => vi.restoreAllMocks());

const storage = (id: string, content: string, obstacle?: CheckResult): StorageFacts => ({
  id,
  content: [content],
  isShared: id === 'ceph',
  obstacle,
  backupObstacle: obstacle,
});
const nodeWith = (node: string, storages: StorageFacts[]): NodeFacts => ({
  vm: { node, preset: 'l26', cpu: undefined, cores: 1, hasIoThread: false, bridge: undefined },
  storages,
  kvmObstacle: undefined,
  guestObstacle: undefined,
  summary: {},
});
const planOf = (nodes: NodeFacts[], checks: string) =>
  stepsFor(nodes, [], { checks })
    .map(plannedRow)
    .map(({ node, outcome, title }) => [node, outcome, ...(title.match(/(?<= ')[^']+/g) ?? [])].join(' '));

test('embeds a program that matches the assembled source', ({ skip }) => {
  skip(
    process.arch !== 'x64' || spawnSync('as', ['--version']).status !== 0,
    'no assembler for x86_64 (Debian package binutils)',
  );
  const cwd = mkdtempSync(join(tmpdir(), 'ryokan-selftest-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  execFileSync('as', ['--32', '-o', 'object', fileURLToPath(new URL('guest-program.s', import.meta.url))], {
    cwd,
  });
  execFileSync('objcopy', ['-O', 'binary', '-j', '.text', 'object', 'binary'], { cwd });
  expect(guestProgram().equals(readFileSync(join(cwd, 'binary')))).toBe(true);
});

test('does not report KVM as failed while the node is still probing it', () => {
  expect(kvmObstacle('tcg', pendingReason)).toBeUndefined();
  expect(kvmObstacle('tcg', '/dev/kvm is missing')).toMatchObject({ outcome: 'failed' });
});

test('skips a backup server unless its user is known to be allowed to delete', async () => {
  const mayRemove = vi
    .fn()
    .mockResolvedValueOnce(true)
    .mockResolvedValueOnce(false)
    .mockRejectedValue(new Error('offline'));
  const config = vi.fn().mockReturnValue({ properties: {} });
  const driver = vi.fn().mockResolvedValue({ datastore: { mayRemove } });
  const services = testServices({ storage: { config, driver } });
  for (const outcome of [undefined, 'skipped', 'skipped'])
    expect((await removalObstacle(services, { storage: 'pbs', type: 'pbs' }))?.outcome).toBe(outcome);
});

test('plans a backup with every storage, and fails only that of an offline one', () => {
  const storages = [
    storage('nas', 'backup', failed('offline')),
    storage('pbs', 'backup'),
    storage('lvm', 'images'),
    storage('ceph', 'images'),
  ];
  expect(planOf([nodeWith('a', storages)], 'backup')).toEqual([
    'a planned lvm pbs',
    'a failed lvm nas',
    'a planned ceph pbs',
  ]);
});

test('lists the checks that have no storage as skipped', () => {
  expect(planOf([nodeWith('a', [])], 'kvm,write,container')).toEqual([
    'a skipped',
    'a skipped -',
    'a skipped -',
  ]);
});

test('plans migrations around the cluster with a local and a shared disk', () => {
  const nodes = ['a', 'b'].map((name) =>
    nodeWith(name, [storage('ceph', 'images'), storage(`lvm-${name}`, 'images')]),
  );
  expect(planOf(nodes, 'migration')).toEqual([
    'a planned lvm-a b',
    'b planned lvm-b a',
    'a planned ceph b',
    'b planned ceph a',
  ]);
});

test('keeps credentials in an error out of the report and its translatable values', () => {
  const error = msg`[node.refused] The node responded: ${'https://user:hunter2@nas/ password=hunter2'}`;
  const row = rowOf({ node: 'a', check: 'backup', title: 'Backup' }, failed(error), [error]);
  expect(JSON.stringify(row)).not.toContain('hunter2');
});

test('leaves a guest out of jobs for all guests only if it has both the VMID and the tag of a self-test', () => {
  const guest = { node: 'a', vmid: firstSelftestVmid, tags: selftestTag };
  const guests = [guest, { ...guest, vmid: 100 }, { ...guest, tags: 'web' }];
  expect(guests.map(selectionOf({ all: true }))).toEqual([false, true, true]);
});

test('waits for a slow guest while it makes progress, and fails once it hangs', async () => {
  let polls = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => polls * 86_400_000);
  const waiting = new SelftestClient(testServices()).waitFor(async (onProgress) => {
    if (++polls < 4) onProgress();
    return undefined;
  });
  await expect(waiting).rejects.toThrow('made no progress');
  expect(polls).toBeGreaterThanOrEqual(4);
});

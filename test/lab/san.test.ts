/** Runs inside/san.test.ts against the kernel's iSCSI and NVMe targets, with Debian 13's initiators. */
import { mkdtemp, rm } from 'node:fs/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { inProject } from '../../scripts/checkout.ts';
import { buildQuickFork, bundleInside } from '../support/lab/kernel-lab.ts';
import { keptFolder, SanMachine, sanImage } from '../support/lab/san/machine.ts';

let folder: string;
let array: SanMachine;
let node: SanMachine;

async function runInside(titles: string): Promise<void> {
  const output = await node.sh(`cd /checkout/test-output
    RYOKAN_STORAGE_PATIENCE=2 LD_PRELOAD=$PWD/quick-fork.so node san.test.mjs '${titles}' 2>&1 | tee /dev/ttyS0`);
  expect(output).toMatch(/[1-9]\d* passed, 0 failed, 0 skipped$/);
}

beforeAll(async () => {
  await run(inProject('ryokan'), ['build'], { timeout: 600_000 });
  await bundleInside('san.test');
  await buildQuickFork();
  const image = await sanImage();
  folder = keptFolder ?? (await mkdtemp('/tmp/ryokan-san-'));
  [array, node] = [new SanMachine(folder, 'array'), new SanMachine(folder, 'node')];
  for (const machine of [array, node]) await machine.powerOn(image);
  await Promise.all([array.waitForBoot(), node.waitForBoot()]);
  await array.sh('[ -e /srv/iscsi1 ] || bash /checkout/test/support/lab/san/array.sh');
}, 3_600_000);

afterAll(async () => {
  for (const machine of [node, array]) await machine?.release();
  if (folder && !keptFolder) await rm(folder, { recursive: true });
});

test('sets up shared LVM and survives the loss of paths', () => runInside('^setup:|^outage:'), 1_800_000);

test('resets a node that misses its HA deadline with queued writes, and works afterwards', async () => {
  const bootId = await node.waitForBoot();
  await node.sh('echo limit $(cut -d. -f1 /proc/uptime)000000000 1 >/run/heartbeat', 10).catch(() => {
    // The reset may cut off the response.
  });
  await node.waitForBoot(bootId);
  await runInside('^reset:|^conformance:');
}, 1_800_000);

/**
 * Creates and starts 30 containers concurrently on raw images. This is a lab test because of its duration.
 * test/integration/containers/config-changes.test.ts does the same with ten.
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type ContainerLab, openContainerLab } from '../support/containers/containers.ts';

let lab: ContainerLab;
const vmids = Array.from({ length: 30 }, (_, i) => 600 + i);

beforeAll(async () => {
  lab = await openContainerLab('ct6', { natBridge: false });
});
afterAll(() => lab?.close(), 600_000);

test('starts 30 containers while the API stays responsive, and leaves nothing behind after stopping them', async () => {
  let maxLatencyMs = 0;
  let done = false;
  const startedAt = performance.now();
  const polling = (async () => {
    while (!done) {
      const requestedAt = performance.now();
      await lab.admin.get('/version');
      maxLatencyMs = Math.max(maxLatencyMs, performance.now() - requestedAt);
    }
  })();
  await Promise.all(vmids.map((vmid) => lab.create(vmid, { memory: 32, rootfs: 'local:0.05' })));
  const created = performance.now() - startedAt;
  await Promise.all(vmids.map((vmid) => lab.power(vmid, 'start')));
  const took = performance.now() - startedAt;
  done = true;
  await polling;
  const figures = [created, took, maxLatencyMs].map((ms) => `${Math.round(ms)} ms`);
  console.log(`30 created in ${figures[0]}, running after ${figures[1]}; /version: longest ${figures[2]}`);
  const list = await lab.admin.get<{ vmid: number; status: string }[]>(`${lab.node.path}/lxc`);
  expect(list.filter(({ status }) => status !== 'running')).toEqual([]);
  expect(maxLatencyMs).toBeLessThan(5_000);
  await lab.admin.run('POST', `${lab.node.path}/stopall`, { timeout: 60 }, 300);
  for (const vmid of vmids) expect(await lab.leftovers(vmid)).toEqual([]);
}, 900_000);

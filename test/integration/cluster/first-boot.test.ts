import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { afterAll, expect, test } from 'vitest';
import { type Context, nodeCall } from '../../../packages/installer/src/first-boot/context.ts';
import { firstBoot } from '../../../packages/installer/src/first-boot/first-boot.ts';
import type { FirstBootState } from '../../../packages/installer/src/first-boot/state.ts';
import type { PlannedCluster } from '../../../packages/installer/src/plan/plan.ts';
import { dataPaths } from '../../../packages/server/src/host/paths.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type ClusterNode, clusterNodes } from '../../support/cluster/cluster.ts';
import { projectRoot } from '../../support/node/node.ts';

const nodes = clusterNodes(3);
const [first, second, third] = nodes as [ClusterNode, ClusterNode, ClusterNode];

const spareFolder = mkdtempSync(join(tmpdir(), 'ryokan-spare-'));

afterAll(async () => {
  await Promise.all(nodes.map((node) => node.stop()));
  rmSync(spareFolder, { recursive: true });
});

async function boot(node: ClusterNode, cluster: PlannedCluster): Promise<void> {
  const state: FirstBootState = {
    node: {
      mailto: 'admin@example.com',
      keyboard: 'jp',
      storages: [
        { id: 'local', type: 'dir', options: { content: 'iso,vztmpl,backup,import' } },
        { id: 'spare', type: 'dir', options: { path: spareFolder, disable: '1' } },
      ],
    },
    cluster: { ...cluster, token: 'the secret of the answer file', link: node.address },
  };
  const file = join(node.data, 'first-boot.json');
  writeFileSync(file, JSON.stringify(state));
  const env = { ...process.env, RYOKAN_DATA: node.data };
  const context: Context = {
    call: nodeCall(dataPaths(node.data)),
    run: (program, args, options) =>
      run(process.execPath, [join(projectRoot, 'dist/cli.cjs'), program, ...args], { ...options, env }),
    log: (line) => console.log(`${node.name}: ${line}`),
    nowMs: () => performance.now(),
    sleep: (ms) => setTimeout(ms / 10),
  };
  await firstBoot(context, file, async () => {});
}

test('three new nodes form a cluster at their first boot', { timeout: 400_000 }, async () => {
  for (const node of nodes) await node.up();
  const handover = { handoverPort: 8009, waitSeconds: 240 };
  const joining = { action: 'join-new', address: first.address, ...handover } as const;
  await Promise.all([
    boot(third, joining),
    boot(second, joining),
    boot(first, { action: 'create', name: 'home', nodes: 3, ...handover }),
  ]);

  const members = await first.get<{ name: string }[]>('/cluster/config/nodes');
  expect(members.map(({ name }) => name).sort()).toEqual(['pve1', 'pve2', 'pve3']);
  const storages = await first.get<{ storage: string }[]>('/storage');
  expect(storages.map(({ storage }) => storage).sort()).toEqual(['local', 'spare']);
  expect(await first.get('/access/users/root@pam')).toMatchObject({ email: 'admin@example.com' });
  expect(await first.get('/access/users')).toMatchObject([{ userid: 'root@pam' }]);
  const realms = await first.get<{ realm: string; default?: number }[]>('/access/domains');
  expect(realms.filter((realm) => realm.default)).toMatchObject([{ realm: 'pam' }]);
  expect(await first.get('/cluster/options')).toMatchObject({ keyboard: 'ja' });
});

/**
 * Shuts a node down while its switch is off, as on a UPS that does not supply the switch.
 *
 * @module-tag safety
 */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { LabCluster, type LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import { sendGuardRequest } from '@ryokan/server/cluster/fencing/guard.ts';
import { dataPaths } from '@ryokan/server/host/paths.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { pidsOf } from '../../support/cluster/guest-processes.ts';
import { newLabFolder } from '../../support/cluster/lab-folder.ts';
import { writeBusyboxTemplate } from '../../support/images/busybox-template.ts';
import { projectRoot, ryokanProgram } from '../../support/node/node.ts';
import { sleep } from '../../support/node/wait.ts';

const folder = newLabFolder();
const ryokan = ryokanProgram(projectRoot);
const [first, node] = new LabCluster(folder, 2).nodes as [LabNode, LabNode];
const [sharedVm, haContainer, otherContainer] = [100, 200, 201];
const eventually = <T>(check: () => T | Promise<T>) => vi.waitFor(check, { timeout: 90_000, interval: 500 });
const guardPhase = async () =>
  JSON.parse((await sendGuardRequest(dataPaths(node.data), 'status')) ?? '{}').phase;

/** A shutdown takes `seconds`, and then appends whether the network device had a carrier to /shutdowns. */
const rcLocal = `trap 'sleep $(cat /seconds); ip link show eth0 | grep -c LOWER_UP >> /shutdowns; exit 0' PWR TERM`;
const inContainer = (vmid: number, script: string) =>
  node.ownNetwork.run(
    ryokan,
    ['pct', 'exec', String(vmid), '--data', node.data, '--', 'sh', '-c', script],
    60_000,
  );

async function waitForGuests(): Promise<void> {
  for (const sid of [`vm:${sharedVm}`, `ct:${haContainer}`])
    await eventually(async () =>
      expect(await first.cli(['ha-manager', 'status'])).toContain(`${sid} (pve2, started)`),
    );
  for (const vmid of [haContainer, otherContainer]) await eventually(() => inContainer(vmid, ':'));
}

beforeAll(async () => {
  await run(ryokan, ['lab', 'up', '--nodes', '2', '--data', folder], { timeout: 240_000 });
  const templates = join(dataPaths(node.data).storage, 'template/cache');
  mkdirSync(templates, { recursive: true });
  await writeBusyboxTemplate(join(templates, 'slow.tar.gz'), rcLocal);
  const disk = ['--virtio0', 'lab-shared:0.01'];
  await eventually(() =>
    node.cli(['qm', 'create', String(sharedVm), '--memory', '32', ...disk, '--freeze', '1']),
  );
  for (const vmid of [haContainer, otherContainer])
    await node.cli([
      ...['pct', 'create', String(vmid), 'local:vztmpl/slow.tar.gz', '--rootfs', 'local:0.03'],
      ...['--memory', '32', '--net0', 'name=eth0,bridge=vmbr0', '--onboot', '1', '--start', '1'],
    ]);
  for (const sid of [`vm:${sharedVm}`, `ct:${haContainer}`]) await node.cli(['ha-manager', 'add', sid]);
  await waitForGuests();
}, 420_000);

afterAll(() => run(ryokan, ['lab', 'down', '--data', folder], { timeout: 120_000 }));

test.each([
  { when: 'after the freeze', isFrozenFirst: true, seconds: 1 },
  { when: 'before the freeze, which then interrupts it', isFrozenFirst: false, seconds: 10 },
])(
  'shuts down the guests on local disks cleanly and is not reset if the shutdown begins $when',
  async ({ isFrozenFirst, seconds }) => {
    for (const vmid of [haContainer, otherContainer])
      await inContainer(vmid, `ip link set eth0 up; rm -f /shutdowns; echo ${seconds} > /seconds`);
    await Promise.all([first.setCable('down'), node.setCable('down')]);
    if (isFrozenFirst) await eventually(async () => expect(await guardPhase()).toBe('frozen'));
    const begin = performance.now();
    await node.ownNetwork.run(ryokan, ['shutdown-guests', '--data', node.data], 150_000);
    process.stdout.write(`shut down in ${((performance.now() - begin) / 1000).toFixed(1)} s\n`);
    expect([pidsOf(node, sharedVm), await guardPhase()]).toEqual([[], undefined]);
    // Outlast the watchdog.
    await sleep(6000);
    expect(node.isOn).toBe(true);

    await node.cutPower();
    await first.setCable('up');
    await node.start();
    await waitForGuests();
    expect((await inContainer(haContainer, 'cat /shutdowns')).trim()).toBe('0');
    expect((await inContainer(otherContainer, 'cat /shutdowns')).trim()).toBe('1');
  },
  360_000,
);

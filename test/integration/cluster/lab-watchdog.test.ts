/** Tests the simulated watchdog of a lab node, on a machine without a daemon. */
import { mkdirSync, readdirSync } from 'node:fs';
import { connect } from 'node:net';
import { LabCluster, type LabNode, watchdogOf } from '@ryokan/admin/lab/lab-cluster.ts';
import { commandLine, isAlive } from '@ryokan/server/host/process/procfs.ts';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { newLabFolder } from '../../support/cluster/lab-folder.ts';
import { sleep } from '../../support/node/wait.ts';

const folder = newLabFolder();
const lab = new LabCluster(folder, 1);
const node = lab.nodes[0] as LabNode;
const waitOptions = { timeout: 30_000 };

beforeAll(async () => {
  mkdirSync(folder);
  await lab.startNetwork();
  await node.switchOn();
});
afterAll(() => lab.remove());

function arm(seconds: number): Promise<void> {
  return new Promise((resolve) => connect(watchdogOf(folder, node.name)).end(Buffer.of(seconds), resolve));
}

function watchdogPid(): number {
  const isWatchdog = ([, program, data]: string[]) => program?.endsWith('lab-watchdog.js') && data === folder;
  const pid = readdirSync('/proc')
    .map(Number)
    .find((other) => other > 0 && isWatchdog(commandLine(other)));
  if (pid === undefined) throw new Error('The node has no watchdog');
  return pid;
}

test('does not reset the next boot when it has missed a quick power cycle', async () => {
  const pid = watchdogPid();
  await arm(3);
  await sleep(200);
  process.kill(pid, 'SIGSTOP');
  try {
    await node.cutPower();
    await node.switchOn();
  } finally {
    process.kill(pid, 'SIGCONT');
  }
  await vi.waitFor(() => expect(isAlive(pid)).toBe(false), waitOptions);
  expect(node.isOn).toBe(true);
});

test('powers the node off when the keepalives stop', async () => {
  const pid = watchdogPid();
  await arm(1);
  await vi.waitFor(() => expect(isAlive(pid)).toBe(false), waitOptions);
  expect(node.isOn).toBe(false);
});

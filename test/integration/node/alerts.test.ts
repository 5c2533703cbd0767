/** Breaks many things on one node at once, restarts it and repairs them, and checks what a webhook receives. */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import type { ResultOf } from '../../../packages/api/src/method.ts';
import type { healthReport } from '../../../packages/api/src/methods/cluster/health.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';
import {
  type Breakage,
  guestBreakages,
  networkBreakages,
  serviceBreakages,
  storageBreakages,
} from '../../support/node/breakages.ts';

const timeoutMs = 400_000;
const waitOptions = { timeout: 90_000, interval: 2000 };
const receiverUrl = 'http://127.0.0.1:8080';
const receiverProgram = `require('http').createServer(async (request, response) => {
  console.log(request.url + '\\n' + Buffer.concat(await request.toArray()));
  response.end();
}).listen(8080, '127.0.0.1')`;

let lab: ContainerLab;
let folder: string;
let receiver: ChildProcess | undefined;
let received = '';
let breakages: Breakage[];

beforeAll(async () => {
  // The node has its own mount namespace, which later mounts reach only below a shared one.
  folder = await mkdtemp('/tmp/ryokan-alerts-');
  await run('mount', ['-t', 'tmpfs', '--make-shared', 'tmpfs', folder]);
  lab = await openContainerLab('alerts', { natBridge: true, controlGroups: true });
  receiver = spawn('ip', ['netns', 'exec', lab.node.namespace.name, process.execPath, '-e', receiverProgram]);
  receiver.stdout?.on('data', (chunk: Buffer) => {
    received += chunk.toString();
  });
  await lab.admin.call('POST', '/cluster/notifications/endpoints/webhook', {
    name: 'chat',
    method: 'post',
    url: receiverUrl,
    body: btoa('{{message}}'),
  });
  await lab.admin.call('PUT', '/cluster/notifications/matchers/default-matcher', { target: 'chat' });
  breakages = [
    ...serviceBreakages(lab, receiverUrl),
    ...guestBreakages(lab),
    ...storageBreakages(lab, folder),
    ...networkBreakages(lab),
  ];
  for (const { prepare } of breakages) await prepare?.();
}, timeoutMs);

afterAll(async () => {
  receiver?.kill();
  await run('umount', ['--recursive', '--lazy', folder]);
  await rm(folder, { recursive: true });
  await lab?.close();
}, timeoutMs);

const allIds = () => breakages.map(({ id }) => id);

async function openIds(among = allIds()): Promise<string[]> {
  const { findings } = await lab.admin.call<ResultOf<typeof healthReport>>('POST', '/cluster/health/refresh');
  const open = findings
    .filter(({ severity }) => severity !== 'info')
    .map(({ id }) => id.replace('alerts:', ''));
  return among.filter((id) => open.includes(id));
}

/** Returns each ID as often as the webhook has received it with the label. */
const announced = (label: string): string[] =>
  allIds().flatMap((id) =>
    [...received.matchAll(new RegExp(`^(?:${label}) (?:alerts:)?${id}$`, 'gm'))].map(() => id),
  );

const expectState = (open: string[], resolved: string[]) =>
  vi.waitFor(async () => {
    expect({
      open: await openIds(),
      broken: announced('WARNING|DANGER'),
      resolved: announced('RESOLVED'),
    }).toEqual({ open, broken: allIds(), resolved });
  }, waitOptions);

test(
  'announces each breakage once',
  async () => {
    expect(breakages.length).toBeGreaterThanOrEqual(25);
    expect(await openIds()).toEqual([]);
    for (const { cause } of breakages) await cause();
    await expectState(allIds(), []);
  },
  timeoutMs,
);

test(
  'keeps every finding open across a restart, and reports the VMs that were killed in the meantime',
  async () => {
    for (const vmid of [130, 131])
      await lab.admin.run('POST', `${lab.node.path}/qemu`, { vmid, memory: 32, freeze: 1, start: 1 });
    await lab.node.down();
    process.kill(Number(await lab.node.guestPid(130)), 'SIGKILL');
    process.kill(Number(await lab.node.guestPid(131)), 'SIGTERM');
    await lab.node.up();
    lab.admin = await lab.node.admin();
    await expectState(allIds(), []);
    expect(await openIds(['guest-state-130', 'guest-state-131'])).toEqual([
      'guest-state-130',
      'guest-state-131',
    ]);
  },
  timeoutMs,
);

test(
  'resolves each finding once after its repair',
  async () => {
    for (const { repair } of breakages) await repair();
    await expectState([], allIds());
    expect(received).toContain('/alive/alerts\n');
    expect(await lab.admin.get('/cluster/health/heartbeat')).toEqual({ server: receiverUrl });
  },
  timeoutMs,
);

test('stays quiet about containers that are stopped or power off', async () => {
  await lab.power(203, 'stop');
  await lab.inside(200, 'poweroff -f').catch(() => {});
  for (const vmid of [200, 203]) await lab.waitForCleanup(vmid);
  expect(await openIds(['guest-state-200', 'guest-state-203'])).toEqual([]);
});

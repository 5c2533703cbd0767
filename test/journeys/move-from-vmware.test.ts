/** Moves a real Debian VM in from VMware. It boots with UEFI, and has a static address on ens192. */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { ImportQueueEntry } from '../../packages/api/src/methods/migration/import-assistant.ts';
import { writeVm } from '../../packages/server/src/storage/sources/vmware/testing/vm-files.ts';
import {
  vmwareDebianAddress as address,
  type VmwareDebian,
  vmwareDebian,
} from '../support/images/vmware-debian.ts';
import { startNode, type TestNode } from '../support/node/node.ts';

let node: TestNode;
let folder: string;
let debian: VmwareDebian;

const timeout = 600_000;
const selection = ['old', 'shop/shop.vmx', '--storage', 'local', '--bridge', 'vmbr0'];
const cli = async (...args: string[]) => (await node.cliWith({ timeout }, 'import', ...args)).stdout.trim();

/** Runs an action of the assistant, and returns its queue entry with the log of its task. */
async function perform(action: string, ...options: string[]) {
  const id = await cli(action, ...selection, '--source-is-off', '1', ...options);
  const admin = await node.admin();
  const queue = await admin.get<ImportQueueEntry[]>(`${node.path}/import-assistant/queue`);
  const entry = queue.find((row) => row.id === id);
  const lines = await admin.get<{ t: string }[]>(`${node.path}/tasks/${entry?.upid}/log`, { limit: 500 });
  return { ...entry, log: lines.map(({ t }) => t).join('\n') };
}

beforeAll(async () => {
  debian = await vmwareDebian();
  folder = await mkdtemp(join(tmpdir(), 'ryokan-vmware-'));
  // Debian's cloud kernel has no driver for the LSI controller, nor for the SATA controller that would replace it.
  const vmx = {
    firmware: 'efi',
    memSize: '512',
    'scsi0.virtualDev': 'lsilogic',
    'ethernet0.pciSlotNumber': '192',
  };
  await writeVm(folder, { name: 'shop', disks: [debian.disk], vmx });
  node = await startNode({ natBridge: true });
  await node.namespace.run('ip', 'address', 'add', '192.0.2.1/24', 'dev', 'vmbr0');
  await cli('connect', 'old', 'vmx', '--path', folder);
}, 900_000);

afterAll(async () => {
  await node?.stop();
  await rm(folder, { recursive: true, force: true });
}, 120_000);

test('lists the repairs in the plan instead of general warnings', { timeout }, async () => {
  const plan = (await cli('plan', ...selection)).replace(/\s+/g, ' ');
  expect(plan).toContain('The disks hold Debian');
  expect(plan).toContain('boot entry for \\EFI\\debian\\grubx64.efi');
  expect(plan).toContain('attached to VirtIO SCSI (sata0 → scsi0)');
  expect(plan).toContain(`keeps its name in the guest: ens192 (${address})`);
  expect(plan).not.toMatch(/\bmay\b|UEFI menu/);
});

test('rehearses the first copy in isolation, and sees its static address', { timeout }, async () => {
  await perform('precopy');
  const { booted, log } = await perform('rehearse', '--timeout', '400');
  expect(log).toContain(`net0: The guest has configured the address ${address}.`);
  expect(booted).toBe(1);
  // The guest has sent frames, so the bridge would have learned its MAC address.
  expect(await node.namespace.run('bridge', 'fdb')).not.toContain('00:0c:29');
});

test('answers SSH on its old address with its old host key after the cutover', { timeout }, async () => {
  expect(await perform('cutover', '--start', '1')).toMatchObject({ state: 'done' });
  const [, key] = (await readFile(debian.hostKey, 'utf8')).split(' ');
  const scan = () => node.namespace.run('ssh-keyscan', '-t', 'ed25519', address).catch(() => '');
  await expect.poll(scan, { timeout: 400_000, interval: 2000 }).toContain(`${address} ssh-ed25519 ${key}`);
});

/** Tests devices of running guests that act on their own: balloon, watchdog and TPM. */
import { copyFile, mkdir, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { testCacheDir } from '../../support/images/asset-cache.ts';
import { buildTinyGuest } from '../../support/images/tiny-guest.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { signal } from '../../support/node/signal.ts';
import { waitFor } from '../../support/node/wait.ts';
import { GuestShell } from '../../support/vm/guest-shell.ts';

let node: TestNode;
let admin: ApiSession;
const shells = new Map<number, GuestShell>();

beforeAll(async () => {
  const tiny = await buildTinyGuest(testCacheDir());
  node = await startNode();
  admin = await node.admin();
  const folder = join(node.dataDir, 'storage/template/iso');
  await mkdir(folder, { recursive: true });
  await copyFile(tiny.iso, join(folder, 'tiny.iso'));
  // Put the node under memory pressure from the start, so that guests stay at their minimum memory.
  await admin.call('PUT', `${node.path}/config`, { 'ballooning-target': 0 });
  await boot(100, { memory: 512, balloon: 256, shares: 2000, watchdog: 'i6300esb,action=reset' });
}, 300_000);
afterAll(async () => {
  for (const shell of shells.values()) shell.close();
  await node?.stop();
});

const mib = 1024 * 1024;
const qemu = (vmid: number, path = '') => `${node.path}/qemu/${vmid}${path}`;
const act = (vmid: number, action: string) => admin.run('POST', qemu(vmid, `/status/${action}`));

interface Status {
  readonly status: string;
  readonly qmpstatus: string;
  readonly mem: number;
  readonly memhost: number;
  readonly maxmem: number;
  readonly freemem?: number;
  readonly balloon?: number;
  readonly ballooninfo?: Record<string, number>;
  readonly warning?: string;
}
const status = (vmid: number) => admin.get<Status>(qemu(vmid, '/status/current'));

/** Starts a tiny guest and waits for its shell. */
async function boot(vmid: number, params: Record<string, string | number>): Promise<GuestShell> {
  await admin.run('POST', `${node.path}/qemu`, {
    vmid,
    serial0: 'socket',
    ide2: 'local:iso/tiny.iso,media=cdrom',
    ...params,
    start: 1,
  });
  return shellOf(vmid);
}

async function shellOf(vmid: number): Promise<GuestShell> {
  shells.get(vmid)?.close();
  const shell = new GuestShell(node.guestSocket(vmid, 'serial0'));
  shells.set(vmid, shell);
  await shell.ready();
  return shell;
}

const bootId = (shell: GuestShell) => shell.run('cat /proc/sys/kernel/random/boot_id');

/** Timeout of the watchdog's two stages, in ms. */
const watchdogTimeoutMs = 100;
/**
 * Shell command that starts the i6300esb through its registers (Intel 6300ESB datasheet, chapter 16). Nothing
 * feeds the watchdog afterwards.
 */
const startWatchdog = `
d=/sys/bus/pci/devices/0000:00:04.0
echo 1 > $d/enable
b=$(head -n1 $d/resource | cut -d' ' -f1)
unlock() { devmem $((b+12)) 16 0x80; devmem $((b+12)) 16 0x86; }
unlock; devmem $((b)) 32 ${watchdogTimeoutMs}
unlock; devmem $((b+4)) 32 ${watchdogTimeoutMs}
unlock; devmem $((b+12)) 16 0x100
printf '\\002' | dd of=$d/config bs=1 seek=104 conv=notrunc 2>/dev/null`
  .trim()
  .split('\n')
  .join('; ');

describe('balloon', () => {
  test("reports the memory statistics from the guest's balloon driver", async () => {
    const reported = await waitFor(
      async () => {
        const now = await status(100);
        return now.freemem === undefined || now.balloon !== 256 * mib ? undefined : now;
      },
      { timeout: 120, what: 'a report of the balloon driver with the memory at its minimum' },
    );
    const { balloon = 0, ballooninfo = {}, freemem = 0, maxmem, mem, memhost } = reported;
    expect(maxmem).toBe(512 * mib);
    expect(balloon).toBe(256 * mib);
    expect(reported).toMatchObject({ balloon_min: 256 * mib, shares: 2000 });
    expect(ballooninfo).toMatchObject({ actual: balloon, max_mem: maxmem, free_mem: freemem });
    expect(mem).toBe((ballooninfo.total_mem ?? 0) - freemem);
    expect(mem).toBeLessThan(balloon);
    expect(memhost).toBeGreaterThan(mem);
    await admin.call('PUT', `${node.path}/config`, { 'ballooning-target': 100 });
  });
});

describe('watchdog', () => {
  test('reboots a hung guest with action=reset', async () => {
    const shell = shells.get(100) as GuestShell;
    const before = await bootId(shell);
    shell.type(startWatchdog);
    await shell.ready();
    expect(await bootId(shell)).not.toBe(before);
    expect(await status(100)).toMatchObject({
      status: 'running',
      'running-machine': expect.stringMatching(/^pc-i440fx-\d+\.\d+$/),
      'running-qemu': expect.stringMatching(/^\d+\.\d+\.\d+$/),
    });
  });
});

test('the balloon returns memory to the guest when the node has enough free memory', async () => {
  await waitFor(async () => ((await status(100)).balloon ?? 0) > 256 * mib, {
    timeout: 60,
    every: 500,
    what: 'the balloon to shrink',
  });
  const total = await (shells.get(100) as GuestShell).run('grep MemTotal /proc/meminfo');
  expect(Number(/\d+/.exec(total)?.[0]) * 1024).toBeGreaterThan(256 * mib - 64 * mib);
  await admin.call('PUT', `${node.path}/config`, { 'ballooning-target': 0 });
});

describe('TPM', () => {
  const pidFile = (vmid: number) => node.guestSocket(vmid, 'tpm-pid');
  const tpmPid = async (vmid: number) => Number.parseInt(await readFile(pidFile(vmid), 'utf8'), 10);
  const warning = (vmid: number) =>
    waitFor(async () => (await status(vmid)).warning, { timeout: 20, what: 'the warning' });

  test('restarts the image server of a qcow2 state after it has died', async () => {
    const tpmstate0 = 'local:1,version=v2.0,format=qcow2';
    await admin.run('POST', `${node.path}/qemu`, { vmid: 119, memory: 64, tpmstate0, freeze: 1, start: 1 });
    const file = (ending: string) => join(node.dataDir, `run/tpm/119.${ending}`);
    const serverPid = async () =>
      Number.parseInt(await readFile(file('server-pid'), 'utf8').catch(() => ''), 10);
    const killed = await serverPid();
    signal(killed, 'SIGKILL');
    await expect.poll(serverPid, { timeout: 60_000 }).toSatisfy((pid: number) => pid > 0 && pid !== killed);
    expect(await readFile(file('state'), 'latin1')).toContain('nilmptws');
    expect((await status(119)).warning).toBeUndefined();
    await act(119, 'stop');
  });

  test('warns when swtpm dies and restores the TPM on the next start', async () => {
    await admin.run('POST', `${node.path}/qemu`, {
      vmid: 110,
      memory: 64,
      tpmstate0: 'local:1,version=v2.0,format=raw',
      // Keep the guest paused, because QEMU exits if a guest is reset while its TPM does not respond.
      freeze: 1,
      start: 1,
    });
    const state = join(node.dataDir, 'storage/images/110/vm-110-disk-0.raw');
    const before = await readFile(state);
    expect((await status(110)).warning).toBeUndefined();
    signal(await tpmPid(110), 'SIGKILL');
    expect(await warning(110)).toMatch(
      /^tpmstate0: the TPM emulator \(swtpm\) has ended.*Stop and start the guest/,
    );
    const rows = await admin.get<{ vmid: number; status: string; warning?: string }[]>('/cluster/resources', {
      type: 'vm',
    });
    expect(rows.find((row) => row.vmid === 110)).toMatchObject({
      status: 'running',
      warning: expect.stringContaining('swtpm'),
    });
    // The warning must survive a daemon restart.
    await node.down();
    await node.up();
    expect(await warning(110)).toContain('swtpm');
    await act(110, 'stop');
    expect((await status(110)).warning).toBeUndefined();
    await act(110, 'start');
    expect((await status(110)).warning).toBeUndefined();
    expect((await readFile(state)).length).toBe(before.length);
  });

  test('starts the guest even if a hung swtpm is left over from a killed QEMU', async () => {
    const stuck = await tpmPid(110);
    signal(stuck, 'SIGSTOP');
    signal(await node.guestPid(110), 'SIGKILL');
    await waitFor(async () => (await status(110)).status === 'stopped', {
      timeout: 20,
      what: 'the end of QEMU',
    });
    await act(110, 'start');
    expect(await tpmPid(110)).not.toBe(stuck);
    await act(110, 'stop');
    await expect(stat(pidFile(110))).rejects.toThrow('ENOENT');
  });
});

test('the balloon shrinks the guest to its minimum under memory pressure', async () => {
  await waitFor(async () => (await status(100)).balloon === 256 * mib, {
    timeout: 90,
    every: 500,
    what: 'the balloon to grow',
  });
});

test('the watchdog powers off a hung guest with action=poweroff, and the guest can be started again', async () => {
  await act(100, 'stop');
  await admin.call('PUT', qemu(100, '/config'), { watchdog: 'model=i6300esb,action=poweroff' });
  await act(100, 'start');
  const shell = await shellOf(100);
  shell.type(startWatchdog);
  await waitFor(async () => (await status(100)).status === 'stopped', {
    timeout: 30,
    what: 'the guest to be off',
  });
  await act(100, 'start');
});

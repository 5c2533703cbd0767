/**
 * Tests a guest with a hook script, huge pages and a TPM. Resources that a start allocates on the node must
 * be released when the guest stops.
 */
import { existsSync, readFileSync } from 'node:fs';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { ApiSession } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { signal } from '../../support/node/signal.ts';
import { waitFor } from '../../support/node/wait.ts';

let node: TestNode;
let admin: ApiSession;
beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
});
afterAll(() => node?.stop());

const act = (action: string) => admin.run('POST', `${node.path}/qemu/300/status/${action}`);
const waitForFileRemoval = (what: string, kind: string) =>
  waitFor(() => !existsSync(node.guestSocket(300, kind)), { timeout: 15, what });

describe('TPM', () => {
  test('initializes a v2.0 TPM once, runs swtpm only while the guest runs and keeps its state', async () => {
    await admin.run('POST', `${node.path}/qemu`, {
      vmid: 300,
      memory: 64,
      tpmstate0: 'local:1,version=v2.0',
    });
    const first = await act('start');
    expect(first.log.join('\n')).toContain('with its own keys');
    const pid = Number.parseInt(readFileSync(node.guestSocket(300, 'tpm-pid'), 'utf8'), 10);
    const status = await readFile(`/proc/${pid}/status`, 'utf8');
    expect(status).toMatch(/^Name:\s+swtpm$/m);
    expect(status).not.toMatch(/^Uid:\s+0\s/m);
    await act('stop');
    expect(existsSync(node.guestSocket(300, 'tpm'))).toBe(false);
    expect(existsSync(`/proc/${pid}/exe`)).toBe(false);
    expect((await act('start')).log.join('\n')).not.toContain('with its own keys');
    await act('stop');
  });
});

describe('hook script', () => {
  test('runs every phase with output in the task log, and runs post-stop when QEMU is killed', async () => {
    const folder = join(node.dataDir, 'storage/snippets');
    const record = join(node.dataDir, 'phases');
    await mkdir(folder, { recursive: true });
    await writeFile(join(folder, 'hook.sh'), `#!/bin/sh\necho "hook says $1 $2"\necho "$2" >> ${record}\n`);
    await node.cli('qm', 'set', '300', '--hookscript', 'local:snippets/hook.sh');
    expect((await act('start')).log).toContain('hook says 300 post-start');
    expect((await act('stop')).log).toContain('hook says 300 post-stop');
    await act('start');
    signal(await node.guestPid(300), 'SIGKILL');
    const phases = async () => (await readFile(record, 'utf8')).trim().split('\n');
    await waitFor(async () => (await phases()).length === 7, {
      timeout: 20,
      what: 'post-stop after the kill',
    });
    expect(await phases()).toEqual([
      ...['pre-start', 'post-start', 'pre-stop', 'post-stop'],
      ...['pre-start', 'post-start', 'post-stop'],
    ]);
  });

  test('runs post-stop when QEMU is killed before the daemon has noticed the start', async () => {
    const record = join(node.dataDir, 'phases');
    await rm(record);
    const phases = async () => (await readFile(record, 'utf8').catch(() => '')).trim().split('\n');
    const start = act('start');
    const running = { timeout: 20, every: 1, what: 'the guest to run' };
    await waitFor(() => existsSync(node.guestSocket(300, 'pid')), running);
    const daemon = await node.daemonPid();
    signal(daemon, 'SIGSTOP');
    await waitFor(async () => (await phases()).includes('post-start'), running);
    signal(await node.guestPid(300), 'SIGKILL');
    signal(daemon, 'SIGCONT');
    await start;
    await waitFor(async () => (await phases()).includes('post-stop'), { timeout: 20, what: 'post-stop' });
    expect(await phases()).toEqual(['pre-start', 'post-start', 'post-stop']);
  });

  test('runs post-stop when QEMU exits during startup', async () => {
    const record = join(node.dataDir, 'phases');
    await rm(record);
    await node.cli('qm', 'set', '300', '--args', '-device no-such-device');
    await expect(act('start')).rejects.toThrow(/is not a valid device model name/);
    expect((await readFile(record, 'utf8')).trim().split('\n')).toEqual(['pre-start', 'post-stop']);
    await node.cli('qm', 'set', '300', '--delete', 'args');
  });

  const script = () => join(node.dataDir, 'storage/snippets/hook.sh');
  const approve = () => node.cli('qm', 'set', '300', '--hookscript', 'local:snippets/hook.sh');

  test('does not run a modified script until root@pam has approved it', async () => {
    await writeFile(script(), '#!/bin/sh\n[ "$2" != pre-start ]\n');
    await expect(act('start')).rejects.toThrow(
      /has changed since root@pam approved it.*qm set 300 --hookscript local:snippets\/hook.sh/,
    );
    await approve();
    await expect(act('start')).rejects.toThrow(/failed in phase pre-start: exit code 1/);
  });

  test('does not run a modified script on stop, even if hookscript was unset while the guest was running', async () => {
    const record = join(node.dataDir, 'phases');
    await rm(record, { force: true });
    await writeFile(script(), '#!/bin/sh\nexit 0\n');
    await approve();
    await act('start');
    await node.cli('qm', 'set', '300', '--delete', 'hookscript');
    await writeFile(script(), `#!/bin/sh\necho "$2" >> ${record}\n`);
    await expect(act('stop')).rejects.toThrow(/was not run: it has changed/);
    expect(existsSync(record)).toBe(false);
  });
});

test('allocates huge pages on start and releases them on stop', async () => {
  const pages = () => Number(readFileSync('/sys/kernel/mm/hugepages/hugepages-2048kB/nr_hugepages', 'utf8'));
  const before = pages();
  await node.cli('qm', 'set', '300', '--hugepages', '2');
  await act('start');
  expect(pages()).toBeGreaterThanOrEqual(32);
  await act('stop');
  await waitForFileRemoval('the list of pages', 'hugepages');
  expect(pages()).toBe(before);
});

test('gives each of several parallel starts its own huge pages', async () => {
  const vmids = [310, 311, 312];
  const onAll = (action: string) =>
    Promise.allSettled(vmids.map((vmid) => admin.run('POST', `${node.path}/qemu/${vmid}/status/${action}`)));
  for (const vmid of vmids) await admin.run('POST', `${node.path}/qemu`, { vmid, memory: 16, freeze: 1 });
  for (const vmid of vmids) await node.cli('qm', 'set', String(vmid), '--hugepages', '2');
  const started = await onAll('start');
  await onAll('stop');
  expect(started.filter(({ status }) => status === 'rejected')).toEqual([]);
});

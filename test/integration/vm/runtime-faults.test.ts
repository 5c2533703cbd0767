/**
 * Tests failures of running guests: killed and hung QEMU processes, and configs corrupted by manual edits.
 */
import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { ApiSession } from '../../support/node/api-session.ts';
import { editStored } from '../../support/node/edit-stored.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { signal } from '../../support/node/signal.ts';
import { waitFor } from '../../support/node/wait.ts';
import { startMany } from '../../support/vm/many-starts.ts';

let node: TestNode;
let admin: ApiSession;

beforeAll(async () => {
  node = await startNode({ withoutTrash: true });
  admin = await node.admin();
});
afterAll(() => node?.stop());

interface Status {
  readonly status: string;
  readonly qmpstatus: string;
  readonly pid?: number;
  readonly warning?: string;
  readonly error?: string;
}

const qemu = (vmid: number, path = '') => `${node.path}/qemu/${vmid}${path}`;
const status = (vmid: number) => admin.get<Status>(qemu(vmid, '/status/current'));
const act = (vmid: number, action: string, params = {}) =>
  admin.run('POST', qemu(vmid, `/status/${action}`), params);
const create = (vmid: number, params = {}) =>
  admin.run('POST', `${node.path}/qemu`, { vmid, memory: 32, ...params });

/** Waits until the guest's status satisfies the predicate, and returns that status. */
async function waitForStatus(vmid: number, what: string, matches: (now: Status) => boolean): Promise<Status> {
  let now: Status | undefined;
  return waitFor(
    async () => {
      now = await status(vmid);
      return matches(now) ? now : undefined;
    },
    { timeout: 20, what: () => `VM ${vmid} to show ${what}: ${JSON.stringify(now)}` },
  );
}

const editDocument = (vmid: number, edit: (text: string) => string) =>
  editStored(node, `nodes/${node.name}/qemu-server/${vmid}.conf`, edit);

describe('QEMU crash', () => {
  test.each(['SIGKILL', 'SIGSEGV'] as const)(
    'reports a crash by %s, cleans up and allows a new start',
    async (signal) => {
      await create(100, { scsi0: 'local:1' });
      await act(100, 'start');
      const { pid = 0 } = await waitForStatus(100, 'its pid', ({ pid }) => pid !== undefined);
      process.kill(pid, signal);
      const crashed = await waitForStatus(100, 'the crash', ({ warning }) => warning !== undefined);
      expect(crashed).toMatchObject({
        status: 'stopped',
        warning: expect.stringMatching(/^QEMU ended unexpectedly at 2.*can be started again\./),
      });
      await waitFor(() => !existsSync(node.guestSocket(100, 'pid')), { timeout: 10, what: 'the clean-up' });
      const rows = await admin.get<{ vmid: number; warning?: string }[]>('/cluster/resources', {
        type: 'vm',
      });
      expect(rows.find((row) => row.vmid === 100)?.warning).toBe(crashed.warning);
      await act(100, 'start');
      await waitForStatus(
        100,
        'that all is well',
        (now) => now.status === 'running' && now.warning === undefined,
      );
      await act(100, 'stop');
      expect((await status(100)).warning).toBeUndefined();
      await admin.run('DELETE', qemu(100));
    },
  );
});

describe('hung QEMU', () => {
  test('is reported and can be stopped, while the API stays responsive and other guests keep working', async () => {
    await create(110);
    await create(111);
    await act(110, 'start');
    await act(111, 'start');
    const { pid = 0 } = await waitForStatus(110, 'its pid', ({ pid }) => pid !== undefined);
    signal(pid, 'SIGSTOP');
    const hung = await waitForStatus(110, 'that it hangs', ({ warning }) => warning !== undefined);
    expect(hung).toMatchObject({ status: 'running', warning: expect.stringMatching(/kill -CONT \d+/) });
    const startedAt = performance.now();
    await Promise.all([
      status(110),
      status(111),
      admin.get('/cluster/resources'),
      admin.get(`${node.path}/qemu`),
    ]);
    const refused = await admin.request('POST', qemu(110, '/monitor'), { command: 'info status' });
    expect(refused.reason).toMatch(/VM 110 is running, but QEMU does not respond: its process/);
    expect(performance.now() - startedAt).toBeLessThan(2_000);
    await act(111, 'suspend');
    // The warning disappears when QEMU continues.
    signal(pid, 'SIGCONT');
    await waitForStatus(110, 'that it answers', ({ warning }) => warning === undefined);
    signal(pid, 'SIGSTOP');
    // A newly started daemon must detect the hang too.
    process.kill(await node.daemonPid(), 'SIGKILL');
    await node.up();
    expect(await waitForStatus(110, 'that it hangs', ({ warning }) => warning !== undefined)).toMatchObject({
      status: 'running',
      qmpstatus: 'running',
      pid,
    });
    expect(await status(111)).toMatchObject({ qmpstatus: 'paused' });
    const shutdown = await admin.waitForTask(
      await admin.call('POST', qemu(110, '/status/shutdown'), { timeout: 1 }),
    );
    expect(shutdown.exitstatus).toMatch(
      /VM quit\/powerdown failed - VM 110 is running, but QEMU does not respond/,
    );
    const stopping = performance.now();
    const end = await admin.waitForTask(await admin.call('POST', qemu(110, '/status/stop')));
    expect([end.exitstatus, end.log.join('\n')]).toEqual([
      'WARNINGS: 1',
      expect.stringMatching(/WARN: QEMU did not exit in time; killing it/),
    ]);
    expect(performance.now() - stopping).toBeLessThan(15_000);
    await waitForStatus(
      110,
      'that it is down',
      (now) => now.status === 'stopped' && now.warning === undefined,
    );
    await act(111, 'stop');
  });
});

describe('config corrupted by a manual edit', () => {
  test('reports a malformed line, and allows stopping the guest and repairing the config', async () => {
    await create(120, { scsi0: 'local:1' });
    await act(120, 'start');
    await editDocument(120, (text) => `what is this\n${text}`);
    const shown = await waitForStatus(120, 'the damage', ({ error }) => error !== undefined);
    expect(shown).toMatchObject({ status: 'running', error: expect.stringMatching(/is damaged: line 1:/) });
    expect((await admin.request('GET', qemu(120, '/config'))).reason).toMatch(/line 1: 'what is this'/);
    await act(120, 'suspend');
    await act(120, 'resume');
    const upid = await admin.call<string>('POST', qemu(120, '/status/shutdown'), {
      timeout: 1,
      forceStop: 1,
    });
    expect((await admin.waitForTask(upid)).exitstatus).toBe('OK');
    expect((await admin.request('POST', qemu(120, '/status/start'))).reason).toMatch(/is damaged: line 1/);
    const document = await admin.get<{ text: string; digest: string; problems: unknown }>(
      qemu(120, '/document'),
    );
    expect(document.problems).toMatchObject([
      { line: 1, problem: "'what is this' does not have the form 'key: value'" },
    ]);
    const repair = (text: string) =>
      admin.request('PUT', qemu(120, '/document'), { text, digest: document.digest });
    expect((await repair('still: not\nright')).reason).toMatch(/line 2/);
    const good = document.text.replace('what is this\n', '');
    expect((await repair(`${good}args: -S\n`)).reason).toMatch(/only root can set 'args'/);
    expect((await repair(good)).status).toBe(200);
    expect((await repair(good)).status).toBe(500);
    await act(120, 'start');
    await editDocument(120, (text) => `what is this\n${text}`);
    await act(120, 'stop');
    const end = await admin.waitForTask(await admin.call('DELETE', qemu(120)));
    expect(end.exitstatus).toBe('WARNINGS: 1');
    expect(await readdir(join(node.dataDir, 'storage/images'))).not.toContain('120');
  });

  test('lists all invalid values on start, and allows correcting or removing them', async () => {
    await create(121, { scsi0: 'local:1', scsi1: 'local:1', cores: 1 });
    const corrupt = (text: string) =>
      text
        .replace(/^cores: .*$/m, 'cores: many')
        .replace(/^memory: .*$/m, 'memory: lots')
        .replace(/^scsi0: (.*)$/m, 'scsi0: $1,iops=fast')
        .concat('hostpci0: :::\nscsi5: nowhere:121/vm-121-disk-9.qcow2,size=1G\n');
    await act(121, 'start');
    await editDocument(121, corrupt);
    const shown = await waitForStatus(121, 'what is wrong', ({ error }) => /hostpci0/.test(error ?? ''));
    expect(shown).toMatchObject({ status: 'running', error: expect.stringMatching(/cores: .*memory: /) });
    await act(121, 'stop');
    const start = async () => {
      const answer = await admin.request('POST', qemu(121, '/status/start'));
      if (answer.status !== 200) return answer.reason;
      return (await admin.waitForTask(JSON.parse(answer.body.toString()).data)).exitstatus;
    };
    const problem = await start();
    for (const key of ['cores', 'memory', 'scsi0', 'hostpci0']) expect(problem).toContain(`${key}: `);
    const config = await admin.get<Record<string, string>>(qemu(121, '/config'));
    expect(config).toMatchObject({ memory: 'lots' });
    await admin.call('PUT', qemu(121, '/config'), { cores: 1, memory: 32, delete: 'scsi0' });
    await editDocument(121, (text) => text.replace(/^hostpci0.*\n/m, ''));
    expect((await admin.get<Record<string, string>>(qemu(121, '/config'))).unused0).toMatch(/vm-121-disk-0/);
    expect(await start()).toMatch(/scsi5: .*storage 'nowhere' does not exist/);
    await admin.call('PUT', qemu(121, '/config'), { delete: 'scsi5' });
    await admin.call('PUT', qemu(121, '/config'), { delete: 'unused1' });
    expect(await start()).toBe('OK');
    await act(121, 'stop');
    await editDocument(121, corrupt);
    // A volume on a storage that no longer exists does not block the removal.
    const removal = await admin.waitForTask(await admin.call('DELETE', qemu(121)));
    expect(removal.exitstatus).toBe('WARNINGS: 1');
    expect((await admin.request('GET', qemu(121, '/config'))).status).toBe(500);
    expect(await readdir(join(node.dataDir, 'storage/images'))).not.toContain('121');
  });
});

describe('failing and concurrent starts', () => {
  /** Starts the VM. Returns the exit status of the task, or the reason if the request is rejected. */
  async function start(vmid: number, params = {}, session = admin): Promise<string> {
    const answer = await session.request('POST', qemu(vmid, '/status/start'), params);
    if (answer.status !== 200) return answer.reason;
    return (await admin.waitForTask(JSON.parse(answer.body.toString()).data)).exitstatus;
  }

  test('reports the cause and leaves no process when QEMU exits immediately or never responds', async () => {
    await create(130);
    await node.cli('qm', 'set', '130', '--args', '-device no-such-device');
    expect(await start(130)).toMatch(/^start failed: QEMU exited immediately: .*no-such-device/);
    // This option makes QEMU block until a client connects to the socket.
    const blockingArgs = `-chardev socket,id=x,path=${node.guestSocket(130, 'x')},server=on,wait=on`;
    await node.cli('qm', 'set', '130', '--args', blockingArgs);
    expect(await start(130, { timeout: 2 })).toMatch(/^start failed: QEMU did not respond within 2 s/);
    expect(await node.guestPid(130)).toBeUndefined();
    await node.cli('qm', 'set', '130', '--delete', 'args');
    expect(await start(130)).toBe('OK');
    expect((await status(130)).warning).toBeUndefined();
  });

  test('lets only one of two concurrent starts succeed, and queues a start behind a running stop', async () => {
    await act(130, 'stop');
    const exitStatuses = await Promise.all([start(130), start(130)]);
    expect(exitStatuses.sort()).toEqual(['OK', 'VM 130 already running']);
    const content = '#!/bin/sh\n[ "$2" = pre-stop ] && echo going down && sleep 2\nexit 0\n';
    await admin.call('PUT', `${node.path}/storage/local/snippets/slow.sh`, { content });
    await node.cli('qm', 'set', '130', '--hookscript', 'local:snippets/slow.sh');
    const upid = await admin.call<string>('POST', qemu(130, '/status/stop'));
    const log = `${node.path}/tasks/${encodeURIComponent(upid)}/log`;
    await waitFor(async () => /going down/.test(JSON.stringify(await admin.get(log))), {
      timeout: 20,
      what: 'the hook script of the stop',
    });
    expect(await start(130)).toBe('OK');
    expect((await admin.waitForTask(upid)).exitstatus).toBe('OK');
    expect((await status(130)).status).toBe('running');
    await act(130, 'stop');
  });

  test("releases a task's lock immediately when its worker is killed", async () => {
    const upid = await admin.call<string>('POST', qemu(110, '/status/start'));
    await admin.waitForTask(upid);
    // The guest has no operating system, so the shutdown task holds the lock until it times out.
    const waiting = await admin.call<string>('POST', qemu(110, '/status/shutdown'), { timeout: 100 });
    process.kill(Number.parseInt(waiting.split(':')[2] ?? '', 16), 'SIGKILL');
    expect((await admin.waitForTask(waiting)).exitstatus).toBe('the worker process ended unexpectedly');
    await act(110, 'stop');
  });

  test('starts 12 VMs concurrently while the API stays responsive', async () => {
    const { ends: exitStatuses, states, latencies } = await startMany(node, admin, { first: 600, count: 12 });
    expect(exitStatuses.filter((end) => end !== 'OK')).toEqual([]);
    expect(states.filter((state) => state !== 'running')).toEqual([]);
    expect(latencies.at(-1)).toBeLessThan(5_000);
  });
});

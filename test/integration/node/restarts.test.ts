/**
 * Tests that a running guest survives a restart of the node's services and a SIGKILL of all Ryokan processes.
 */
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { testCacheDir } from '../../support/images/asset-cache.ts';
import { buildTinyGuest } from '../../support/images/tiny-guest.ts';
import { logIn } from '../../support/node/api-session.ts';
import { jsonOf } from '../../support/node/http-client.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { signal } from '../../support/node/signal.ts';
import { waitFor } from '../../support/node/wait.ts';
import { openTerminal } from '../../support/vm/console-client.ts';

let node: TestNode;
let guestPid: number | undefined;

beforeAll(async () => {
  node = await startNode({ name: 'life1' });
});

afterAll(async () => {
  await node?.stop();
});

interface Status {
  readonly status: string;
  readonly pid?: number;
}

/** Runs `act` with a new session, because sessions from before a restart have lost their connections. */
async function asAdmin<T>(act: (session: Awaited<ReturnType<typeof logIn>>) => Promise<T>): Promise<T> {
  const session = await logIn(node.url, 'admin@pve', await node.adminPassword());
  try {
    return await act(session);
  } finally {
    session.close();
  }
}

const currentStatus = (): Promise<Status> =>
  asAdmin((session) => session.get<Status>(`${node.path}/qemu/100/status/current`));

/**
 * Reads the guest kernel's boot ID over the serial console. An unchanged ID proves that the guest has not
 * rebooted.
 */
async function bootId(): Promise<string> {
  return asAdmin(async (session) => {
    const terminal = await openTerminal(session, `${node.path}/qemu/100`);
    try {
      // Send an empty line to get a new prompt, in case the guest printed its prompt before this console was
      // opened.
      await waitFor(
        () => {
          terminal.type('\r');
          return /# /.test(terminal.output);
        },
        { timeout: 60, every: 500, what: 'the prompt of the guest' },
      );
      const line = 'echo id=$(cat /proc/sys/kernel/random/boot_id)';
      return /id=([0-9a-f-]{36})/.exec(await terminal.runCommand(line, /id=[0-9a-f-]{36}/, 60))?.[1] ?? '';
    } finally {
      terminal.close();
    }
  });
}

describe('first start', () => {
  test('writes the password of admin@pve to a file that only root can read', async () => {
    const file = await stat(join(node.dataDir, 'initial-admin-password'));
    expect(file.mode & 0o777).toBe(0o600);
    expect(file.uid).toBe(0);
    await asAdmin(async (session) => {
      expect(await session.get('/nodes')).toMatchObject([{ node: 'life1', status: 'online' }]);
    });
  });
});

describe('running guest', () => {
  let firstBoot: string;

  beforeAll(async () => {
    const tiny = await buildTinyGuest(testCacheDir());
    await asAdmin(async (session) => {
      const upload = `${node.path}/storage/local/upload`;
      const answer = await session.uploadFile(upload, tiny.iso, { content: 'iso' });
      expect((await session.waitForTask(jsonOf<string>(answer).data)).exitstatus).toBe('OK');
      await session.run('POST', `${node.path}/qemu`, {
        vmid: 100,
        name: 'survivor',
        memory: 256,
        serial0: 'socket',
        ide2: 'local:iso/tiny-guest.iso,media=cdrom',
        boot: 'order=ide2',
      });
      await session.run('POST', `${node.path}/qemu/100/status/start`);
    });
    guestPid = await node.guestPid(100);
    firstBoot = await bootId();
  });

  test('keeps running across node down and up, and is rediscovered', async () => {
    await node.down();
    expect(await readFile(`/proc/${guestPid}/stat`, 'utf8')).not.toMatch(/\) Z /);
    await node.up();
    expect(await currentStatus()).toMatchObject({ status: 'running', pid: guestPid });
    expect(await bootId()).toBe(firstBoot);
  });

  test('keeps running when the daemon, gateway and workers are killed, and is rediscovered', async () => {
    const daemon = await node.daemonPid();
    const children = await readFile(`/proc/${daemon}/task/${daemon}/children`, 'utf8');
    for (const pid of [daemon, ...children.trim().split(' ').filter(Boolean).map(Number)]) {
      if (pid !== guestPid) process.kill(pid, 'SIGKILL');
    }
    expect(await readFile(`/proc/${guestPid}/stat`, 'utf8')).not.toMatch(/\) Z /);
    await node.up();
    expect(await currentStatus()).toMatchObject({ status: 'running', pid: guestPid });
    expect(await bootId()).toBe(firstBoot);
  });

  test('is reported as stopped if it exits while the daemon is down', async () => {
    await node.down();
    signal(guestPid, 'SIGKILL');
    await node.up();
    expect(await currentStatus()).toMatchObject({ status: 'stopped' });
    await asAdmin(async (session) => {
      await session.run('POST', `${node.path}/qemu/100/status/start`);
    });
    expect(await currentStatus()).toMatchObject({ status: 'running' });
    expect(await bootId()).not.toBe(firstBoot);
  });

  test('shuts down through the ACPI power button within seconds', async () => {
    await asAdmin(async (session) => {
      await session.run('POST', `${node.path}/qemu/100/status/shutdown`, { timeout: 30 });
      await waitFor(async () => (await node.guestPid(100)) === undefined, {
        timeout: 10,
        what: 'the pid file of the guest to go',
      });
      await session.run('DELETE', `${node.path}/qemu/100`);
    });
  });
});

/** Runs a node from a copy of the built files, as a package would install them, with the checkout hidden. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { chmod, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { copyProgramFiles, programFiles } from '@ryokan/admin/program-files.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { HttpClient } from '../../support/node/http-client.ts';
import { projectRoot } from '../../support/node/node.ts';

const buildTools = ['npm', 'apt-get', 'gcc'];

let folder = '';
const at = (...parts: string[]) => join(folder, ...parts);

beforeAll(async () => {
  // Keep the path short, because the length of Unix socket paths below it is limited.
  folder = await mkdtemp(join(tmpdir(), 'ryi-'));
  await chmod(folder, 0o755);
  copyProgramFiles(programFiles(join(projectRoot, 'dist')), at('lib'));
  await mkdir(at('stubs'));
  for (const name of buildTools)
    await writeFile(at('stubs', name), `#!/bin/sh\n: >'${at(`${name}-called`)}'\nexit 1\n`, { mode: 0o755 });
});

afterAll(async () => {
  try {
    await ryokan('down', '--guests', '--timeout', '1');
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
});

/** Returns the arguments for unshare(1) that run the copy while an empty file system covers the checkout. */
function withoutCheckout(args: readonly string[]): string[] {
  const script = 'cd / && mount -t tmpfs none "$1" && export PATH="$2:$PATH" && shift 2 && exec "$@"';
  const command = [at('lib', 'ryokan'), ...args, '--data', at('data')];
  return ['--mount', 'sh', '-c', script, 'sh', projectRoot, at('stubs'), ...command];
}

const ryokan = async (...args: string[]) =>
  (await run('unshare', withoutCheckout(args), { timeout: 120_000 })).stdout;

async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  server.close();
  return port;
}

test('starts a node, runs a VM, shuts down the guests and stops, without sources or build tools', async () => {
  const port = await freePort();
  // Start in the foreground, where the shell script becomes the daemon.
  const up = ['up', '--listen', '127.0.0.1', '--port', String(port), '--node', 'pve1'];
  const daemon = spawn('unshare', withoutCheckout(up), { stdio: ['ignore', 'pipe', 'pipe'] });
  const exit = once(daemon, 'exit');
  let output = '';
  for (const stream of [daemon.stdout, daemon.stderr]) {
    stream.on('data', (text) => {
      output += text;
    });
  }
  await expect.poll(() => output, { timeout: 60_000 }).toMatch(/^Password: /m);
  const status = JSON.parse(await ryokan('status', '--output-format', 'json'));
  expect(status).toMatchObject({ running: true, pid: daemon.pid });

  const client = new HttpClient(`https://127.0.0.1:${port}`);
  const page = await client.send('/', {}).finally(() => client.close());
  expect(page.status).toBe(200);

  await ryokan('qm', 'create', '100', '--memory', '32', '--startup', 'down=1');
  await ryokan('qm', 'start', '100');
  expect(await ryokan('qm', 'status', '100')).toContain('running');
  await ryokan('shutdown-guests');
  expect(await ryokan('qm', 'status', '100')).toContain('stopped');

  expect(await ryokan('down')).toBe(`the node at ${at('data')} is down\n`);
  expect(await exit).toEqual([0, null]);
  expect(buildTools.filter((name) => existsSync(at(`${name}-called`)))).toEqual([]);
});

test('lists only the commands of the product in its help', async () => {
  expect(await ryokan('help')).toContain('launch IMAGE NAME');
  const help = await ryokan('help', 'all');
  expect(help).toContain('ryokan restore-config');
  expect(help).toContain('snapshot-job');
  expect(help).not.toContain('ryokan shutdown-guests');
  expect(help).not.toContain('ryokan build');
});

test("passes an unknown command to the CLI and returns the CLI's exit code", async () => {
  await expect(ryokan('nonsense')).rejects.toThrow(/unknown command.*nonsense/);
});

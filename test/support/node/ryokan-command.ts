/** Runs `./ryokan` with temporary data directories, for the tests of that command. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { afterAll, afterEach, beforeAll, expect } from 'vitest';

export const ryokan = fileURLToPath(new URL('../../../ryokan', import.meta.url));
export let folder = '';
/** Data directories whose nodes are shut down after each test, whatever its outcome. */
const started = new Set<string>();

/** Registers hooks that create `folder` for the calling file and shut down each test's nodes. */
export function useDataFolders(): void {
  beforeAll(() => {
    // Keep the path short, because the length of Unix socket paths below it is limited.
    folder = mkdtempSync(join(tmpdir(), 'ryo-'));
    chmodSync(folder, 0o755);
  });
  afterEach(async () => {
    for (const data of started) await command(['down', '--data', data]);
    started.clear();
  });
  afterAll(() => rmSync(folder, { recursive: true, force: true }));
}

interface Outcome {
  code: number;
  stdout: string;
  stderr: string;
}

export function command(
  args: string[],
  env: NodeJS.ProcessEnv = {},
  prefix: string[] = [],
): Promise<Outcome> {
  const [program = '', ...rest] = [...prefix, ryokan, ...args];
  return new Promise((resolve) => {
    const child = execFile(program, rest, { env: { ...process.env, ...env } }, (error, stdout, stderr) => {
      const code = typeof error?.code === 'number' ? error.code : error ? -1 : 0;
      resolve({ code, stdout, stderr });
    });
    child.stdin?.end();
  });
}

/** Fetches `url` without verifying the certificate, asserts status 200 and returns the body. */
export function httpsGet(url: string): Promise<string> {
  return new Promise((resolve, reject) => {
    get(url, { rejectUnauthorized: false }, (response) => {
      expect(response.statusCode).toBe(200);
      text(response).then(resolve, reject);
    }).on('error', reject);
  });
}

export async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const address = server.address();
  server.close();
  return typeof address === 'object' && address ? address.port : 0;
}

export const aptCalls = () => join(folder, 'apt-calls');

/** Returns a directory for PATH with apt and npm stubs that record their calls and fail. */
export async function createAptStubs(): Promise<string> {
  const bin = join(folder, 'bin-without-apt');
  mkdirSync(bin, { recursive: true });
  for (const name of ['apt-get', 'apt-cache', 'apt', 'npm'])
    writeFileSync(join(bin, name), `#!/bin/sh\necho "${name} $*" >>${aptCalls()}\nexit 100\n`, {
      mode: 0o755,
    });
  return bin;
}

let sequence = 0;
export const newData = () => {
  const data = join(folder, `n${++sequence}`);
  started.add(data);
  return data;
};
export const upArgs = async (data: string) => [
  'up',
  '--data',
  data,
  '--listen',
  '127.0.0.1',
  '--port',
  String(await freePort()),
  '--node',
  'pve1',
];

/**
 * Asserts that the command fails with a single line on stderr that contains `text`. If `data` is given, also
 * asserts that this directory does not exist.
 */
export async function expectRejected(outcome: Promise<Outcome>, text: string, data?: string): Promise<void> {
  const { code, stderr, stdout } = await outcome;
  expect(stderr.trim().split('\n')).toHaveLength(1);
  expect(stderr).toContain(text);
  expect(stdout).toBe('');
  expect(code).toBeGreaterThan(0);
  if (data) expect(existsSync(data)).toBe(false);
}

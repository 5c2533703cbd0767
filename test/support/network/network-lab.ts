/** Private network namespaces for tests, which leave the machine's own network untouched. */
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { build } from 'esbuild';

const execute = promisify(execFile);

export interface Lab {
  /** Data directory of the node that runs in the namespace `node`. */
  readonly dataDir: string;
  /** Creates a namespace and returns its full name. */
  addNamespace(name: string): Promise<string>;
  /** Runs a program inside a namespace and returns its stdout. */
  inside(name: string, program: string, ...args: string[]): Promise<string>;
  /** Like `inside`, but resolves with the exit code. */
  exitCode(name: string, program: string, ...args: string[]): Promise<number>;
  /** Connects two namespaces with a veth pair. */
  connect(first: string, firstDevice: string, second: string, secondDevice: string): Promise<void>;
  /**
   * Calls a function of network-driver.ts inside a namespace. On failure, rejects with an Error that carries
   * the function's error `code`.
   */
  call<T>(name: string, fn: string, ...args: unknown[]): Promise<T>;
  close(): Promise<void>;
}

/** Bundles the program that `call` runs, and returns its path. */
async function buildDriver(): Promise<string> {
  // Write the bundle under node_modules, so that it can resolve native packages, which cannot be bundled.
  const modules = fileURLToPath(new URL('../../../node_modules/', import.meta.url));
  const driver = join(mkdtempSync(join(modules, '.ryokan-net-')), 'driver.mjs');
  await build({
    entryPoints: [fileURLToPath(new URL('./network-driver.ts', import.meta.url))],
    bundle: true,
    platform: 'node',
    format: 'esm',
    outfile: driver,
    logLevel: 'error',
  });
  return driver;
}

export async function openLab(): Promise<Lab> {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-net-'));
  const dataDir = join(folder, 'data');
  for (const name of ['run', 'log']) mkdirSync(join(dataDir, name), { recursive: true });
  let driver: Promise<string> | undefined;
  const namespaces: string[] = [];
  const fullName = (name: string) => `ryokan-${process.pid}-${name}`;
  const inside = async (name: string, ...command: string[]) =>
    (await execute('ip', ['netns', 'exec', fullName(name), ...command])).stdout;
  return {
    dataDir,
    addNamespace: async (name) => {
      await execute('ip', ['netns', 'add', fullName(name)]);
      namespaces.push(fullName(name));
      await inside(name, 'ip', 'link', 'set', 'lo', 'up');
      return fullName(name);
    },
    inside,
    exitCode: (name, ...command) =>
      inside(name, ...command).then(
        () => 0,
        (error: { code?: unknown }) => (typeof error.code === 'number' ? error.code : -1),
      ),
    connect: async (first, firstDevice, second, secondDevice) => {
      const peer = ['peer', 'name', secondDevice, 'netns', fullName(second)];
      await execute('ip', ['link', 'add', firstDevice, 'netns', fullName(first), 'type', 'veth', ...peer]);
      await inside(first, 'ip', 'link', 'set', firstDevice, 'up');
      await inside(second, 'ip', 'link', 'set', secondDevice, 'up');
    },
    call: async <T>(name: string, fn: string, ...args: unknown[]) => {
      driver ??= buildDriver();
      const text = await inside(name, process.execPath, await driver, fn, dataDir, JSON.stringify(args));
      const { ok, error } = JSON.parse(text) as { ok?: unknown; error?: { code: string; message: string } };
      if (error) throw Object.assign(new Error(error.message), { code: error.code });
      return ok as T;
    },
    close: async () => {
      for (const name of namespaces) await execute('ip', ['netns', 'delete', name]);
      for (const path of [folder, ...(driver ? [dirname(await driver)] : [])])
        rmSync(path, { recursive: true, force: true });
    },
  };
}

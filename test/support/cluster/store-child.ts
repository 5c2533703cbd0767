/** Runs store-writer.ts in child processes. The program is bundled once per test file. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

/**
 * Output directory for the bundle. It is inside the repository so that the bundle can resolve node_modules.
 */
const outputDir = fileURLToPath(new URL('../../../test-output/', import.meta.url));

export interface Writer {
  readonly pid: number;
  /** Returns the number of the last acknowledged commit, or 0 if there is none yet. */
  readonly acknowledged: () => number;
  /** Resolves once the commit with this number has been acknowledged. */
  waitForCommit(number: number): Promise<void>;
  /** Sends SIGKILL. Resolves once the process has exited and all of its output has been read. */
  kill(): Promise<void>;
}

export interface WriterProgram {
  start(file: string, name: string): Writer;
  dispose(): void;
}

export async function bundleWriter(): Promise<WriterProgram> {
  mkdirSync(outputDir, { recursive: true });
  const folder = mkdtempSync(`${outputDir}store-writer-`);
  const program = `${folder}/writer.mjs`;
  await build({
    entryPoints: [fileURLToPath(new URL('store-writer.ts', import.meta.url))],
    outfile: program,
    bundle: true,
    platform: 'node',
    format: 'esm',
    logLevel: 'error',
  });
  return {
    start: (file, name) => startWriter(program, file, name),
    dispose: () => rmSync(folder, { recursive: true }),
  };
}

function startWriter(program: string, file: string, name: string): Writer {
  const child: ChildProcess = spawn(process.execPath, [program, file, name], {
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let acknowledged = 0;
  let rest = '';
  let errors = '';
  const closed = once(child, 'close');
  child.stdout?.setEncoding('utf8').on('data', (text: string) => {
    const lines = (rest + text).split('\n');
    rest = lines.pop() ?? '';
    acknowledged = Number(lines.at(-1) ?? acknowledged);
    child.emit('acknowledged');
  });
  child.stderr?.setEncoding('utf8').on('data', (text: string) => {
    errors += text;
  });
  return {
    pid: child.pid ?? 0,
    acknowledged: () => acknowledged,
    waitForCommit: async (number) => {
      while (acknowledged < number) {
        await Promise.race([once(child, 'acknowledged'), closed]);
        if (child.exitCode !== null) throw new Error(`the writer ended: ${errors}`);
      }
    },
    kill: async () => {
      child.kill('SIGKILL');
      await closed;
      if (errors) throw new Error(`the writer reported: ${errors}`);
    },
  };
}

/**
 * Entry point of qm, pvesm, pvesh and the other commands. The command is selected by the name of the symlink,
 * or by the first argument.
 */
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { isatty } from 'node:tty';
import { decodeText } from '@ryokan/api/decode-text.ts';
import { runCli } from './cli.ts';
import { hostCertificate } from './commands/join-prompts.ts';
import { remoteSessionStart } from './commands/login.ts';
import type { CliHelp } from './manifest.ts';
import { parseManifest } from './manifest-file.ts';
import { askLine, askSecret } from './secret-input.ts';
import type { System } from './system.ts';
import { UnixTransport } from './transport.ts';

/** Directory of the CLI bundle and the files that build.ts writes next to it. */
declare const __dirname: string;

const readBuilt = (name: string): string => readFileSync(join(__dirname, name), 'utf8');

function once<T>(make: () => T): () => T {
  let cached: { value: T } | undefined;
  return () => {
    cached ??= { value: make() };
    return cached.value;
  };
}

function onInterrupt(handler: () => void): () => void {
  process.on('SIGINT', handler);
  return () => process.off('SIGINT', handler);
}

function sleep(milliseconds: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted) return resolve();
    const done = () => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', done);
      resolve();
    };
    const timer = setTimeout(done, milliseconds);
    signal?.addEventListener('abort', done);
  });
}

function readText(path: string): string | undefined {
  try {
    return decodeText(readFileSync(path));
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code;
    if (code === 'ENOENT' || code === 'ENOTDIR' || code === 'ENAMETOOLONG') return undefined;
    throw error;
  }
}

const loginOf = (dataDir: string) => remoteSessionStart(readText, process.ppid, dataDir);

let exitsWithReader = true;

const system: System = {
  env: process.env,
  manifest: once(() => parseManifest(readBuilt('cli-manifest.json'))),
  help: once(() => JSON.parse(readBuilt('cli-help.json')) as CliHelp),
  connect: (dataDir) => new UnixTransport(join(dataDir, 'run', 'daemon.sock'), loginOf(dataDir)),
  remoteSessionStart: loginOf,
  readText,
  readInput: async () => Buffer.concat(await process.stdin.toArray()),
  out: (text) => void process.stdout.write(text),
  err: (text) => void process.stderr.write(text),
  stdoutIsTerminal: isatty(1),
  stderrIsTerminal: isatty(2),
  columns: process.stdout.isTTY ? process.stdout.columns : undefined,
  askSecret,
  askLine: isatty(0) ? askLine : undefined,
  hostCertificate,
  onInterrupt,
  ignoreClosedOutput() {
    exitsWithReader = false;
  },
  sleep,
};

// EPIPE is not an error. The reader closed the pipe early, as in `qm list | head -1`.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code !== 'EPIPE') throw error;
  if (exitsWithReader) process.exit(0);
});

/**
 * Returns the arguments starting with the command name, so that `bin/qm start 100` and `cli.cjs qm start 100`
 * are equivalent.
 */
function commandLine(): string[] {
  const [, program = '', ...args] = process.argv;
  const name = basename(program);
  return name === 'cli.cjs' ? args : [name, ...args];
}

const words = commandLine();
// Every user of the node can read the process list. Any word after the subcommand and the VMID may be a secret.
const firstHidden = words.findIndex((word, index) => !(index < 2 ? /^\w[\w-]*$/ : /^\d{3,9}$/).test(word));
process.title = words.slice(0, firstHidden < 0 ? undefined : firstHidden).join(' ') || 'ryokan';

runCli(words, system).then(
  (code) => {
    process.exitCode = code;
  },
  (error: unknown) => {
    process.stderr.write(`${error instanceof Error ? error.stack : String(error)}\n`);
    process.exitCode = 1;
  },
);

/** Runs a real ntfy server on the loopback interface. It comes from conda-forge, through micromamba. */
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { exists, testCacheDir } from '../images/asset-cache.ts';
import { freePort } from './node.ts';
import { waitFor } from './wait.ts';

/** Returns the path of the program. If it is unavailable, prints the reason to stderr and returns undefined. */
export async function findNtfy(): Promise<string | undefined> {
  const folder = join(testCacheDir(), 'ntfy');
  const program = join(folder, 'bin/ntfy');
  try {
    if (!(await exists(program)))
      await run('micromamba', ['create', '-y', '-p', folder, '-c', 'conda-forge', 'ntfy'], {
        timeout: 300_000,
      });
    await run(program, ['serve', '--help']);
    return program;
  } catch {
    process.stderr.write('micromamba could not install an ntfy server: the test of its preset is skipped\n');
    return undefined;
  }
}

export async function startNtfy(program: string) {
  const address = `127.0.0.1:${await freePort()}`;
  const server = spawn(program, ['serve', '--config', '/dev/null', '--listen-http', address], {
    stdio: 'ignore',
  });
  const ended = new Promise((resolve) => server.once('close', resolve));
  const stop = async () => {
    server.kill('SIGKILL');
    await ended;
  };
  const url = `http://${address}`;
  try {
    await waitFor(
      () =>
        fetch(`${url}/v1/health`).then(
          ({ ok }) => ok,
          () => false,
        ),
      { what: 'ntfy to listen', timeout: 60 },
    );
  } catch (error) {
    await stop();
    throw error;
  }
  const messages = async (topic: string): Promise<Record<string, unknown>[]> =>
    (await (await fetch(`${url}/${topic}/json?poll=1`)).text())
      .split('\n')
      .filter(Boolean)
      .map((line) => JSON.parse(line));
  return { url, stop, messages };
}

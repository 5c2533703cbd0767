/**
 * Checks the hardening of the C programs, and runs them under AddressSanitizer and UndefinedBehaviorSanitizer with random
 * input. RYOKAN_FUZZ_SEED selects other input. test/support/cluster/guard.ts also builds a sanitized guard.
 *
 * @module-tag safety
 */
import { spawn } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { run } from '@ryokan/server/host/process/exec.ts';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { nativePrograms } from '../../../scripts/build/native.ts';
import { inProject } from '../../../scripts/checkout.ts';
import { buildSanitized, compileSanitized } from '../../support/native/sanitized.ts';
import { freePort } from '../../support/node/node.ts';

const seed = process.env.RYOKAN_FUZZ_SEED ?? '20812';
const folder = mkdtempSync('/tmp/ryokan-native-');
chmodSync(folder, 0o755);
afterAll(() => rmSync(folder, { recursive: true }));

test.each(Object.values(nativePrograms))(
  '$file has stack protection and full RELRO',
  async ({ file, linkFlags }) => {
    const path = inProject('dist', file);
    const { stdout } = await run('readelf', ['--wide', '--segments', '--dynamic', '--symbols', path]);
    expect(stdout).toContain('__stack_chk_fail');
    expect(stdout).toContain('GNU_RELRO');
    expect(stdout).toMatch(linkFlags.includes('-static') ? /__\w*printf_chk/ : /BIND_NOW/);
  },
);

test.each([
  { name: 'tunnel', rounds: 300, sources: ['packages/tunnel/tls.c'] },
  { name: 'guard', rounds: 30_000, sources: [] },
  { name: 'helper', rounds: 3000, sources: ['packages/native-helper/namespaces.c'] },
])(
  `the parsers of the $name survive $rounds random inputs (seed ${seed})`,
  async ({ name, rounds, sources }) => {
    const program = join(folder, `fuzz-${name}`);
    await compileSanitized(
      [`test/support/native/fuzz-${name}.c`, ...sources],
      ['-lssl', '-lcrypto'],
      program,
    );
    const { code, stderr } = await run(program, [seed, String(rounds)], { okCodes: [0, 1] });
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
  },
);

/** Returns up to 256 bytes that depend only on the seed and `round`. */
function seededBytes(round: number): Buffer {
  const bytes = createHash('shake256', { outputLength: 257 }).update(`${seed} ${round}`).digest();
  return bytes.subarray(1, 2 + bytes.readUInt8(0));
}

test('the helper hashes a password, and rejects malformed settings', async () => {
  const program = join(folder, 'helper');
  await buildSanitized('helper', program);
  const env = { ASAN_OPTIONS: 'detect_leaks=0' };
  const crypt = async (setting: string) =>
    (await run(program, ['crypt'], { input: `pw\0${setting}\0`, env })).stdout;
  expect(await crypt('$6$salt')).toMatch(/^\$6\$salt\$.{86}$/);
  for (let round = 0; round < 20; round++)
    expect(await crypt(`$!${seededBytes(round).toString('latin1')}`)).toBe('*');
});

test('the tunnel carries data after peers without the key have sent it random records', async () => {
  const program = join(folder, 'tunnel');
  await buildSanitized('tunnel', program);
  const [key, port] = [randomBytes(32), await freePort()];
  const echo = createServer({ allowHalfOpen: true }, (socket) => socket.pipe(socket)).listen(
    join(folder, 'server'),
  );
  onTestFinished(() => void echo.close());
  let errors = '';
  for (const role of ['server', 'client']) {
    const end = spawn(program, [
      role,
      '127.0.0.1',
      String(port),
      join(folder, role),
      'TLS_AES_128_GCM_SHA256',
      ...['0', '0', '65534', folder],
    ]);
    onTestFinished(() => void end.kill('SIGKILL'));
    end.stderr.on('data', (text) => {
      errors += text;
    });
    end.stdin.write(key);
    await once(end.stdout, 'data');
  }
  for (let round = 0; round < 100; round++) {
    const bytes = seededBytes(round);
    const record = Buffer.concat([Buffer.from([22, 3, 1, bytes.length >> 8, bytes.length & 255]), bytes]);
    await new Promise((done) =>
      connect(port, '127.0.0.1').on('error', done).on('close', done).end(record).resume(),
    );
  }
  const data = randomBytes(5_000_000);
  const received = await buffer(
    connect({ path: join(folder, 'client'), allowHalfOpen: true }).end(data),
  ).catch(() => null);
  expect(errors).not.toMatch(/Sanitizer|runtime error/);
  expect(received?.equals(data)).toBe(true);
});

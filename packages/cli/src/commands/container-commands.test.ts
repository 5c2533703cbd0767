import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { runTest } from '../test-support.ts';
import { fakeDaemon } from '../testing/daemon-testbed.ts';

const daemon = fakeDaemon();

it.each([
  ['pct exec 100 -- env', '--keep-env'],
  ['pct enter 100', '--keep-env'],
  ['pct exec 100 --keep-env 0 -- env', '--clear-env'],
])('%s calls lxc-attach with %s', { timeout: 60_000 }, async (line, option) => {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-pct-'));
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(folder, { recursive: true });
  });
  writeFileSync(join(folder, 'lxc-attach'), `#!/bin/sh\necho "$@ $PATH" >${folder}/args\n`, { mode: 0o755 });
  vi.stubEnv('PATH', folder);
  daemon.handle = () => ({ body: { data: { status: 'running' } } });
  expect((await runTest(line.split(' '), { socket: daemon.socket })).code).toBe(0);
  expect(readFileSync(join(folder, 'args'), 'utf8')).toMatch(new RegExp(`${option} .*:/bin\n$`));
});

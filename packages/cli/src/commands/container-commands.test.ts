import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { runTest } from '../test-support.ts';
import { fakeDaemon } from '../testing/daemon-testbed.ts';

const daemon = fakeDaemon();

const administrator = { userid: 'admin@pve', privs: 'Permissions.Modify,Sys.Modify,VM.Console' };

it.each([
  ['pct exec 100 -- env', 'VM.Audit', '--keep-env'],
  ['pct enter 100', 'VM.Audit', '--keep-env'],
  ['pct exec 100 --keep-env 0 -- env', 'VM.Audit', '--clear-env'],
  ['pct exec 100 -- env', 'VM.Console', '--clear-env'],
  ['pct enter 100', administrator.privs, '--clear-env'],
  ['pct exec 100 --keep-env 1 -- env', 'VM.Console', '--keep-env'],
])('%s, where a user has %s, calls lxc-attach with %s', { timeout: 60_000 }, async (line, privs, option) => {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-pct-'));
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(folder, { recursive: true });
  });
  writeFileSync(join(folder, 'lxc-attach'), `#!/bin/sh\necho "$NODE_SECRET $@ $PATH" >${folder}/args\n`, {
    mode: 0o755,
  });
  vi.stubEnv('PATH', folder);
  vi.stubEnv('NODE_SECRET', 'hush');
  daemon.handle = ({ path, params }) => {
    if (!path.endsWith('permissions/who')) return { body: { data: { status: 'running' } } };
    return {
      body: {
        data: [administrator, ...(params.get('path') === '/vms/100' ? [{ userid: 'ann@pve', privs }] : [])],
      },
    };
  };
  expect((await runTest(line.split(' '), { socket: daemon.socket })).code).toBe(0);
  const received = readFileSync(join(folder, 'args'), 'utf8');
  expect(received).toMatch(new RegExp(`${option} .*:/bin\n$`));
  expect(received.includes('hush')).toBe(option === '--keep-env');
});

/** After a restart, the daemon competes with the guests that have kept running. */
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { run } from '@ryokan/server/host/process/exec.ts';
import { expect, onTestFinished, test } from 'vitest';
import { startNode } from '../../support/node/node.ts';

test('a node starts and creates a VM while nine busy processes share its only core', async () => {
  const [, core = '0'] = /^Cpus_allowed_list:\s+(\d+)/m.exec(readFileSync('/proc/self/status', 'utf8')) ?? [];
  await run('taskset', ['--pid', '--cpu-list', core, String(process.pid)]);
  for (let count = 0; count < 9; count++) {
    // With autogroups, the scheduler divides the time between sessions instead of processes.
    const busy = spawn('setpriv', ['--pdeathsig', 'KILL', 'yes'], { stdio: 'ignore', detached: true });
    onTestFinished(() => void busy.kill('SIGKILL'));
  }
  const node = await startNode();
  onTestFinished(() => node.stop());
  await node.admin();
  await node.cli('qm', 'create', '100', '--scsi0', 'local:1');
  expect((await node.cli('pvesm', 'list', 'local')).stdout).toContain('vm-100-disk-0');
});

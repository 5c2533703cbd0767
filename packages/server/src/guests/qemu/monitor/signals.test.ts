import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { dataPaths } from '../../../host/paths.ts';
import { claimPidFile, readPidFile } from '../../../host/process/pidfile.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { foreignSignal, terminateOnPurpose } from './signals.ts';

const line = 'terminating on signal 15 from pid 612 (/usr/bin/earlyoom)';

test.each([
  { title: 'reports the signal of another program', isOwn: false, logTime: 3000, expected: line },
  { title: 'ignores the signal of Ryokan', isOwn: true, logTime: 3000, expected: undefined },
  { title: 'ignores the signal of an earlier run', isOwn: false, logTime: 1000, expected: undefined },
])('$title', async ({ isOwn, logTime, expected }) => {
  const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-signals-')));
  onTestFinished(() => rmSync(paths.root, { recursive: true }));
  const { log, pid } = qemuRunPaths(paths, 100);
  for (const file of [log, pid]) mkdirSync(dirname(file), { recursive: true });
  const child = spawn('sleep', ['30']);
  await once(child, 'spawn');
  claimPidFile(pid, child.pid);
  utimesSync(pid, 2000, 2000);
  const target = readPidFile(pid);
  if (isOwn && target) terminateOnPurpose(paths, target);
  else child.kill();
  await once(child, 'exit');
  writeFileSync(log, `qemu-system-x86_64: ${line}\n`);
  utimesSync(log, logTime, logTime);
  expect(foreignSignal(paths, 100)?.line).toBe(expected);
});

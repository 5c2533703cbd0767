import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Text } from '@ryokan/api/text.ts';
import { expect, onTestFinished, test } from 'vitest';
import { removeTaskLog, TaskLogWriter, taskLogBytes, taskLogPath } from './task-log.ts';

test.each([1, 50, 200])('writes and removes the log of a backup of %i guests', async (length) => {
  const folder = await mkdtemp(join(tmpdir(), 'task-log-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const vmids = Array.from({ length }, (_, index) => 100 + index).join(',');
  const upid = `UPID:pve1:00000001:00000001:00000001:vzdump:${vmids}:root@pam:`;
  new TaskLogWriter(folder, upid).line(new Text('backup.jobDone', 'done'));
  expect(await readFile(taskLogPath(folder, upid), 'utf8')).toBe('done\n');
  await removeTaskLog(folder, upid);
  expect(await taskLogBytes(folder, upid)).toBe(0);
});

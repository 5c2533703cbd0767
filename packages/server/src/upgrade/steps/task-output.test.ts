import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { msg } from '@ryokan/api/text.ts';
import { expect, test } from 'vitest';
import { dataPaths } from '../../host/paths.ts';
import { testServices } from '../../node/testing/services.ts';
import { NodeDb } from '../../tasks/node-db.ts';
import { TaskLogWriter, taskLogPath, taskLogTexts } from '../../tasks/task-log.ts';
import { outputInTasks } from './task-output.ts';

const upid = 'UPID:n1:00000001:00000001:00000001:vzstart:100:root@pam:';
const failure = 'the program of CT 100 exited right after its start (exit code 1)';

test('removes the output of an application from the log and the status of an old task', async (context) => {
  const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-data-')));
  const db = new NodeDb(paths.nodeDb);
  context.onTestFinished(() => {
    db.close();
    rmSync(paths.root, { recursive: true });
  });
  mkdirSync(join(paths.log, 'applications'), { recursive: true });
  const error = msg`[application.exitedAtStart] the program of CT ${100} exited right after its start (${'exit code 1'}): ${'bad (hunter2): no'}`;
  const log = new TaskLogWriter(paths.taskLogs, upid);
  for (const line of ['starting', '| bad (hunter2): no', error]) log.line(line);
  const row = {
    upid,
    node: 'n1',
    pid: 1,
    pstart: 1,
    starttime: 1,
    type: 'vzstart',
    id: '100',
    user: 'root@pam',
  };
  db.insertTask(row, 'lxc.start');
  db.endTask(upid, error, 2);

  await outputInTasks.run(testServices({ paths }), { isUpgrade: true });
  expect(readFileSync(taskLogPath(paths.taskLogs, upid), 'utf8')).toBe(`starting\n${failure}\n`);
  expect((await taskLogTexts(paths.taskLogs, upid)).size).toBe(0);
  expect(db.task(upid)?.status).toBe(failure);
  expect(JSON.stringify(db.task(upid))).not.toContain('hunter2');
});

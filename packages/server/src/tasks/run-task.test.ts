/**
 * Tests how task output gets from the worker to clients that read the log later. Lines are stored in English,
 * and their message IDs are stored separately.
 */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { msg, textIn } from '@ryokan/api/text.ts';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { readLines } from '../host/line-file.ts';
import type { ToDaemon } from './messages.ts';
import { NodeDb } from './node-db.ts';
import { runTask } from './run-task.ts';
import type { TaskContext } from './task.ts';
import { removeTaskLog, taskLogPath, taskLogTexts } from './task-log.ts';
import { UndoTable } from './undo.ts';

const upid = 'UPID:n:00000001:00000001:00000001:qmstart:100:root@pam:';
let folder: string;
let db: NodeDb;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'run-task-'));
  db = new NodeDb(join(folder, 'node.db'));
  const row = {
    upid,
    node: 'n',
    pid: 1,
    pstart: 1,
    starttime: 1,
    type: 'qmstart',
    id: '100',
    user: 'root@pam',
  };
  db.insertTask(row, 'qemu.start');
});
afterEach(() => {
  db.close();
  rmSync(folder, { recursive: true });
});

async function logOf(work: (task: TaskContext) => void) {
  const sent: ToDaemon[] = [];
  await runTask({ upid, method: 'qemu.start', params: {}, user: 'root@pam' }, async (task) => work(task), {
    db,
    logFolder: folder,
    undos: new UndoTable(),
    signal: new AbortController().signal,
    send: (message) => sent.push(message),
  });
  const { lines } = await readLines(taskLogPath(folder, upid), 0, 0);
  const texts = await taskLogTexts(folder, upid);
  return { lines, ids: lines.map((line) => texts.get(line)?.id), told: sent };
}

test('writes a plain English log and stores IDs for messages but not for program output', async () => {
  const output = 'two lines\nof a program';
  const {
    lines,
    ids,
    told: sent,
  } = await logOf((task) => {
    task.log(output);
    task.log(msg`[a.made] made '${'x'}'`);
    task.warn(msg`[a.careful] be careful:\n${'with\nthis'}`);
  });
  expect(lines).toEqual([
    ...['two lines', 'of a program', "made 'x'", 'WARN: be careful: with this', 'TASK WARNINGS: 1'],
  ]);
  expect(ids).toEqual([undefined, undefined, 'a.made', 'task.warning', 'task.endedWithWarnings']);
  expect(sent.flatMap((message) => (message.type === 'log' ? [message.line.t] : []))).toEqual(lines);
  expect(db.task(upid)).toMatchObject({ status: 'WARNINGS: 1' });
  await removeTaskLog(folder, upid);
  expect((await taskLogTexts(folder, upid)).size).toBe(0);
});

test("stores the message ID of a task's error in the task index", async () => {
  const { lines } = await logOf(() => {
    throw new RyokanError('failed', msg`[a.broken] disk '${'d'}' is broken`);
  });
  expect(lines).toEqual(["TASK ERROR: disk 'd' is broken"]);
  const row = db.task(upid);
  expect(row?.status).toBe("disk 'd' is broken");
  expect(row && textIn(row, 'status')).toMatchObject({ id: 'a.broken', values: ['d'] });
  db.insertTask(partial({ ...row, upid: `${upid}2` }), 'qemu.start');
  expect(db.trim(1, 0)).toEqual([upid]);
});

test('hides the tokens of URLs in the log, its translations, the events and the status', async () => {
  const url = 'https://me:hunter2@example.com/s/hunter2hunter2AB34/a.iso?token=hunter2';
  const { lines, told } = await logOf((task) => {
    task.log(url);
    task.progress(1, url);
    throw new RyokanError('failed', msg`[a.failed] download of ${url} failed`);
  });
  expect(lines[0]).toBe('https://***@example.com/s/***/a.iso?***');
  const texts = [...(await taskLogTexts(folder, upid))];
  expect(JSON.stringify([lines, told, texts, db.task(upid)])).not.toContain('hunter2');
});

test('keeps the start and the end of a log that exceeds the size limit', async () => {
  await logOf((task) => {
    for (let line = 0; line < 4000; line++) task.log([line, 'x'.repeat(8192)].join(' '));
  });
  const text = readFileSync(taskLogPath(folder, upid), 'utf8');
  expect(text.length).toBeLessThan(18 * 1024 ** 2);
  expect(text.slice(-9000)).toMatch(/\n3999 x+\nTASK OK\n$/);
});

test('replaces the undo steps with the one passed to keep', async () => {
  let recorded: unknown;
  await logOf((task) => {
    task.undo('old', { step: 1 });
    task.keep({ name: 'next', args: { step: 2 } });
    recorded = db.undoArgs(upid);
  });
  expect(recorded).toEqual([{ step: 2 }]);
});

test('retains the undo steps if their replacement cannot be written', () => {
  db.addUndo(upid, { name: 'old', args: {} });
  vi.spyOn(db, 'addUndo').mockImplementation(() => {
    throw new Error('write failed');
  });
  expect(() => db.replaceUndos(upid, { name: 'next', args: {} })).toThrow('write failed');
  expect(db.newestUndo(upid)?.name).toBe('old');
});

test('a nested context keeps and rolls back only its own undo steps', async () => {
  const undone: unknown[] = [];
  const undos = new UndoTable();
  undos.onLocal('note', async ({ step }) => void undone.push(step));
  const work = async (task: TaskContext) => {
    task.undo('note', { step: 'outer' });
    const first = task.nested?.();
    first?.undo('note', { step: 'replaced' });
    first?.keep({ name: 'note', args: { step: 'replacement' } });
    const second = task.nested?.();
    second?.undo('note', { step: 'inner' });
    await second?.rollBack();
    expect(undone).toEqual(['inner']);
    second?.undo('note', { step: 'kept' });
    second?.keep();
    undone.push('end');
    throw new Error('failed');
  };
  const options = { db, logFolder: folder, undos, signal: new AbortController().signal, send() {} };
  await runTask({ upid, method: 'qemu.start', params: {}, user: 'root@pam' }, work, options);
  expect(undone).toEqual(['inner', 'end', 'replacement', 'outer']);
});

test('ends with the reason why a parameter is invalid', async () => {
  await logOf(() => {
    throw new ParameterError({ end: msg`[a.late] the date is too late` });
  });
  expect(db.task(upid)).toMatchObject({ status: 'the date is too late' });
});

test('keeps or rolls back the undos of one branch, and those of the others when the task fails', async () => {
  const undone: string[] = [];
  const undos = new UndoTable();
  undos.on('test', async ({ what }) => void undone.push(String(what)));
  const work = async (task: TaskContext) => {
    const [kept, failed, open] = [task.branch?.(), task.branch?.(), task.branch?.()];
    for (const step of [1, 2])
      for (const [name, branch] of Object.entries({ kept, failed, open }))
        branch?.undo('test', { what: `${name} ${step}` });
    kept?.keep();
    await failed?.rollBack();
    throw new Error('failed');
  };
  const options = { db, logFolder: folder, undos, signal: new AbortController().signal, send() {} };
  await runTask({ upid, method: 'qemu.start', params: {}, user: 'root@pam' }, work, options);
  expect(undone).toEqual(['failed 2', 'failed 1', 'open 2', 'open 1']);
});

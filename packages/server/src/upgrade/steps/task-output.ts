/**
 * Release 0.3.0 copied the last lines of a failed application into the task log and into the error, which auditors
 * read. Removes them from there and from the places that quote the error. The application's own log is not changed.
 */
import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { readDirOrEmpty, readTextIfPresent, writeFileAtomic } from '../../host/files.ts';
import { openSqlite } from '../../host/sqlite.ts';
import type { UpgradeStep } from '../step.ts';

/** The output followed the reason of the exit, on the same line. */
const errorWithOutput =
  /((?:exited right after its start|the new program exited) \((?:[^()\n]|\([^()\n]*\))*\)): [^\n]*/g;
const withoutOutput = (text: string): string => text.replace(errorWithOutput, '$1');
const hasOutput = (text: string): boolean => withoutOutput(text) !== text;

const pathsIn = (folder: string): string[] => readDirOrEmpty(folder).map((name) => join(folder, name));

function cleanFile(path: string, text: string): string {
  const lines = text.split('\n');
  // These files have a JSON record on each line. A message without its record is shown in English.
  if (/\.(?:texts|jsonl(?:\.1)?)$/.test(path)) return lines.filter((line) => !hasOutput(line)).join('\n');
  return withoutOutput(lines.filter((line) => !line.startsWith('| ')).join('\n'));
}

const columns = { tasks: 'status', cluster_log: 'msg', events: 'text', status_texts: 'text' };

function cleanDatabase(file: string): void {
  const db = openSqlite(file);
  try {
    for (const [table, column] of Object.entries(columns)) {
      if (!db.prepare<[string], [string]>('SELECT name FROM sqlite_master WHERE name = ?').get(table))
        continue;
      const query = `SELECT rowid, ${column} FROM ${table} WHERE ${column} LIKE '%exited%): %'`;
      for (const [row, text] of db.prepare<[], [number, string]>(query).all()) {
        if (!hasOutput(text)) continue;
        if (table === 'status_texts') db.prepare<[number]>(`DELETE FROM ${table} WHERE rowid = ?`).run(row);
        else
          db.prepare<[string, number]>(`UPDATE ${table} SET ${column} = ? WHERE rowid = ?`).run(
            withoutOutput(text),
            row,
          );
      }
    }
  } finally {
    db.close();
  }
}

export const outputInTasks: UpgradeStep = {
  name: 'output-in-tasks',
  changes: 'files',
  async run({ paths }) {
    // The folder exists once an application has been started.
    if (!existsSync(join(paths.log, 'applications'))) return;
    const findings = ['history.jsonl', 'history.jsonl.1'].map((name) => join(paths.root, 'health', name));
    for (const path of [...pathsIn(paths.taskLogs).flatMap(pathsIn), ...findings]) {
      const text = readTextIfPresent(path) ?? '';
      if (hasOutput(text))
        await writeFileAtomic(path, cleanFile(path, text), { mode: statSync(path).mode & 0o777 });
      else await setImmediate();
    }
    cleanDatabase(paths.nodeDb);
    // A guest that has failed to start at boot has the error as the reason of its outage.
    for (const path of pathsIn(join(paths.root, 'outages'))) {
      const text = readTextIfPresent(path) ?? '';
      if (!hasOutput(text)) continue;
      const { reason, isOnboot } = JSON.parse(text) as { reason: string; isOnboot?: boolean };
      await writeFileAtomic(path, JSON.stringify({ reason: withoutOutput(reason), isOnboot }), {
        mode: 0o600,
      });
    }
  },
};

/** Limits the task history, so that frequent tasks such as replication runs displace only their own type. */
import type { NodeDb } from './node-db.ts';
import { removeTaskLog, taskLogBytes } from './task-log.ts';

export const taskLimits = {
  newest: 5000,
  /** Applies to successful and unsuccessful tasks separately. */
  perType: 2000,
  logBytes: 1024 ** 3,
};

export async function trimTasks(db: NodeDb, logFolder: string, limits = taskLimits): Promise<void> {
  for (const upid of db.trim(limits.newest, limits.perType)) await removeTaskLog(logFolder, upid);
}

/** Removes the oldest finished task of the type whose logs are largest, until all logs fit into the limit. */
export async function trimTaskLogs(db: NodeDb, logFolder: string, limits = taskLimits): Promise<void> {
  const byType = new Map<string, { bytes: number; newestFirst: { upid: string; bytes: number }[] }>();
  for (const { upid, type } of db.list({ source: 'archive', limit: 0 }).rows) {
    const group = byType.get(type) ?? { bytes: 0, newestFirst: [] };
    const bytes = await taskLogBytes(logFolder, upid);
    group.bytes += bytes;
    group.newestFirst.push({ upid, bytes });
    byType.set(type, group);
  }
  const groups = [...byType.values()];
  while (groups.reduce((sum, { bytes }) => sum + bytes, 0) > limits.logBytes) {
    const [largest] = groups.sort((a, b) => b.bytes - a.bytes);
    const oldest = largest?.newestFirst.pop();
    if (!largest || !oldest) return;
    await removeTaskLog(logFolder, oldest.upid);
    db.removeTasks([oldest.upid]);
    largest.bytes -= oldest.bytes;
  }
}

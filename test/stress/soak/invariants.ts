/** Invariants that must hold once a node is idle, no matter which process was killed before. */
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { isAlive } from '../../../packages/server/src/host/process/procfs.ts';
import { openSqlite } from '../../../packages/server/src/host/sqlite.ts';
import { absent } from './facts.ts';
import type { SoakContext } from './workloads.ts';

/**
 * Matches harmless leftovers that the node removes on its next start: empty guest image directories, and
 * files that a killed process was writing.
 */
const removedOnNextStart = /^(half written: run\/|folder of nobody: )/;

/** Returns all invariant violations, one string each. */
export async function findInvariantViolations(place: SoakContext, justStarted: boolean): Promise<string[]> {
  const left = await leftovers(place);
  return [
    ...(await findStateViolations(place)),
    ...left.filter((line) => justStarted || !removedOnNextStart.test(line)),
  ];
}

/**
 * Checks that all acknowledged changes are present and that each guest's status matches its process. Returns
 * the violations.
 */
async function findStateViolations({ node, admin, facts }: SoakContext): Promise<string[]> {
  const found = new Map<string, string>();
  for (const { userid, comment } of await admin.get<{ userid: string; comment?: string }[]>(
    '/access/users',
  )) {
    if (/^u\d@pve$/.test(userid)) found.set(`user ${userid}`, comment ?? '');
  }
  const images = `${node.path}/storage/local/content`;
  for (const { volid, size } of await admin.get<{ volid: string; size: number }[]>(images, {
    content: 'iso',
  })) {
    found.set(`file ${volid.replace(/^.*\//, '')}`, String(size));
  }
  const wrong: string[] = [];
  for (const kind of ['qemu', 'lxc']) {
    for (const { vmid } of await admin.get<{ vmid: number }[]>(`${node.path}/${kind}`)) {
      const path = `${node.path}/${kind}/${vmid}`;
      const config = await admin.get<Record<string, string>>(`${path}/config`);
      found.set(`${kind} ${vmid}`, config.description?.trimEnd() ?? '');
      if (config.lock !== undefined) wrong.push(`${kind} ${vmid} has the lock ${config.lock}`);
      const { status, pid } = await admin.get<{ status: string; pid?: number }>(`${path}/status/current`);
      if (status === 'running') found.set(`power ${kind} ${vmid}`, status);
      if ((status === 'running') !== (pid !== undefined && isAlive(pid))) {
        wrong.push(`${kind} ${vmid} is said to be ${status}, its process is ${pid ?? 'none'}`);
      }
      const snapshots = await admin.get<{ name: string; snapstate?: string }[]>(`${path}/snapshot`);
      for (const { name, snapstate } of snapshots.filter((snapshot) => snapshot.name !== 'current')) {
        found.set(`snapshot ${vmid} ${name}`, 'there');
        if (snapstate !== undefined)
          wrong.push(`snapshot ${name} of ${kind} ${vmid} is half way: ${snapstate}`);
      }
    }
  }
  for (const subject of new Set([...facts.subjects(), ...found.keys()])) {
    const state = found.get(subject) ?? absent;
    const possible = facts.possible(subject);
    if (!possible.has(state)) wrong.push(`${subject} is ${state}, not ${[...possible].join(' or ')}`);
  }
  if (wrong.length === 0)
    for (const subject of facts.subjects()) facts.settle(subject, found.get(subject) ?? absent);
  return wrong;
}

/**
 * Finds leftover undo records, held locks, unreferenced volumes, partially written files and sockets of
 * stopped guests.
 */
async function leftovers({ node, facts }: SoakContext): Promise<string[]> {
  const { undos, locks } = readNode(join(node.dataDir, 'node.db'));
  const configs = readConfigs(join(node.dataDir, 'config.db'));
  const storage = join(node.dataDir, 'storage');
  const files = await readdir(join(storage, 'images'), { recursive: true, withFileTypes: true });
  const unknown = files
    .map((file) => ({
      path: join(file.parentPath, file.name),
      name: file.name,
      folder: file.isDirectory(),
    }))
    .filter(
      ({ name, folder }) =>
        !configs.some(({ path, text }) => (folder ? path.endsWith(`/${name}.conf`) : text.includes(name))),
    );
  const everything = await readdir(node.dataDir, { recursive: true });
  const staged = everything.filter((path) => /(^|\/)\.(staging|tmp)|\.tmp$|^spool\/./.test(path));
  const stopped = everything.flatMap((path) => {
    const vmid = /^run\/qemu\/(\d+)\.(pid|qmp|event|vnc|serial0)$/.exec(path)?.[1];
    return vmid !== undefined && !facts.possible(`power qemu ${vmid}`).has('running') ? [path] : [];
  });
  return [
    ...undos.map((undo) => `undo record ${undo}`),
    ...locks.map((lock) => `lock ${lock}`),
    ...unknown.map(({ path, folder }) => `${folder ? 'folder' : 'volume'} of nobody: ${path}`),
    ...staged.map((path) => `half written: ${path}`),
    ...stopped.map((path) => `left by a stopped guest: ${path}`),
  ];
}

function readNode(path: string): { undos: string[]; locks: string[] } {
  const db = openSqlite(path);
  try {
    const undos = db.prepare<[], [string, string]>('SELECT name, args FROM undos').all();
    const locks = db.prepare<[], [string, string, number, number]>(
      'SELECT name, owner, pid, pstart FROM locks',
    );
    return {
      undos: undos.map((row) => row.join(' ')),
      locks: locks
        .all()
        .flatMap(([name, owner, pid, start]) => (isAlive(pid, start) ? [`${name} of ${owner}`] : [])),
    };
  } finally {
    db.close();
  }
}

function readConfigs(path: string): { path: string; text: string }[] {
  const db = openSqlite(path);
  try {
    const rows = db
      .prepare<[], [string, string]>("SELECT path, text FROM documents WHERE path LIKE 'nodes/%.conf'")
      .all();
    return rows.map(([name, text]) => ({ path: name, text }));
  } finally {
    db.close();
  }
}

/** Changes the disk of a running VM between two backups, and checks that the second backup was an increment. */
import { randomBytes } from 'node:crypto';
import { chmod, rm, writeFile } from 'node:fs/promises';
import type { ApiSession } from '../../test/support/node/api-session.ts';
import type { TestNode } from '../../test/support/node/node.ts';
import { qmp } from '../../test/support/vm/qmp.ts';

const changedMib = 64;
/** The changes replace existing data, so that the next full backup has the same size as the first. */
const offsetMib = 256;

/** Writes new data that compresses to about half its size. A repeated pattern would be stored as one tiny chunk. */
export async function changeDisk(
  node: Pick<TestNode, 'guestSocket' | 'guestPid'>,
  vmid: number,
): Promise<void> {
  const data = node.guestSocket(vmid, 'changes');
  // QEMU sees only its own root, in which the folder of its sockets is private.
  const file = `/proc/${await node.guestPid(vmid)}/root${data}`;
  try {
    await writeFile(file, randomBytes((changedMib * 1024 ** 2) / 2).toString('hex'), 'latin1');
    // QEMU runs as another user.
    await chmod(file, 0o644);
    for (const command of [`write -s ${data} ${offsetMib}M ${changedMib}M`, 'flush'])
      await qmp(node.guestSocket(vmid, 'qmp'), 'human-monitor-command', {
        'command-line': `qemu-io -d scsi0 "${command}"`,
      });
  } finally {
    await rm(file, { force: true });
  }
}

/** Throws unless the last backup read exactly the data of `changeDisk`. QMP does not report errors of `qemu-io`. */
export async function assertIncrement(node: Pick<TestNode, 'path'>, admin: ApiSession): Promise<void> {
  const [task] = await admin.get<{ upid: string }[]>(`${node.path}/tasks`, {
    typefilter: 'vzdump',
    limit: 1,
  });
  const { log } = await admin.waitForTask(task?.upid ?? '');
  const line = log.find((text) => text.includes('scsi0: ') && !text.includes('fleecing'));
  if (!line?.includes(` ${changedMib}.00 MiB changed`))
    throw new Error(`the backup was not an increment of ${changedMib} MiB: ${line}`);
}

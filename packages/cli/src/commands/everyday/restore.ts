/** `ryokan restore` brings back a removed guest from its newest backup. It never overwrites a guest. */
import { ApiError, errorText, exitCode } from '../../errors.ts';
import { type LocalCommand, singleParam } from '../../local-command.ts';
import { timestamp } from '../../output/render.ts';
import { printable } from '../../output/width.ts';
import type { Session } from '../../session.ts';
import { foldName, type GuestRow, guestLabel, listGuests } from './find-guest.ts';
import { apiParams, guestSpec, note, runTask } from './guest-command.ts';

interface Backup {
  /** A node that can read the backup. */
  readonly node: string;
  /** All nodes that have its storage. */
  readonly nodes: readonly string[];
  readonly volid: string;
  readonly vmid: number;
  readonly format: string;
  readonly ctime: number;
  readonly damaged?: 0 | 1;
  readonly verification?: { readonly state: string };
}

interface StorageRow {
  readonly node: string;
  readonly storage: string;
  readonly content?: string;
  readonly shared?: 0 | 1;
  readonly status?: string;
}

const listStorages = async ({ api }: Session) =>
  (await api.call('GET', '/cluster/resources', { type: 'storage' })).data as StorageRow[];

const nodesWith = (rows: readonly StorageRow[], id: string): string[] =>
  rows.filter(({ storage, status }) => storage === id && status === 'available').map(({ node }) => node);

/** Returns the backups of all nodes, newest first. A source that cannot be read is reported. */
async function listBackups(session: Session): Promise<Backup[]> {
  const { api, localNode } = session;
  const rows = await listStorages(session);
  const members = (await api.call('GET', '/cluster/resources', { type: 'node' })).data as Pick<
    StorageRow,
    'node' | 'status'
  >[];
  // The storages of a node are unknown if it has been offline since this node started.
  for (const { node, status } of members)
    if (status !== 'online' && !rows.some((row) => row.node === node))
      session.system.err(`The node ${node} is offline, and its storages may have newer backups`);
  const storages = rows
    .filter(({ content }) => content?.split(',').includes('backup'))
    .sort((a, b) => Number(b.node === localNode) - Number(a.node === localNode))
    .sort((a, b) => Number(b.status === 'available') - Number(a.status === 'available'))
    .filter(
      (row, index, all) => !row.shared || all.findIndex(({ storage }) => storage === row.storage) === index,
    );
  const lists = storages.map(({ node, storage, shared }) =>
    api.call('GET', `/nodes/${node}/storage/${storage}/content`, { content: 'backup' }).then(
      ({ data }) =>
        (data as Backup[]).map((backup) => ({
          ...backup,
          node,
          nodes: [...new Set([node, ...(shared ? nodesWith(rows, storage) : [])])],
        })),
      (error: unknown) => {
        session.system.err(`The storage ${storage} on ${node} may have newer backups: ${errorText(error)}`);
        return [];
      },
    ),
  );
  return (await Promise.all(lists))
    .flat()
    .filter(({ vmid }) => vmid !== undefined)
    .sort((a, b) => b.ctime - a.ctime);
}

interface IdentifiedBackup extends Backup {
  /** Empty if the backup cannot be read. */
  readonly config: string;
  readonly name: string | undefined;
  /** The guest's permanent ID, which outlasts a change of its VMID. Backups of Proxmox VE have none. */
  readonly uid: string | undefined;
}

/** Only the config in a backup has the name and the permanent ID. */
async function identify(session: Session, backup: Backup): Promise<IdentifiedBackup> {
  const { node, volid } = backup;
  const config = await session.api.call('GET', `/nodes/${node}/vzdump/extractconfig`, { volume: volid }).then(
    ({ data }) => String(data).split(/^\[/m)[0] ?? '',
    (error: unknown) => {
      session.system.err(`The backup ${printable(volid)} cannot be read: ${errorText(error)}`);
      return '';
    },
  );
  return {
    ...backup,
    config,
    name: /^(?:host)?name: *(.*)$/m.exec(config)?.[1],
    uid: /^(?:#qmdump#)?meta:.*\buid=([^,\n]+)/m.exec(config)?.[1],
  };
}

const maxConcurrentReads = 8;

/** Returns the newest backup of each guest that had the name. */
async function backupsNamed(
  session: Session,
  backups: readonly Backup[],
  name: string,
): Promise<IdentifiedBackup[]> {
  const newest = new Set(new Map(backups.toReversed().map((backup) => [backup.vmid, backup])).values());
  const found = new Map<string | number, IdentifiedBackup>();
  // An earlier backup of a VMID matters only while nothing newer has matched. It has the name if the VMID was reused.
  const matters = (backup: Backup) => found.size === 0 || newest.has(backup);
  let reportedAt = Date.now();
  for (let rest = [...backups]; rest.length > 0; rest = rest.filter(matters)) {
    if (Date.now() - reportedAt > 5000) {
      note(session, `Up to ${rest.length} backups remain. A search by VMID is faster.`);
      reportedAt = Date.now();
    }
    const reads = rest
      .splice(0, maxConcurrentReads)
      .map((backup) => ({ backup, read: identify(session, backup) }));
    for (const { backup, read } of reads) {
      const identified = await read;
      const key = identified.uid ?? identified.vmid;
      if (matters(backup) && foldName(identified.name ?? '') === foldName(name) && !found.has(key))
        found.set(key, identified);
    }
  }
  return [...found.values()];
}

/** The guest may have been renamed later. A later backup that cannot be read may be its newest one, too. */
async function newestOfGuest(
  session: Session,
  backups: readonly Backup[],
  named: IdentifiedBackup,
): Promise<IdentifiedBackup> {
  for (const backup of backups.filter(({ vmid, ctime }) => vmid === named.vmid && ctime > named.ctime)) {
    const later = await identify(session, backup);
    if (later.config === '' || (later.uid !== undefined && later.uid === named.uid)) return later;
  }
  return named;
}

const typeOf = (format: string) => (/^(?:vma|pbs-vm)/.test(format) ? 'qemu' : 'lxc');

const describe = ({ format, vmid, ctime, volid, node }: Backup): string =>
  `${guestLabel({ type: typeOf(format), vmid })} of ${timestamp(ctime)}: ${printable(volid)} on ${node}`;

async function findBackup(session: Session, typed: string): Promise<IdentifiedBackup> {
  note(session, `Searching the backups for '${printable(typed)}'`);
  const backups = await listBackups(session);
  const byVmid = backups.find(({ vmid }) => String(vmid) === foldName(typed));
  const matches = byVmid ? [await identify(session, byVmid)] : await backupsNamed(session, backups, typed);
  const [match, other] = matches;
  if (!match) throw new ApiError(404, `no backup has a guest with the name or VMID '${printable(typed)}'`);
  if (other)
    throw new ApiError(
      400,
      `several guests were named '${printable(typed)}', so nothing was restored. Use the VMID of one:\n${matches.map((match) => `  ${describe(match)}`).join('\n')}`,
    );
  const backup = await newestOfGuest(session, backups, match);
  if (backup.config === '' || backup.damaged || backup.verification?.state === 'failed')
    throw new ApiError(
      500,
      `the newest backup is damaged or unreadable: ${describe(backup)}. Restore an older one with 'qmrestore' or 'pct restore'`,
    );
  return backup;
}

/** Throws if the guest of the backup, or another one with its name, exists. */
function assertRemoved(guests: readonly GuestRow[], backup: IdentifiedBackup): void {
  const original = guests.find(({ uid }) => uid !== undefined && uid === backup.uid);
  if (original) {
    const { type, vmid, node } = original;
    const command =
      type === 'lxc' ? `pct restore ${vmid} ${backup.volid}` : `qmrestore ${backup.volid} ${vmid}`;
    throw new ApiError(
      500,
      `${guestLabel(original)} exists, so nothing was restored. To replace it with this backup, run '${printable(command)} --force' on ${node}`,
    );
  }
  const namesake = guests.find(
    ({ name, template }) => !template && name !== undefined && foldName(name) === foldName(backup.name ?? ''),
  );
  if (namesake)
    throw new ApiError(
      500,
      `${guestLabel(namesake)} has the name of the guest in the backup, so nothing was restored. Rename it first, or use 'qmrestore' or 'pct restore'`,
    );
}

/** Prefers a node that has the guest's storages, and among those one that has its bridges too. */
async function chooseNode(
  session: Session,
  { node, nodes, config }: IdentifiedBackup,
  storage: string | undefined,
): Promise<string> {
  if (nodes.length === 1) return node;
  const namesIn = (pattern: RegExp) => [...config.matchAll(pattern)].map(([, name = '']) => name);
  const storages = storage
    ? [storage]
    : namesIn(/^(?:rootfs|(?:mp|ide|sata|scsi|virtio|efidisk|tpmstate)\d+): ([\w.-]+):/gm);
  const bridges = namesIn(/^net\d+:.*\bbridge=([^,\n]+)/gm);
  const rows = await listStorages(session);
  const candidates = nodes.filter((name) => storages.every((id) => nodesWith(rows, id).includes(name)));
  for (const candidate of candidates) {
    const present = await session.api.call('GET', `/nodes/${candidate}/network`, { type: 'any_bridge' }).then(
      ({ data }) => (data as { iface: string }[]).map(({ iface }) => iface),
      () => undefined,
    );
    if (present && bridges.every((bridge) => present.includes(bridge))) return candidate;
  }
  return candidates[0] ?? node;
}

export const restoreCommand: LocalCommand = {
  spec: guestSpec('restore', 'one', {
    storage: { type: 'string', format: 'pve-storage-id' },
    node: { type: 'string', format: 'pve-node' },
    pool: { type: 'string', format: 'pve-poolid' },
    start: { type: 'boolean' },
  }),
  description:
    "Restores a removed guest from the trash, or else from its newest backup. 'qmrestore' and 'pct restore' take any backup, and can replace a guest.",
  paramHelp: {
    guest: { description: 'Name or VMID that the guest had.' },
    storage: { description: 'Storage for all disks.', default: 'the original storages' },
    node: { description: 'Node for the guest.', default: 'one with its storages and bridges' },
    pool: { description: 'Pool to add the guest to.' },
    start: { description: 'Start the guest afterwards.' },
  },
  async run(session, parsed) {
    const typed = singleParam(parsed, 'guest') ?? '';
    const guests = await listGuests(session);
    const backup = await findBackup(session, typed);
    assertRemoved(guests, backup);
    const { volid, nodes } = backup;
    const { node: _node, ...options } = apiParams(parsed);
    const node =
      singleParam(parsed, 'node') ?? (await chooseNode(session, backup, singleParam(parsed, 'storage')));
    if (!nodes.includes(node))
      throw new ApiError(
        400,
        `'${printable(node)}' cannot read the newest backup. Choose ${nodes.join(' or ')}`,
      );
    const type = typeOf(backup.format);
    const isTaken = guests.some(({ vmid }) => vmid === backup.vmid);
    const vmid = String(isTaken ? (await session.api.call('GET', '/cluster/nextid', {})).data : backup.vmid);
    note(
      session,
      `Restoring ${describe({ ...backup, node })}${isTaken ? `, with the new VMID ${vmid}` : ''}`,
    );
    const code = await runTask(session, 'POST', `/nodes/${node}/${type}`, {
      ...options,
      ...(type === 'lxc' ? { ostemplate: volid, restore: '1' } : { archive: volid }),
      vmid,
    });
    if (code === exitCode.ok)
      note(
        session,
        `A backup does not include the guest's permissions or HA. Check them for ${guestLabel({ type, vmid: Number(vmid), name: backup.name ?? '' })}.`,
      );
    if (code === exitCode.ok && singleParam(parsed, 'start') !== '1')
      note(session, `To start it: ryokan start ${vmid}`);
    return code;
  },
};

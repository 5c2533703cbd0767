/** Reads pxar, the file archive format of Proxmox Backup Server. A record is a type, a length and its content. */
import type { Contents } from '../model.ts';
import { hashOf } from './tools.ts';
import { contentsByMount, type TreeEntry, treeContent, treeName } from './tree-content.ts';

const types = {
  entry: 0xd5956474e588acefn,
  filename: 0x16701121063917b3n,
  xattr: 0x0dab0229b57dcd03n,
  symlink: 0x27f971e7dbf5dc5fn,
  hardlink: 0x51269c8422bd7275n,
  device: 0x9fc9e906586d5ce9n,
  payload: 0x28147a1b0b7c1a25n,
  goodbye: 0x2fec4fa642d5731dn,
} as const;

const withoutNul = (bytes: Buffer): string => bytes.toString('latin1', 0, bytes.length - 1);

export function readPxar(archive: Buffer): Contents {
  const entries = new Map<string, TreeEntry>();
  /** A hard link refers to the position of its target's name record. */
  const byPosition = new Map<number, TreeEntry>();
  const directories: string[] = [];
  let [path, namePosition] = ['', 0];
  for (let position = 0; position < archive.length;) {
    const type = archive.readBigUInt64LE(position);
    const end = position + Number(archive.readBigUInt64LE(position + 8));
    if (end < position + 16 || end > archive.length) throw new Error(`invalid record at byte ${position}`);
    const body = archive.subarray(position + 16, end);
    const current = entries.get(path) as TreeEntry;
    if (type === types.filename) {
      [path, namePosition] = [`${directories.at(-1)}/${withoutNul(body)}`, position];
      if (entries.has(path)) throw new Error(`${JSON.stringify(path)} occurs twice`);
    } else if (type === types.entry) {
      const entry = parseEntry(body);
      entries.set(path, entry);
      byPosition.set(namePosition, entry);
      if ((entry.mode & 0o170000) === 0o040000) directories.push(path);
    } else if (type === types.hardlink) {
      const target = byPosition.get(namePosition - Number(body.readBigUInt64LE(0)));
      if (!target) throw new Error(`the hard link ${JSON.stringify(path)} has no target`);
      entries.set(path, target);
    } else if (type === types.xattr) {
      const nul = body.indexOf(0);
      current.attributes.push(`${body.toString('latin1', 0, nul)}=${body.toString('hex', nul + 1)}`);
    } else if (type === types.payload) current.payload = hashOf(body);
    else if (type === types.symlink) current.payload = withoutNul(body);
    else if (type === types.device) current.payload = `${body.readBigUInt64LE(0)}:${body.readBigUInt64LE(8)}`;
    else if (type === types.goodbye) directories.pop();
    position = end;
  }
  if (directories.length > 0) throw new Error('the archive is truncated');
  return contentsByMount((mountPath) => treeContent(entries, `${mountPath}/${treeName}`));
}

const parseEntry = (body: Buffer): TreeEntry => ({
  mode: body.readUInt32LE(0),
  uid: body.readUInt32LE(16),
  gid: body.readUInt32LE(20),
  mtimeSeconds: Number(body.readBigInt64LE(24)),
  payload: '',
  attributes: [],
});

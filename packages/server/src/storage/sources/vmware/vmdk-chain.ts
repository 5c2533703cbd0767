/**
 * Resolves a VMDK descriptor to the layers of its snapshot chain. Layers are identified by path, because a snapshot
 * has the content ID of its parent until it is first written. See Virtual Disk Format 5.0 (VMware).
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { maxDictionaryBytes, parseDictionary } from './dictionary.ts';
import { readRange, resolveReference, type VmFile, type VmFiles } from './files.ts';

export const sectorBytes = 512;
const maxDiskBytes = 64 * 1024 ** 4;
/** VMware supports 32 snapshots, but failed backups can leave chains of up to 255. */
const maxLayers = 256;
const maxExtents = 16_384;

export interface VmdkExtent {
  readonly kind: 'flat' | 'sparse' | 'zero';
  readonly path: string;
  /** Size in bytes, as the guest sees it. */
  readonly size: number;
  /** Position of a flat extent within its file, in bytes. */
  readonly offset: number;
}

export interface VmdkLayer {
  readonly path: string;
  /** VMware changes the content ID with the first write after it has opened the disk. */
  readonly contentId: number;
  readonly extents: readonly VmdkExtent[];
}

export interface VmdkChain {
  readonly size: number;
  /** The current state comes first, and the base disk last. */
  readonly layers: readonly VmdkLayer[];
}

const unusable = (text: Text) => new RyokanError('unsupported', text);

export const invalidDisk = (path: string): RyokanError =>
  unusable(
    msg`[vmware.invalidDisk] '${path}' is damaged, or is a kind of VMDK file that is not supported. Clone the VM in VMware, or export it as an OVA`,
  );

/** Reads only the descriptors, which ESXi does not lock while the VM runs. */
export async function resolveChain(files: VmFiles, top: string): Promise<VmdkChain> {
  const layers: VmdkLayer[] = [];
  let expectedId: number | undefined;
  let extentCount = 0;
  for (let path = top; ;) {
    if (layers.length >= maxLayers || layers.some((layer) => layer.path === path)) throw invalidDisk(top);
    const { parent, parentId, ...layer } = await readLayer(files, path);
    if (expectedId !== undefined && layer.contentId !== expectedId)
      throw unusable(
        msg`[vmware.parentChanged] '${path}' was changed after its snapshot was taken (parentCID does not match), so '${top}' would contain corrupt data. Repair the snapshot chain in VMware`,
      );
    extentCount += layer.extents.length;
    if (extentCount > maxExtents) throw invalidDisk(top);
    layers.push(layer);
    if (!parent) break;
    path = resolveReference(files, path, parent);
    expectedId = parentId;
  }
  const size = layers[0]?.extents.reduce((sum, extent) => sum + extent.size, 0) ?? 0;
  if (size === 0 || size > maxDiskBytes) throw invalidDisk(top);
  return { size, layers };
}

const noParent = 0xffffffff;

async function readLayer(files: VmFiles, path: string) {
  const { bytes, isEmbedded } = await readDescriptor(await files.open(path));
  const { entries, otherLines } = parseDictionary(bytes);
  if (
    [...entries.keys()].some((key) => key.startsWith('encryption')) ||
    /crypt/i.test(entries.get('ddb.iofilters') ?? '')
  )
    throw unusable(msg`[vmware.encrypted] '${path}' is encrypted. Decrypt the VM in VMware first`);
  if (/raw|rdm|device/i.test(entries.get('createtype') ?? ''))
    throw unusable(
      msg`[vmware.rawMapping] '${path}' maps a physical disk (RDM). Convert it to a virtual disk, or remove it from the VM and attach its LUN after the import`,
    );
  if (otherLines.some((line) => /"(?:vsan|vvol):\/\//i.test(line)))
    throw unusable(
      msg`[vmware.objectStore] '${path}' is stored on vSAN or vVols. Move it to a VMFS or NFS datastore first`,
    );
  const idOf = (text = '') => {
    if (!/^[0-9a-f]{1,8}$/i.test(text)) throw invalidDisk(path);
    return Number.parseInt(text, 16);
  };
  const parent = entries.get('parentfilenamehint');
  const parentId = idOf(entries.get('parentcid'));
  // An embedded descriptor keeps the old name when its file is renamed.
  const locate = (name: string) => (isEmbedded ? path : resolveReference(files, path, name));
  const extents = otherLines.map((line) => parseExtent(line, path, locate));
  if (extents.length === 0 || (isEmbedded && extents.length > 1) || (!parent && parentId !== noParent))
    throw invalidDisk(path);
  return { path, contentId: idOf(entries.get('cid')), extents, parent, parentId };
}

const extentKinds = new Map<string, VmdkExtent['kind']>([
  ['FLAT', 'flat'],
  ['VMFS', 'flat'],
  ['SPARSE', 'sparse'],
  ['VMFSSPARSE', 'sparse'],
  ['SESPARSE', 'sparse'],
  ['ZERO', 'zero'],
]);

/** Skipping a line that is not understood would shift all following extents. */
function parseExtent(line: string, descriptor: string, locate: (name: string) => string): VmdkExtent {
  const [, sectors, type = '', name = '', offset = 0] =
    /^(?:RW|RDONLY)\s+(\d{1,12})\s+(\w+)(?:\s+"([^"]+)"(?:\s+(\d{1,12}))?)?$/i.exec(line) ?? [];
  const kind = extentKinds.get(type.toUpperCase());
  if (kind === undefined || (kind !== 'zero' && name === '')) throw invalidDisk(descriptor);
  return {
    kind,
    path: name && locate(name),
    size: Number(sectors) * sectorBytes,
    offset: Number(offset) * sectorBytes,
  };
}

async function readDescriptor(file: VmFile): Promise<{ bytes: Buffer; isEmbedded: boolean }> {
  // A guest controls the content of its flat file, and could make it look like a descriptor of other VMs' disks.
  // The size only tells it apart from the descriptor of a VM whose own name ends in "-flat".
  if (/-(?:flat|f\d{3})\.vmdk$/i.test(file.path) && file.size >= 64 * 1024)
    throw unusable(
      msg`[vmware.flatFile] '${file.path}' is only a part of a disk. Specify the VMDK file that the VM uses`,
    );
  const head = await readRange(file, 0, Math.min(file.size, 4096));
  const isEmbedded = head.length >= sectorBytes && head.toString('latin1', 0, 4) === 'KDMV';
  if (!isEmbedded && head.length === file.size) return { bytes: head, isEmbedded };
  const offset = isEmbedded ? Number(head.readBigUInt64LE(28)) * sectorBytes : 0;
  const length = isEmbedded ? Number(head.readBigUInt64LE(36)) * sectorBytes : file.size;
  if (length > maxDictionaryBytes) throw invalidDisk(file.path);
  const bytes = await readRange(file, offset, length);
  return { bytes: bytes.includes(0) ? bytes.subarray(0, bytes.indexOf(0)) : bytes, isEmbedded };
}

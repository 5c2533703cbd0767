/** Writes boot entries into a new EFI disk. See the UEFI specification, sections 3.1.3 and 10.3.5. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { withImage } from '../../../storage/images/image-server.ts';
import type { ChangeContext, GuestServices } from '../../core/guest-services.ts';
import { findVariable, parseVariableStore, setVariables, storeEnd } from './variable-store.ts';

export interface EfiPartition {
  readonly number: number;
  /** Position and length in sectors. */
  readonly start: bigint;
  readonly sectors: bigint;
  /** The partition's GUID (16 bytes) on a GPT disk, or the signature of an MBR disk (4 bytes). */
  readonly signature: Buffer;
}

export interface BootEntry {
  readonly label: string;
  /** Such as `\EFI\debian\shimx64.efi`. */
  readonly path: string;
  /** Without it, the firmware searches all partitions. */
  readonly partition: EfiPartition | undefined;
}

const globalVendor = '8be4df61-93ca-11d2-aa0d-00e098032b8c';
const utf16 = (text: string): Buffer => Buffer.from(`${text}\0`, 'utf16le');

function pathNode(type: number, subtype: number, data: Buffer): Buffer {
  const node = Buffer.concat([Buffer.of(type, subtype, 0, 0), data]);
  node.writeUInt16LE(node.length, 2);
  return node;
}

function partitionNode({ number, start, sectors, signature }: EfiPartition): Buffer {
  const data = Buffer.alloc(38);
  data.writeUInt32LE(number);
  data.writeBigUInt64LE(start, 4);
  data.writeBigUInt64LE(sectors, 12);
  signature.copy(data, 20);
  // The types of the partition table and of the signature.
  data.fill(signature.length === 16 ? 2 : 1, 36);
  return pathNode(4, 1, data);
}

/** Encodes an active EFI_LOAD_OPTION. Its path names no controller, so it stays valid if the disk moves. */
function loadOption({ label, path, partition }: BootEntry): Buffer {
  const devicePath = Buffer.concat([
    ...(partition ? [partitionNode(partition)] : []),
    pathNode(4, 4, utf16(path)),
    pathNode(0x7f, 0xff, Buffer.alloc(0)),
  ]);
  const header = Buffer.of(1, 0, 0, 0, 0, 0);
  header.writeUInt16LE(devicePath.length, 4);
  return Buffer.concat([header, utf16(label), devicePath]);
}

/** Returns the writes that put the entries first in the boot order, or undefined if the store is damaged or full. */
export function planBootEntries(image: Buffer, entries: readonly BootEntry[]) {
  const store = parseVariableStore(image);
  if (!store) return undefined;
  const variables = new Map<string, Buffer>();
  const order: number[] = [];
  // The template with Secure Boot keys already has some entries.
  for (let number = 0; order.length < entries.length; number++) {
    const name = `Boot${number.toString(16).toUpperCase().padStart(4, '0')}`;
    const entry = entries[order.length];
    if (!entry || findVariable(store, globalVendor, name)) continue;
    variables.set(name, loadOption(entry));
    order.push(number);
  }
  const before = findVariable(store, globalVendor, 'BootOrder')?.data ?? Buffer.alloc(0);
  variables.set('BootOrder', Buffer.concat([Buffer.from(Uint16Array.from(order).buffer), before]));
  return setVariables(store, globalVendor, variables);
}

/** The volume must be new, because an interrupted write can damage it. */
export async function addBootEntries(
  { storage, paths }: GuestServices,
  volid: string,
  entries: readonly BootEntry[],
  context: ChangeContext,
): Promise<void> {
  const options = { name: volid, run: paths.run, signal: context.signal, undo: context.undo.bind(context) };
  await withImage(await storage.imageSource(volid), { ...options, writable: true }, async (disk) => {
    const image = Buffer.alloc(Math.min(disk.size, storeEnd['4m']));
    await disk.read(0, image);
    const writes = planBootEntries(image, entries);
    if (!writes)
      throw new RyokanError(
        'state',
        msg`[inspect.noEntrySpace] the EFI disk '${volid}' cannot hold a boot entry. Create it again`,
      );
    for (const { offset, bytes } of writes) await disk.write(offset, bytes);
  });
}

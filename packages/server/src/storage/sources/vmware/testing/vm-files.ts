/** Writes the files of a VM as ESXi stores them. QEMU can read ESXi's snapshot formats, but cannot create them. */
import { mkdir, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../../../host/process/exec.ts';

export const blockBytes = 4096;

export interface TestSnapshot {
  readonly format: 'VMFSSPARSE' | 'SESPARSE';
  /** The blocks that were written after the snapshot, by block number. */
  readonly blocks: ReadonlyMap<number, Buffer>;
}

export interface TestVm {
  readonly name: string;
  /** Paths of raw images. */
  readonly disks: readonly string[];
  /** Snapshots of the first disk, oldest first. */
  readonly snapshots?: readonly TestSnapshot[];
  /** Additional or replaced entries of the VMX file. */
  readonly vmx?: Readonly<Record<string, string>>;
}

export const vmxText = (entries: Readonly<Record<string, string>>): string =>
  Object.entries(entries)
    .map(([key, value]) => `${key} = "${value}"\n`)
    .join('');

const createTypes = { VMFS: 'vmfs', VMFSSPARSE: 'vmfsSparse', SESPARSE: 'seSparse' };

/** All layers get the same content ID, which also happens on ESXi. */
export const descriptorText = (
  type: keyof typeof createTypes,
  size: number,
  file: string,
  parent?: string,
): string =>
  `# Disk DescriptorFile
version=1
encoding="UTF-8"
CID=0badcafe
parentCID=${parent ? '0badcafe' : 'ffffffff'}
createType="${createTypes[type]}"
${parent ? `parentFileNameHint="${parent}"` : ''}
# Extent description
RW ${size / 512} ${type} "${file}"

ddb.adapterType = "lsilogic"
`;

/** Creates the directory of the VM in `datastore`, and returns its path. */
export async function writeVm(
  datastore: string,
  { name, disks, snapshots = [], vmx }: TestVm,
): Promise<string> {
  const folder = join(datastore, name);
  await mkdir(folder, { recursive: true });
  const id = Buffer.from(name)
    .reduce((sum, byte) => (sum * 31 + byte) % 251, 0)
    .toString(16)
    .padStart(2, '0');
  const entries: Record<string, string> = {
    '.encoding': 'UTF-8',
    'config.version': '8',
    'virtualHW.version': '19',
    displayName: name,
    guestOS: 'debian12-64',
    memSize: '256',
    'uuid.bios': `56 4d 01 02 03 04 05 06-07 08 09 0a 0b 0c 0d ${id}`,
    'scsi0.present': 'TRUE',
    'scsi0.virtualDev': 'pvscsi',
    'serial0.present': 'TRUE',
    'ethernet0.present': 'TRUE',
    'ethernet0.virtualDev': 'vmxnet3',
    'ethernet0.networkName': 'VM Network',
    'ethernet0.generatedAddress': `00:0c:29:0c:0d:${id}`,
  };
  for (const [index, image] of disks.entries()) {
    const { size } = await stat(image);
    let top = index === 0 ? name : `${name}_${index}`;
    await run('cp', ['--sparse=always', image, join(folder, `${top}-flat.vmdk`)]);
    await writeFile(join(folder, `${top}.vmdk`), descriptorText('VMFS', size, `${top}-flat.vmdk`));
    for (const [depth, { format, blocks }] of (index === 0 ? snapshots : []).entries()) {
      const layer = `${name}-${String(depth + 1).padStart(6, '0')}`;
      const file = `${layer}-${format === 'SESPARSE' ? 'sesparse' : 'delta'}.vmdk`;
      await writeFile(join(folder, file), (format === 'SESPARSE' ? seSparse : vmfsSparse)(size, blocks));
      await writeFile(join(folder, `${layer}.vmdk`), descriptorText(format, size, file, `${top}.vmdk`));
      top = layer;
    }
    // Unit 7 is the controller.
    const device = `scsi0:${index < 7 ? index : index + 1}`;
    entries[`${device}.present`] = 'TRUE';
    entries[`${device}.fileName`] = `${top}.vmdk`;
  }
  await writeFile(join(folder, `${name}.vmx`), vmxText({ ...entries, ...vmx }));
  return folder;
}

export function vmfsSparse(size: number, blocks: TestSnapshot['blocks']): Buffer {
  const tableCount = Math.ceil(size / 512 / 4096);
  const tables = 4 + Math.ceil(tableCount / 128);
  let next = tables + tableCount * 32;
  const head = Buffer.alloc(next * 512);
  for (const block of blocks.keys()) {
    const table = Math.floor(block / 512);
    head.writeUInt32LE(tables + table * 32, 2048 + table * 4);
    for (let sector = block * 8; sector < block * 8 + 8; sector++)
      head.writeUInt32LE(next++, tables * 512 + sector * 4);
  }
  head.write('COWD');
  for (const [index, value] of [1, 3, size / 512, 1, 4, tableCount, next].entries())
    head.writeUInt32LE(value, 4 + index * 4);
  return Buffer.concat([head, ...blocks.values()]);
}

export function seSparse(size: number, blocks: TestSnapshot['blocks']): Buffer {
  const tableCount = Math.ceil(size / blockBytes / 4096);
  const tables = 2 + Math.ceil(tableCount / 64);
  const grains = tables + tableCount * 64;
  const head = Buffer.alloc(grains * 512);
  const fields = {
    0: 0xcafebabe,
    8: 0x2_0000_0001,
    16: size / 512,
    24: 8,
    32: 64,
    80: 1,
    128: 2,
    136: tables - 2,
    144: tables,
    192: grains,
    512: 0xcafecafe,
  };
  for (const [at, value] of Object.entries(fields)) head.writeBigUInt64LE(BigInt(value), Number(at));
  let index = 0n;
  for (const [block, data] of blocks) {
    const table = Math.floor(block / 4096);
    head.writeBigUInt64LE((1n << 60n) | BigInt(table), 1024 + table * 8);
    const allocated = (3n << 60n) | ((index & 0xfffn) << 48n) | (index >> 12n);
    const unmappedOrZero = (1n + (index % 2n)) << 60n;
    head.writeBigUInt64LE(data.some(Boolean) ? allocated : unmappedOrZero, tables * 512 + block * 8);
    index++;
  }
  return Buffer.concat([head, ...blocks.values()]);
}

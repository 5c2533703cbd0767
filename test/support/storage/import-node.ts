/** The node, disk images and OVAs that the tests of VM imports share. */
import { createHash } from 'node:crypto';
import { copyFile, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import type { ApiSession, TaskEnd } from '../node/api-session.ts';
import { jsonOf } from '../node/http-client.ts';
import { startNode, type TestNode } from '../node/node.ts';

export let node: TestNode;
export let admin: ApiSession;
let work: string;

/** Registers hooks that start one node for the calling file and create the small test disk. */
export function useImportNode(): void {
  beforeAll(async () => {
    node = await startNode({ withoutTrash: true });
    admin = await node.admin();
    work = await mkdtemp(join(tmpdir(), 'ryokan-import-'));
    await run('qemu-img', ['create', '-q', '-f', 'raw', workPath('small.raw'), '8M']);
    await run('qemu-io', [
      '-f',
      'raw',
      '-c',
      'write -q -P 7 1M 64k',
      '-c',
      'write -q -P 8 7M 512k',
      workPath('small.raw'),
    ]);
  });
  afterAll(async () => {
    await node?.stop();
    await rm(work, { recursive: true, force: true });
  });
}

interface Metadata {
  readonly 'create-args': Record<string, string | number>;
  readonly disks: Record<string, { volid?: string; size?: number }>;
  readonly net: Record<string, { model: string; macaddr?: string }>;
  readonly source: string;
  readonly warnings: { type: string; key?: string; value?: string }[];
}

export const local = () => `${node.path}/storage/local`;
export const metadata = (volume: string) => admin.get<Metadata>(`${local()}/import-metadata`, { volume });
export const workPath = (name: string) => join(work, name);
export const spool = () => readdir(join(node.dataDir, 'spool'));
export const imports = async () => (await readdir(join(node.dataDir, 'storage/import'))).sort();

/** Uploads a file with the content type `import` and returns the result of the task. */
export async function upload(file: string, name?: string): Promise<TaskEnd> {
  const answer = await admin.uploadFile(`${local()}/upload`, file, { content: 'import' }, name);
  expect(answer.status, answer.reason).toBe(200);
  return admin.waitForTask(jsonOf<string>(answer).data);
}

/** Runs a VM creation that is expected to fail, and returns the error of its task. */
export async function creationError(
  vmid: number,
  parameters: Record<string, string | number>,
): Promise<string> {
  const upid = await admin.call<string>('POST', `${node.path}/qemu`, { vmid, ...parameters });
  return (await admin.waitForTask(upid)).exitstatus;
}

export const descriptor = (name: string, disk: string) => `<?xml version="1.0" encoding="UTF-8"?>
<Envelope xmlns="http://schemas.dmtf.org/ovf/envelope/1" xmlns:ovf="http://schemas.dmtf.org/ovf/envelope/1"
  xmlns:rasd="http://schemas.dmtf.org/wbem/wscim/1/cim-schema/2/CIM_ResourceAllocationSettingData"
  xmlns:vmw="http://www.vmware.com/schema/ovf">
  <References>${disk === '' ? '' : `<File ovf:href="${disk}" ovf:id="file1"/>`}</References>
  <DiskSection><Disk ovf:capacity="64" ovf:capacityAllocationUnits="byte * 2^20" ovf:diskId="vmdisk1" ovf:fileRef="file1"/></DiskSection>
  <VirtualSystem ovf:id="${name}">
    <OperatingSystemSection ovf:id="96" vmw:osType="debian12_64Guest"><Info/></OperatingSystemSection>
    <VirtualHardwareSection>
      <Item><rasd:InstanceID>1</rasd:InstanceID><rasd:ResourceType>3</rasd:ResourceType><rasd:VirtualQuantity>1</rasd:VirtualQuantity></Item>
      <Item><rasd:AllocationUnits>byte * 2^20</rasd:AllocationUnits><rasd:InstanceID>2</rasd:InstanceID><rasd:ResourceType>4</rasd:ResourceType><rasd:VirtualQuantity>256</rasd:VirtualQuantity></Item>
      <Item><rasd:Address>0</rasd:Address><rasd:InstanceID>3</rasd:InstanceID><rasd:ResourceSubType>virtio-scsi</rasd:ResourceSubType><rasd:ResourceType>6</rasd:ResourceType></Item>
      ${disk === '' ? '' : '<Item><rasd:AddressOnParent>0</rasd:AddressOnParent><rasd:ElementName>Hard Disk 1</rasd:ElementName><rasd:HostResource>ovf:/disk/vmdisk1</rasd:HostResource><rasd:InstanceID>4</rasd:InstanceID><rasd:Parent>3</rasd:Parent><rasd:ResourceType>17</rasd:ResourceType></Item>'}
      <Item><rasd:Address>00:50:56:8A:00:01</rasd:Address><rasd:Connection>VM Network</rasd:Connection><rasd:InstanceID>5</rasd:InstanceID><rasd:ResourceSubType>VmxNet3</rasd:ResourceSubType><rasd:ResourceType>10</rasd:ResourceType></Item>
      <Item><rasd:ElementName>Serial port 1</rasd:ElementName><rasd:InstanceID>6</rasd:InstanceID><rasd:ResourceType>21</rasd:ResourceType></Item>
    </VirtualHardwareSection>
  </VirtualSystem>
</Envelope>
`;

/**
 * Converts a raw disk, by default the small test disk, to the given format. Returns the path of the new
 * image.
 */
export async function convert(
  format: string,
  target: string,
  source = workPath('small.raw'),
): Promise<string> {
  const options = format === 'vmdk' ? ['-o', 'subformat=streamOptimized'] : [];
  await run('qemu-img', ['convert', '-f', 'raw', '-O', format, ...options, source, workPath(target)]);
  return workPath(target);
}

/** Asserts that a guest disk has the same content as the source, by default the small test disk. */
export async function expectSameContent(
  volume: string,
  format: string,
  source = workPath('small.raw'),
): Promise<void> {
  const path = join(node.dataDir, 'storage/images', volume);
  await run('qemu-img', ['compare', '-f', 'raw', '-F', format, source, path]);
}

interface OvaParts {
  readonly disk?: string;
  /** Wrong digest to write into the manifest for the disk. */
  readonly digest?: string;
  readonly manifest?: boolean;
}

/**
 * Creates an OVA with the descriptor, the manifest and the disk, in the order that the specification
 * requires.
 */
export async function createOva(
  name: string,
  { disk = 'disk1.vmdk', digest, manifest = true }: OvaParts = {},
): Promise<string> {
  const folder = workPath(`${name}.d`);
  await mkdir(folder, { recursive: true });
  await writeFile(join(folder, `${name}.ovf`), descriptor(name, disk));
  const files = [`${name}.ovf`];
  const digests: string[] = [];
  for (const file of [`${name}.ovf`, ...(disk === '' ? [] : [disk])]) {
    if (file === disk) await copyFile(workPath(disk), join(folder, disk));
    const actualDigest = createHash('sha256')
      .update(await readFile(join(folder, file)))
      .digest('hex');
    digests.push(`SHA256(${file})= ${file === disk ? (digest ?? actualDigest) : actualDigest}\n`);
  }
  if (manifest) {
    await writeFile(join(folder, `${name}.mf`), digests.join(''));
    files.push(`${name}.mf`);
  }
  if (disk !== '') files.push(disk);
  await run('tar', ['--format=ustar', '-cf', workPath(`${name}.ova`), '-C', folder, ...files]);
  return workPath(`${name}.ova`);
}

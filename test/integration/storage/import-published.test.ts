/** Tests importing disk images that are named and packed the way their publishers ship them. */
import {
  appendFile,
  copyFile,
  readdir,
  readFile,
  stat,
  symlink,
  truncate,
  writeFile,
} from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterEach, expect, onTestFinished, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { sevenZip } from '../../../packages/server/src/storage/sources/uploads/seven-zip.ts';
import {
  admin,
  convert,
  createOva,
  expectSameContent,
  imports,
  local,
  metadata,
  node,
  upload,
  useImportNode,
  workPath,
} from '../../support/storage/import-node.ts';

useImportNode();

afterEach(async () => {
  const files = [...(await imports()), ...(await readdir(join(node.dataDir, 'run')))];
  expect(files.filter((name) => name.startsWith('.staging-'))).toEqual([]);
});

const MiB = 1024 ** 2;
let vmid = 400;
const tool = (program: string, ...args: string[]) => run(program, args, { cwd: workPath('') });

/** Creates a VM from `source` as root, and returns the output. */
async function create(source: string, exitCode = 0): Promise<string> {
  const args = ['create', String(++vmid), '--scsi0', `local:0,format=raw,import-from=${source}`];
  const { stdout, stderr } = await node.cliWith({ okCodes: [exitCode] }, 'qm', ...args);
  return stdout + stderr;
}

async function expectImport(source: string, content?: string): Promise<string> {
  const output = await create(source);
  await expectSameContent(`${vmid}/vm-${vmid}-disk-0.raw`, 'raw', content);
  return output;
}

test.each([
  ['raw', 'OPNsense-nano.img', 'bzip2', 'bz2'],
  ['raw', 'nocloud-amd64.raw', 'zstd', 'zst'],
  ['vpc', 'FreeBSD-14.3.vhd', 'xz', 'xz'],
])('imports the %s image %s that is compressed with %s', async (format, name, program, extension) => {
  await tool(program, await convert(format, name));
  await expectImport(workPath(`${name}.${extension}`));
});

test('imports an unpadded gzip image with a signature appended, as OpenWrt builds it', async () => {
  const disk = await readFile(workPath('small.raw'));
  disk[450] = 0x83;
  disk.writeUInt32LE(2048, 454);
  disk.writeUInt32LE(9 * 2048, 458);
  disk.writeUInt16LE(0xaa55, 510);
  await writeFile(workPath('openwrt.img'), disk);
  await tool('gzip', '-k', 'openwrt.img');
  await appendFile(workPath('openwrt.img.gz'), '{"metadata_version": "1.1"}FWx0');
  expect(await expectImport(workPath('openwrt.img.gz'), workPath('openwrt.img'))).toContain('extended');
  expect((await stat(join(node.dataDir, `storage/images/${vmid}/vm-${vmid}-disk-0.raw`))).size).toBe(
    10 * MiB,
  );
});

test('imports the only image in a zip archive, and rejects an archive with two', async () => {
  await writeFile(workPath('README.txt'), 'hello');
  await tool(sevenZip(), 'a', 'chr-7.16.zip', 'README.txt', await convert('raw', 'chr 7.16.img'));
  await expectImport(workPath('chr-7.16.zip'));
  await tool(sevenZip(), 'a', 'chr-7.16.zip', 'small.raw');
  expect(await create(workPath('chr-7.16.zip'), 255)).toContain('(chr 7.16.img, small.raw)');
});

test('downloads a sparse tar.xz archive, either unchanged or unpacked, and imports its disk', async () => {
  await tool('tar', '--sparse', '--format=pax', '-cJf', 'debian.tar.xz', 'small.raw');
  const content = await readFile(workPath('debian.tar.xz'));
  const server = createServer((_request, response) => response.end(content));
  onTestFinished(() => void server.close());
  await new Promise<void>((done) => server.listen(0, '127.0.0.1', done));
  const request = {
    content: 'import',
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/debian.tar.xz`,
  };
  await admin.run('POST', `${local()}/download-url`, { ...request, filename: 'debian.tar.xz' });
  await expectImport('local:import/debian.tar.xz');
  await admin.run('POST', `${local()}/download-url`, {
    ...request,
    filename: 'debian.raw',
    compression: 'xz',
  });
  await expectSameContent('../import/debian.raw', 'raw');
});

test('proposes UEFI and a network device from the beginning of a large compressed image', async () => {
  const disk = Buffer.alloc(48 * MiB, 1).fill(0, 0, MiB);
  disk.write('\x55\xaaEFI PART', 510, 'latin1');
  disk.writeUInt32LE(disk.length / 512 - 1, 544);
  disk.write('28732ac11ff8d211ba4b00a0c93ec93b', 1024, 'hex');
  await writeFile(workPath('disk.raw'), disk);
  await tool('zstd', await convert('qcow2', 'haos.qcow2', workPath('disk.raw')));
  await tool('tar', '--zstd', '-cf', 'haos.tar.zst', 'disk.raw');
  for (const name of ['haos.qcow2.zst', 'haos.tar.zst']) {
    await copyFile(workPath(name), join(node.dataDir, 'storage/import', name));
    expect(await metadata(`import/${name}`), name).toMatchObject({
      'create-args': { bios: 'ovmf' },
      disks: { scsi0: { size: disk.length }, efidisk0: 1 },
    });
  }
  await node.cli('qm', 'import', '390', 'local:import/haos.qcow2.zst', '--storage', 'local');
  expect(await admin.get(`${node.path}/qemu/390/config`)).toMatchObject({
    bios: 'ovmf',
    efidisk0: expect.stringContaining('efitype=4m'),
    net0: expect.stringMatching(/^virtio=/),
  });
});

test('imports a gzip-compressed disk inside an OVA', async () => {
  await tool('gzip', await convert('vmdk', 'disk1.vmdk'));
  await expectImport(`${await createOva('packed', { disk: 'disk1.vmdk.gz' })}/disk1.vmdk.gz`);
});

test('rejects a compressed upload that is truncated or refers to another file', async () => {
  await tool('gzip', await convert('raw', 'cut.img'));
  await truncate(workPath('cut.img.gz'), 4000);
  expect((await upload(workPath('cut.img.gz'))).exitstatus).toMatch(/cannot unpack.*unexpected end/);
  await tool('qemu-img', 'create', '-f', 'qcow2', '-b', workPath('small.raw'), '-F', 'raw', 'chain.img');
  await tool('xz', 'chain.img');
  expect((await upload(workPath('chain.img.xz'))).exitstatus).toMatch(/needs a backing file/);
});

test('does not probe a raw disk that is compressed, linked or stated to be raw', async () => {
  const disk = await convert('qcow2', 'guest.raw');
  await tool('gzip', '-k', disk);
  await expectImport(`${disk}.gz`, disk);
  await symlink(disk, workPath('link.img'));
  await expectImport(workPath('link.img'), disk);
  await copyFile(disk, workPath('guest.img'));
  await expectImport(`${workPath('guest.img')},import-format=raw`, disk);
  expect((await node.cli('qm', 'config', String(vmid))).stdout).not.toContain('import-format');
});

test('rejects a web page that was saved under the name of an image', async () => {
  await writeFile(workPath('missing.img'), '<!DOCTYPE html><title>404 Not Found</title>');
  expect(await create(workPath('missing.img'), 255)).toContain('is not a disk image');
});

test('copies a block device without probing it', async () => {
  const disk = await convert('qcow2', 'device');
  const device = (await run('losetup', ['--find', '--show', '--read-only', disk])).stdout.trim();
  await expectImport(device, disk).finally(() => run('losetup', ['--detach', device]));
});

test('warns that the flat file of an ESXi disk lacks the data of a snapshot', async () => {
  await writeFile(workPath('web-000001-sesparse.vmdk'), '');
  expect(await expectImport(await convert('raw', 'web-flat.vmdk'))).toContain('web-000001-sesparse.vmdk');
});

test('names the imported volume when a guide assumes another name', async () => {
  await admin.run('POST', `${node.path}/qemu`, { vmid: 9000 });
  await node.cli(
    'qm',
    'importdisk',
    '9000',
    await convert('qcow2', 'misnamed.raw'),
    'local',
    '--import-format',
    'qcow2',
  );
  await expectSameContent('9000/vm-9000-disk-0.qcow2', 'qcow2');
  for (const name of ['9000/vm-9000-disk-0.raw', 'vm-9000-disk-0']) {
    const { stdout, stderr } = await node.cliWith(
      { okCodes: [255] },
      'qm',
      'set',
      '9000',
      '--scsi0',
      `local:${name}`,
    );
    expect(stdout + stderr).toContain("'local:9000/vm-9000-disk-0.qcow2'");
  }
});

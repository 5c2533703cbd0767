/**
 * Tests importing VMs with the CLI and the Web UI, and that malicious files and stopped imports leave nothing
 * behind. The tests run in order, because later tests use the files that earlier tests create.
 */
import { createHash } from 'node:crypto';
import { copyFile, mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { markImportedConfig } from '../../../packages/server/src/guests/qemu/command-line/hardware-version.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { accessibilityFindings, openBrowser, openPage, screenshot } from '../../support/browser/browser.ts';
import { logInByForm, uploadInDialog } from '../../support/browser/web-ui.ts';
import { projectRoot } from '../../support/node/node.ts';
import { waitFor } from '../../support/node/wait.ts';
import {
  admin,
  convert,
  createOva,
  creationError,
  descriptor,
  expectSameContent,
  imports,
  local,
  metadata,
  node,
  spool,
  upload,
  useImportNode,
  workPath,
} from '../../support/storage/import-node.ts';

useImportNode();

describe('import with the CLI', () => {
  const qm = (...args: string[]) => node.cli('qm', ...args);

  test('previews a local OVA with --dryrun and then imports it', async () => {
    await convert('vmdk', 'disk1.vmdk');
    const ova = await createOva('cli');
    const preview = await qm('importovf', '340', ova, 'local', '--dryrun', '--format', 'qcow2');
    expect(JSON.parse(preview.stdout)).toMatchObject({
      name: 'cli',
      scsi0: `local:0,import-from=${ova}/disk1.vmdk,format=qcow2`,
    });
    expect(preview.stderr).toContain('not kept: serial-port-socket-only serial0');
    await qm('importovf', '340', ova, 'local', '--format', 'qcow2', '--name', 'renamed');
    const config = await admin.get<Record<string, string>>(`${node.path}/qemu/340/config`);
    expect(config).toMatchObject({ name: 'renamed', memory: '256', boot: 'order=scsi0' });
  });

  test('imports a local disk image as an unused disk or into a given slot', async () => {
    const vdi = await convert('vdi', 'cli.vdi');
    const { stdout } = await qm('importdisk', '340', vdi, 'local');
    expect(stdout.match(/unused0/g)).toHaveLength(1);
    expect(stdout).toMatch(/^unused0: successfully imported disk 'local:340\/vm-340-disk-\d\.qcow2'$/m);
    await qm('disk', 'import', '340', vdi, 'local', '--target-disk', 'sata3', '--format', 'raw');
    const config = await admin.get<Record<string, string>>(`${node.path}/qemu/340/config`);
    expect(config.unused0).toMatch(/^local:340\/vm-340-disk-\d\.qcow2$/);
    expect(config.sata3).toMatch(/^local:340\/vm-340-disk-\d\.raw,size=/);
    await expectSameContent(config.unused0?.replace(/^local:/, '') ?? '', 'qcow2');
  });

  test('imports a storage volume as a new VM', async () => {
    await node.cli('pvesm', 'upload', 'local', await convert('vhdx', 'cli.vhdx'));
    await qm('import', '341', 'local:import/cli.vhdx', '--storage', 'local', '--name', 'from-vhdx');
    const config = await admin.get<Record<string, string>>(`${node.path}/qemu/341/config`);
    expect(config).toMatchObject({ name: 'from-vhdx', scsihw: 'virtio-scsi-single' });
    expect(config.scsi0).toMatch(/^local:341\/vm-341-disk-0\.qcow2,size=/);
    await admin.run('DELETE', `${local()}/content/import/cli.vhdx`);
  });
});

test('imports a Proxmox VE config file unchanged and lists the disks that still have to be copied', async () => {
  const text = await readFile(join(projectRoot, 'test/fixtures/pve-config/linux-8.conf'), 'utf8');
  const file = workPath('360.conf');
  const own = text
    .replace(/^scsi0: .*$/gm, 'scsi0: local:360/vm-360-disk-0.raw,size=8M')
    .replace(/^scsi1: .*\n/gm, '')
    .replace(/^cores: 4$/m, 'cores: 1')
    .replace(/^memory: 8192$/m, 'memory: 128')
    .replace(/^balloon: .*\n/m, '')
    .replace(/^(?:unused0|delete|vmstate|running\w+|net0): .*\n/gm, '');
  await writeFile(file, own);
  const { stderr } = await node.cli('qm', 'import-config', '360', file);
  expect(stderr).toBe('still to be brought over: scsi0 local:360/vm-360-disk-0.raw\n');
  const config = await admin.get<Record<string, string>>(`${node.path}/qemu/360/config`, { current: 1 });
  // The only change is the marker that preserves the VM's hardware version.
  expect(config.digest).toBe(createHash('sha1').update(markImportedConfig(own)).digest('hex'));
  expect(config).toMatchObject({ name: 'shop', description: 'Shop front\n社内向け: 100%' });
  const snapshots = await admin.get<{ name: string }[]>(`${node.path}/qemu/360/snapshot`);
  expect(snapshots.map((snapshot) => snapshot.name).sort()).toEqual(['before_upgrade', 'current', 'fresh']);
  await mkdir(join(node.dataDir, 'storage/images/360'), { recursive: true });
  await copyFile(workPath('small.raw'), join(node.dataDir, 'storage/images/360/vm-360-disk-0.raw'));
  await admin.run('POST', `${node.path}/qemu/360/status/start`);
  await admin.run('POST', `${node.path}/qemu/360/status/stop`);
  const again = await node.cliWith({ okCodes: [255] }, 'qm', 'import-config', '360', file);
  expect(again.stderr).toContain('already exists');
});

describe('import in the Web UI', () => {
  let browser: Browser;
  beforeAll(async () => {
    browser = await openBrowser();
  });
  afterAll(() => browser?.close());

  test('uploads a file, previews it, imports it with changed settings and shows the task', async () => {
    const { page, problems } = await openPage(browser);
    await logInByForm(page, node);
    await page.goto(`${node.url}/storage/${node.name}/local/import`);
    await page.getByRole('button', { name: 'Upload', exact: true }).click();
    await uploadInDialog(page, await createOva('shop'));
    await page.locator('table .ry-row-menu').first().click();
    await page.getByRole('menuitem', { name: 'Import as VM' }).click();
    await page.getByText('the serial port is connected to the console of this node').waitFor();
    await page.getByText('256 MiB').first().waitFor();
    expect(await accessibilityFindings(page)).toEqual([]);
    await screenshot(page, 'import/1-recognised');
    await page.getByLabel('Name', { exact: true }).fill('shop-imported');
    await page.getByLabel('VMID').fill('350');
    await page.getByLabel('Format').first().selectOption('raw');
    await page.getByLabel('Prepare for VirtIO SCSI').check();
    await page.getByRole('button', { name: 'Import', exact: true }).click();
    await page.waitForURL('**/qemu/350/summary**');
    await page.getByText('TASK OK').waitFor({ timeout: 60_000 });
    await screenshot(page, 'import/2-task');
    const config = await admin.get<Record<string, string>>(`${node.path}/qemu/350/config`);
    expect(config).toMatchObject({
      name: 'shop-imported',
      boot: 'order=sata0',
      scsihw: 'virtio-scsi-single',
    });
    expect(config.sata0).toMatch(/^local:350\/vm-350-disk-0\.raw/);
    expect(problems).toEqual([]);
    await page.context().close();
  });

  test('works in Japanese on a phone and reports a file that cannot be imported', async () => {
    const { page } = await openPage(browser, {
      locale: 'ja-JP',
      colorScheme: 'dark',
      viewport: { width: 390, height: 844 },
    });
    await logInByForm(page, node);
    const openImportPage = (volume: string) =>
      page.goto(`${node.url}/create/import?${new URLSearchParams({ node: node.name, volume })}`);
    await openImportPage('local:import/shop.ova');
    await page.getByText('シリアルポートは、このノードのコンソールに接続されます').waitFor();
    expect(await accessibilityFindings(page)).toEqual([]);
    expect(Number(await page.evaluate('document.documentElement.scrollWidth'))).toBeLessThanOrEqual(390);
    await screenshot(page, 'import/3-japanese-phone');
    await writeFile(join(node.dataDir, 'storage/import/broken.ova'), 'no archive');
    await openImportPage('local:import/broken.ova');
    await page.getByText('このファイルはインポートできません').waitFor();
    await page.context().close();
    for (const name of await imports()) await admin.run('DELETE', `${local()}/content/import/${name}`);
  });
});

describe('invalid input', () => {
  test('rejects corrupt and malicious uploads and leaves no files behind', async () => {
    const validOva = await readFile(await createOva('whole'));
    const hostile: Record<string, Buffer | string> = {
      'cut.ova': validOva.subarray(0, validOva.length - 20_000),
      'changed.ova': await readFile(await createOva('changed', { digest: '0'.repeat(64) })),
      'text.ova': 'hello',
      'text.ovf': '<!DOCTYPE x [<!ENTITY e SYSTEM "file:///etc/shadow">]><Envelope>&e;</Envelope>',
      'text.vhdx': 'vhdxfile and nothing else',
      'shadow.vmdk':
        '# Disk DescriptorFile\nversion=1\ncreateType="monolithicFlat"\nRW 10 FLAT "/etc/shadow" 0\n',
    };
    for (const [name, content] of Object.entries(hostile)) await writeFile(workPath(name), content);
    await run('qemu-img', [
      'create',
      '-q',
      '-f',
      'qcow2',
      '-b',
      '/etc/shadow',
      '-F',
      'raw',
      workPath('chain.qcow2'),
    ]);
    await writeFile(
      workPath('half.qcow2'),
      (await readFile(await convert('qcow2', 'full.qcow2'))).subarray(0, 2 ** 18),
    );
    const errors = {
      'cut.ova': /truncated: it ends at offset \d+/,
      'half.qcow2': /truncated: it ends at offset 262144, but its data extends to offset \d+\. Copy it again/,
      'changed.ova': /'disk1.vmdk' does not match its sha256 checksum in the OVA manifest/,
      'text.ova': /not a tar archive|the end of the file is missing/,
      'text.ovf': /document type declarations are not allowed/,
      'text.vhdx': /cannot be imported as vhdx/,
      'shadow.vmdk': /only a descriptor of other files/,
      'chain.qcow2': /needs a backing file/,
    };
    for (const [name, error] of Object.entries(errors)) {
      expect((await upload(workPath(name))).exitstatus, name).toMatch(error);
    }
    expect(await imports()).toEqual([]);
    expect(await spool()).toEqual([]);
  });

  test('rejects an OVA that contains a symlink, a subdirectory or a path with `..`', async () => {
    const folder = workPath('evil.d');
    await mkdir(join(folder, 'sub'), { recursive: true });
    await writeFile(join(folder, 'evil.ovf'), descriptor('evil', 'disk1.vmdk'));
    await run('ln', ['-sf', '/etc/shadow', join(folder, 'disk1.vmdk')]);
    await run('tar', ['-cf', workPath('link.ova'), '-C', folder, 'evil.ovf', 'disk1.vmdk']);
    expect((await upload(workPath('link.ova'))).exitstatus).toMatch(/'disk1.vmdk' is not a regular file/);
    await writeFile(join(folder, 'sub/x.vmdk'), 'x');
    await run('tar', ['-cf', workPath('sub.ova'), '-C', folder, 'evil.ovf', 'sub/x.vmdk']);
    expect((await upload(workPath('sub.ova'))).exitstatus).toMatch(/not a plain file name/);
    await run('tar', [
      '-P',
      '-cf',
      workPath('up.ova'),
      '--transform=s,.*vmdk,../../x.vmdk,',
      '-C',
      folder,
      'evil.ovf',
      'sub/x.vmdk',
    ]);
    expect((await upload(workPath('up.ova'))).exitstatus).toMatch(/not a plain file name/);
    expect(await imports()).toEqual([]);
  });

  test('accepts an OVF without disks and warns about it', async () => {
    expect((await upload(await createOva('bare', { disk: '' }))).exitstatus).toBe('OK');
    const { disks, warnings } = await metadata('import/bare.ova');
    expect(disks).toEqual({});
    expect(warnings.map((warning) => warning.type)).toContain('no-disks');
    await admin.run('DELETE', `${local()}/content/import/bare.ova`);
  });

  test('rejects malicious files that were placed directly in the storage directory', async () => {
    const folder = join(node.dataDir, 'storage/import');
    await run('qemu-img', [
      'create',
      '-q',
      '-f',
      'qcow2',
      '-b',
      '/etc/shadow',
      '-F',
      'raw',
      join(folder, 'e.qcow2'),
    ]);
    await copyFile(workPath('shadow.vmdk'), join(folder, 'shadow.vmdk'));
    await copyFile(workPath('changed.ova'), join(folder, 'changed.ova'));
    expect(await creationError(320, { scsi0: 'local:0,import-from=local:import/e.qcow2' })).toMatch(
      /backing file/,
    );
    expect(await creationError(320, { scsi0: 'local:0,import-from=local:import/shadow.vmdk' })).toMatch(
      /descriptor/,
    );
    const changed = 'local:0,import-from=local:import/changed.ova/disk1.vmdk';
    expect(await creationError(320, { scsi0: changed })).toMatch(/does not match its sha256 checksum/);
    const missing = 'local:0,import-from=local:import/changed.ova/other.vmdk';
    expect(await creationError(320, { scsi0: missing })).toMatch(/does not contain a disk 'other.vmdk'/);
    expect((await admin.request('GET', `${node.path}/qemu/320/config`)).status).toBe(500);
    expect(await readdir(join(node.dataDir, 'storage/images')).then((all) => all.includes('320'))).toBe(
      false,
    );
    for (const name of await imports()) await rm(join(folder, name));
    const asAdmin = await admin.request('POST', `${node.path}/qemu`, {
      vmid: 320,
      scsi0: 'local:0,import-from=/etc/x.raw',
    });
    expect(asAdmin.status).toBe(403);
  });
});

test('leaves no guest, disk or spool file behind when an import is stopped', async () => {
  const big = join(node.dataDir, 'storage/import/big.raw');
  await run('qemu-img', ['create', '-q', '-f', 'raw', big, '4G']);
  // Write enough data to make the copy take a while.
  await run('qemu-io', ['-f', 'raw', '-c', 'write -q -P 1 0 500M', big]);
  const upid = await admin.call<string>('POST', `${node.path}/qemu`, {
    vmid: 330,
    scsi0: 'local:0,import-from=local:import/big.raw,format=qcow2',
  });
  const path = `${node.path}/tasks/${encodeURIComponent(upid)}`;
  await waitFor(
    async () => {
      const log = await admin.get<{ t: string }[]>(`${path}/log`);
      return log.some((line) => line.t.includes('copying')) ? true : undefined;
    },
    { timeout: 60, every: 20, what: 'the copy to begin' },
  );
  await admin.call('DELETE', path);
  expect((await admin.waitForTask(upid)).exitstatus).not.toBe('OK');
  expect(await spool()).toEqual([]);
  expect(await readdir(join(node.dataDir, 'storage/images/330')).catch(() => [])).toEqual([]);
  expect((await admin.request('GET', `${node.path}/qemu/330/config`)).status).toBe(500);
  await admin.run('DELETE', `${local()}/content/import/big.raw`);
});

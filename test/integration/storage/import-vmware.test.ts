/** Tests the `esxi` storage and import source against govmomi's vSphere simulator. */
import { randomBytes } from 'node:crypto';
import { mkdtemp, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { presentedFingerprint } from '../../../packages/server/src/host/net/connector.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import type { ImportSource } from '../../../packages/server/src/import/assistant/source.ts';
import { openEsxiSource } from '../../../packages/server/src/import/vmware/esxi-source.ts';
import {
  VsphereClient,
  type VsphereLogin,
} from '../../../packages/server/src/storage/sources/vmware/client.ts';
import { openEsxiDisk } from '../../../packages/server/src/storage/sources/vmware/served-disk.ts';
import { element } from '../../../packages/server/src/storage/sources/vmware/soap.ts';
import {
  descriptorText,
  writeVm,
} from '../../../packages/server/src/storage/sources/vmware/testing/vm-files.ts';
import { testCacheDir } from '../../support/images/asset-cache.ts';
import { buildTinyGuest } from '../../support/images/tiny-guest.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { waitFor } from '../../support/node/wait.ts';
import { openTerminal } from '../../support/vm/console-client.ts';
import { findVcsim, startVcsim, type Vcsim } from '../../support/vmware/vcsim.ts';

const program = (await findVcsim()) ?? '';
const { signal } = new AbortController();
const content = Buffer.alloc(1024 ** 2, 'a small disk.');
let work: string;
let small: string;

beforeAll(async () => {
  work = await mkdtemp(join(tmpdir(), 'ryokan-vmware-'));
  small = join(work, 'small.raw');
  await writeFile(small, content);
});
afterAll(() => rm(work, { recursive: true }));

describe.skipIf(!program).each(['ESXi', 'vCenter'])('the import source for %s', (product) => {
  let vcsim: Vcsim;
  let source: ImportSource;
  beforeAll(async () => {
    vcsim = await startVcsim(program, { vcenter: product === 'vCenter' });
    source = openEsxiSource(vcsim.client, signal);
  });
  afterAll(() => vcsim?.stop());

  const logins = async () => (await vcsim.calls()).filter((call) => call === 'Login').length;
  const clientWith = (login: Partial<VsphereLogin>, revision: number) =>
    new VsphereClient({ ...vcsim.login, ...login }, { folder: work, revision });
  async function read(id: string, offset = 0): Promise<Buffer> {
    const disk = await (await source.openView(id, { name: 'view', live: false })).openDisk('scsi0');
    const chunks: Buffer[] = [];
    for await (const chunk of disk.read({ offset, length: disk.size - offset }))
      chunks.push(typeof chunk === 'number' ? Buffer.alloc(chunk) : Buffer.from(chunk));
    return Buffer.concat(chunks);
  }

  test('sends no password to a server with another certificate', async () => {
    const { server, port, fingerprint } = vcsim.login;
    expect(await presentedFingerprint(server, port)).toBe(fingerprint);
    const before = await logins();
    for (const other of [undefined, `${'00:'.repeat(31)}00`])
      await expect(clientWith({ fingerprint: other }, 1).session()).rejects.toThrow('certificate');
    expect(await logins()).toBe(before);
  });

  test('tries a wrong password only once until the password is set again', async () => {
    const before = await logins();
    for (let attempt = 0; attempt < 3; attempt++)
      await expect(clientWith({ password: 'wrong' }, 2).session()).rejects.toMatchObject({ code: 'failed' });
    expect(await logins()).toBe(before + 1);
    await clientWith({}, 3).session();
  });

  test('accepts a password that was once rejected after the user has entered it again', async () => {
    await expect(clientWith({ password: 'wrong' }, 4).session()).rejects.toThrow('rejected');
    const client = clientWith({}, 4);
    await expect(client.session()).rejects.toThrow('rejected');
    await clientWith({}, 4).checkLogin();
    await client.session();
  });

  test('describes a VM with a port group and a disk on another datastore', async () => {
    const [group] = await vcsim.client.list(product === 'ESXi' ? 'Network' : 'DistributedVirtualPortgroup', [
      'name',
    ]);
    const other = vcsim.folders.LocalDS_1;
    const vmx = {
      'scsi0:1.fileName': `/vmfs/volumes/${basename(other)}/two_1.vmdk`,
      'ethernet0.dvs.portgroupId': group?.id ?? '',
    };
    const { id, folder } = await vcsim.addVm({ name: 'two', disks: [small, small], vmx });
    for (const file of ['two_1.vmdk', 'two_1-flat.vmdk']) await rename(join(folder, file), join(other, file));
    expect(await source.list()).toContainEqual({ id, name: 'two', type: 'qemu', power: 'off' });
    expect(await source.describe(id)).toMatchObject({
      volumes: [{ storage: 'LocalDS_0' }, { storage: 'LocalDS_1', size: content.length }],
      nics: [{ network: group?.properties.get('name')?.text }],
    });
    expect(await source.probe(id, 'scsi1')).toEqual({});
  });

  async function describeNic(name: string, vmx: Record<string, string>) {
    const { nics, notes } = await source.describe((await vcsim.addVm({ name, disks: [small], vmx })).id);
    const texts = notes.filter(({ key }) => key === 'net0').map(({ message }) => String(message));
    return [nics[0]?.vlan, ...texts];
  }

  test.each([
    [0, [undefined]],
    [20, [20]],
    [4095, [undefined, expect.stringContaining('several VLANs')]],
  ])('reads the VLAN %i of a standard port group', async (vlan, expected) => {
    const [host] = await vcsim.client.list('HostSystem', ['configManager.networkSystem']);
    const id = host?.properties.get('configManager.networkSystem')?.text ?? '';
    const name = `vlan${vlan}`;
    const spec = { name, vlanId: String(vlan), vswitchName: 'vSwitch0', policy: '' };
    await vcsim.client.call('AddPortGroup', { type: 'HostNetworkSystem', id }, [
      element(
        'portgrp',
        Object.entries(spec).map(([key, value]) => element(key, value)),
      ),
    ]);
    expect(await describeNic(name, { 'ethernet0.networkName': name })).toEqual(expected);
  });

  if (product === 'vCenter')
    test('reads the VLAN of a distributed port group', async () => {
      const groups = await vcsim.client.list('DistributedVirtualPortgroup', ['name']);
      const id = groups.at(-1)?.id ?? '';
      const vlan = [element('inherited', 'false'), element('vlanId', '30')];
      const setting = [element('vlan', vlan, 'VmwareDistributedVirtualSwitchVlanIdSpec')];
      await vcsim.client.runTask('ReconfigureDVPortgroup_Task', { type: 'DistributedVirtualPortgroup', id }, [
        element('spec', [
          element('name', 'dmz'),
          element('defaultPortConfig', setting, 'VMwareDVSPortSetting'),
        ]),
      ]);
      expect(await describeNic('dmz', { 'ethernet0.dvs.portgroupId': id })).toEqual([30]);
    });

  test('warns if the VLAN of a port group cannot be read', async () => {
    const unknown = [undefined, expect.stringContaining('is unknown')];
    expect(await describeNic('lost', { 'ethernet0.networkName': 'lost' })).toEqual(unknown);
    expect(await describeNic('gone', { 'ethernet0.dvs.portgroupId': 'gone' })).toEqual(unknown);
  });

  // A large disk takes the path in bulk-download.ts.
  test.each([1, 40])(
    'continues after an expired session, an overload and a broken connection (%i MiB)',
    async (mib) => {
      const [name, data] = [`faults${mib}`, randomBytes(mib * 1024 ** 2)];
      await writeFile(join(work, name), data);
      const { id, folder } = await vcsim.addVm({ name, disks: [join(work, name)] });
      await vcsim.client.call('Logout', await vcsim.client.service('sessionManager'));
      expect(await source.powerState(id)).toBe('off');
      for (const fault of ['busy', 'expired', 'cut'] as const)
        await vcsim.fail(join(folder, `${name}-flat.vmdk`), fault);
      await expect(read(id)).rejects.toMatchObject({ code: 'unavailable' });
      expect((await read(id, 1001)).equals(data.subarray(1001))).toBe(true);
    },
  );

  test('shuts a VM down, and restores its autostart and power', async () => {
    const { id, folder, powerState } = await vcsim.addVm({ name: 'running', disks: [small], running: true });
    const { control } = source;
    const autostart = {
      startOrder: '-1',
      startDelay: '30',
      waitForHeartbeat: 'no',
      startAction: 'powerOn',
      stopDelay: '-1',
      stopAction: 'guestShutdown',
    };
    await control?.restoreAutostart(id, autostart);
    await vcsim.fail(join(folder, 'running-flat.vmdk'), 'locked');
    expect((await source.describe(id)).config.onboot).toBe('1');
    expect((await source.checkPermissions(id)).filter(({ level }) => level === 'blocker')).toEqual([]);
    expect((await source.probe(id, 'scsi0')).note?.level).toBe('warning');
    await expect(read(id)).rejects.toThrow('not shut down');
    await expect(source.openView(id, { name: 'view', live: true })).rejects.toThrow('Take a snapshot');

    await control?.disableAutostart(id);
    expect(await control?.readAutostart(id)).toEqual({ ...autostart, startAction: 'none' });
    await control?.shutDown(id);
    await waitFor(async () => (await source.powerState(id)) === 'off', { timeout: 60, what: 'the shutdown' });
    await control?.shutDown(id);
    await control?.restoreAutostart(id, autostart);
    await control?.start(id);
    await control?.start(id);
    expect([await powerState(), await control?.readAutostart(id)]).toEqual(['poweredOn', autostart]);
  });

  test('names the current layer when the base disk of a snapshot is opened', async () => {
    const snapshots = [{ format: 'SESPARSE' as const, blocks: new Map<number, Buffer>() }];
    const { volume } = await vcsim.addVm({ name: 'old', disks: [small], snapshots });
    const open = (suffix: string) => openEsxiDisk(vcsim.client, volume.replace('.vmx', suffix), signal);
    expect((await open('.vmdk')).currentLayer).toBe('LocalDS_0/old/old-000001.vmdk');
    expect((await open('-000001.vmdk')).currentLayer).toBeUndefined();
  });

  test('names the running VM of a disk on another datastore', async () => {
    const other = vcsim.folders.LocalDS_1;
    await writeVm(other, { name: 'spread', disks: [small] });
    const vmx = { 'scsi0:0.fileName': `/vmfs/volumes/${basename(other)}/spread/spread.vmdk` };
    const { volume } = await vcsim.addVm({ name: 'spread', disks: [small], vmx, running: true });
    const disk = volume.replace('LocalDS_0', 'LocalDS_1').replace('.vmx', '.vmdk');
    expect((await openEsxiDisk(vcsim.client, disk, signal)).runningVm).toBe('spread');
  });

  test('warns about the free license, which vcsim does not have', async () => {
    const { id } = await vcsim.addVm({ name: 'free', disks: [small] });
    expect(await source.checkPermissions(id)).toEqual([]);
    const client = clientWith({}, 3);
    const body = client.transport.body.bind(client.transport);
    client.transport.body = async function* (response) {
      let text = '';
      for await (const chunk of body(response)) text += String(chunk);
      yield Buffer.from(text.replace('<editionKey>eval', '<editionKey>esx.hypervisor.cpuPackageCoreLimited'));
    };
    expect(await openEsxiSource(client, signal).checkPermissions(id)).toMatchObject([{ level: 'warning' }]);
    expect(await source.control?.startObstacle(id)).toBeUndefined();
    expect(String(await openEsxiSource(client, signal).control?.startObstacle(id))).toContain('license');
  });

  test('fails a copy during which the disk has changed', async () => {
    const { volume, folder } = await vcsim.addVm({ name: 'changed', disks: [small] });
    const disk = await openEsxiDisk(vcsim.client, volume.replace(/vmx$/, 'vmdk'), signal);
    const text = descriptorText('VMFS', content.length, 'changed-flat.vmdk').replace('0badcafe', '1');
    await expect(
      disk.serve(join(work, 'socket'), () => writeFile(join(folder, 'changed.vmdk'), text)),
    ).rejects.toThrow('changed while');
  });
});

describe.skipIf(!program)('a storage of the type esxi', { timeout: 400_000 }, () => {
  let vcsim: Vcsim;
  let node: TestNode;
  let admin: ApiSession;
  beforeAll(async () => {
    vcsim = await startVcsim(program);
    node = await startNode();
    admin = await node.admin();
    await admin.call('POST', '/storage', { storage: 'esx', type: 'esxi', ...vcsim.login });
  });
  afterAll(async () => {
    await node?.stop();
    await vcsim?.stop();
  });

  test('is added only with the right password and an accepted certificate', async () => {
    const { fingerprint: _pinned, ...login } = vcsim.login;
    const add = (options: Record<string, string | number>) =>
      admin.call('POST', '/storage', { storage: 'second', type: 'esxi', ...login, ...options });
    await expect(add({})).rejects.toThrow('not trusted');
    await expect(add({ 'skip-cert-verification': 1, password: 'wrong' })).rejects.toThrow(
      'rejected the login',
    );
    await add({ 'skip-cert-verification': 1 });
    await admin.call('DELETE', '/storage/second');
  });

  test.each([
    [400, 'bios', 'SESPARSE'],
    [401, 'efi', 'VMFSSPARSE'],
  ] as const)(
    'imports and boots VM %i with %s, whose boot sector is in a %s snapshot',
    async (vmid, firmware, format) => {
      const tiny = await buildTinyGuest(testCacheDir());
      const image = await readFile(tiny.disk);
      const blocks = new Map([[0, Buffer.from(image.subarray(0, 4096))]]);
      const base = join(work, 'base.raw');
      await writeFile(base, image.fill(0, 0, 4096));
      const name = `経理 #1, ${firmware}`;
      const vm = await vcsim.addVm({
        name,
        disks: [base],
        snapshots: [{ format, blocks }],
        vmx: { firmware },
      });
      const volid = `esx:${vm.volume.replaceAll(',', '%2C')}`;
      expect(await admin.get(`${node.path}/storage/esx/content`)).toContainEqual(
        expect.objectContaining({ volid, format: 'vmx', content: 'import' }),
      );
      await vcsim.fail(join(vm.folder, `${name}-flat.vmdk`), 'cut');
      await node.cli('qm', 'import', String(vmid), volid, '--storage', 'local');
      const guest = `${node.path}/qemu/${vmid}`;
      const config = await admin.get<Record<string, string>>(`${guest}/config`);
      expect(config['display-name']).toBe(name);
      const volume = /^local:([^,]+)/.exec(config.scsi0 ?? config.sata0 ?? '')?.[1] ?? '';
      await run('qemu-img', [
        'compare',
        '-f',
        'raw',
        tiny.disk,
        join(node.dataDir, 'storage/images', volume),
      ]);
      await admin.run('POST', `${guest}/status/start`);
      const terminal = await openTerminal(admin, guest);
      await waitFor(() => terminal.output.includes('ryokan-guest: ready'), {
        timeout: 300,
        what: 'the guest to boot',
      });
      terminal.close();
      await admin.run('POST', `${guest}/status/stop`);
    },
  );

  test.each([
    [410, 'esx', 12],
    [411, 'folder', 2],
  ] as const)(
    'creates VM %i in a cutover from the source %s, with %i disks in order',
    async (vmid, source, count) => {
      const disks = Array.from({ length: count }, (_, index) => join(work, `${index}.raw`));
      for (const disk of disks) await writeFile(disk, Buffer.alloc(content.length + 512, disk));
      const vmx = { firmware: 'efi', 'vtpm.present': 'TRUE', 'ethernet0.present': 'FALSE' };
      const vm = await vcsim.addVm({ name: source, disks, vmx, running: source === 'esx' });
      const assistant = `${node.path}/import-assistant`;
      if (source === 'folder')
        await node.cli(
          'pvesh',
          'set',
          `${assistant}/sources/folder`,
          '--type',
          'vmx',
          '--path',
          vcsim.folders.LocalDS_0,
        );
      const guest = source === 'esx' ? vm.id : 'folder/folder.vmx';
      const options = {
        storage: 'local',
        'vmid-map': `${guest}=${vmid}`,
        start: 0,
        'source-is-off': Number(source === 'folder'),
      };
      await admin.call('POST', `${assistant}/queue`, { action: 'cutover', source, guest, ...options });
      const finished = async () =>
        (await admin.get<{ vmid: number; state: string; problem?: string }[]>(`${assistant}/queue`)).find(
          (entry) => entry.vmid === vmid && ['done', 'failed'].includes(entry.state),
        );
      const { state, problem } = await waitFor(finished, { timeout: 300, every: 500, what: 'the cutover' });
      expect(state, problem).toBe('done');
      expect(await vm.powerState()).toBe('poweredOff');
      const config = await admin.get<Record<string, string>>(`${node.path}/qemu/${vmid}/config`);
      expect(config).toMatchObject({
        efidisk0: expect.stringMatching(/^local:/),
        tpmstate0: expect.stringMatching(/^local:/),
        smbios1: expect.stringContaining('02014d56'),
      });
      for (const [index, disk] of disks.entries()) {
        const volume =
          /^local:([^,]+)/.exec(config[index < 6 ? `sata${index}` : `scsi${index - 6}`] ?? '')?.[1] ?? '';
        await run('qemu-img', ['compare', '-f', 'raw', disk, join(node.dataDir, 'storage/images', volume)]);
      }
    },
  );

  test('refuses the metadata of a VM with a missing disk, and deletes no file', async () => {
    const { volume, folder } = await vcsim.addVm({ name: 'broken', disks: [small, small] });
    await rm(join(folder, 'broken_1.vmdk'));
    await expect(admin.get(`${node.path}/storage/esx/import-metadata`, { volume })).rejects.toThrow(
      'broken_1.vmdk',
    );
    await expect(node.cli('pvesm', 'free', `esx:${volume}`)).rejects.toThrow();
    expect(await readFile(join(folder, 'broken.vmx'), 'utf8')).toContain('broken');
  });
});

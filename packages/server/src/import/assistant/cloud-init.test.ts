import { beforeEach, expect, test, vi } from 'vitest';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import { cloudInitContent } from '../../guests/qemu/cloud-init/content.ts';
import { cloudInitSettings } from '../../guests/qemu/cloud-init/settings.ts';
import { requireQemuConfig } from '../../guests/qemu/config.ts';
import { listedNameService } from '../../host/net/resolv-conf.ts';
import { changedCloudInitKeys } from './cloud-init.ts';
import * as volumes from './copy/volumes.ts';
import { plan, useImportWorld, world } from './testing/current-world.fixture.ts';

useImportWorld();

const id = 'a'.repeat(40);
const net0 = 'virtio=BC:24:11:00:00:01,bridge=vmbr0,mtu=1400';
const properties = { net0, ipconfig0: 'ip=dhcp' };
const drives = { scsi0: 'local:vm-1-disk-0', ide2: 'local:vm-1-cloudinit,media=cdrom' };

beforeEach(() => {
  vi.spyOn(volumes, 'createEmptyDrives').mockResolvedValue({
    ide2: 'local:120/vm-120-cloudinit.raw,media=cdrom',
  });
});

function describeSource(options: ConfigProperties = {}): void {
  world.description = {
    config: { ...drives, ...properties, ...options },
    nics: [{ key: 'net0', network: 'vmbr0' }],
    cloudInit: { id, properties: { ...properties, ...options } },
  };
}

/** Returns the metadata that the imported VM receives after these changes. */
function metaData(changes: ConfigProperties = {}, vmid = 120): string {
  const config = requireQemuConfig({ ...world.config(), ...changes }, vmid);
  const { files } = cloudInitContent(cloudInitSettings(vmid, config, listedNameService()));
  return String(files['meta-data'] ?? files['openstack/latest/meta_data.json']);
}

test.each<ConfigProperties>([{}, { citype: 'configdrive2' }, { ostype: 'win11' }])(
  'keeps the instance ID of a VM with %j until a setting changes or it is cloned',
  async (options) => {
    describeSource(options);
    const entry = await world.enqueue();
    await world.run(entry);
    expect(world.entry(entry).problem).toBeUndefined();
    expect(metaData()).toContain(id);
    expect(metaData({ memory: '128' })).toContain(id);
    expect(metaData({ ipconfig0: 'ip=192.0.2.5/24' })).not.toContain(id);
    expect(metaData({}, 121)).not.toContain(id);
  },
);

test('makes a new instance if the plan changes the address, and says so', async () => {
  describeSource();
  const set = ['ipconfig0=ip=192.0.2.5/24'];
  expect(JSON.stringify((await plan({ set })).notes)).toContain('changed options (ipconfig0)');
  await world.run(await world.enqueue({ set }));
  expect(world.config()?.ipconfig0).toBe('ip=192.0.2.5/24');
  expect(metaData()).not.toContain(id);
});

test.each<[ConfigProperties, ConfigProperties, string[]]>([
  [{}, { net0: 'virtio=bc:24:11:00:00:01,bridge=vmbr1', net1: 'virtio', memory: '1' }, []],
  [{}, { net0: 'virtio,bridge=vmbr0', name: 'web' }, ['name', 'net0']],
  [{ cicustom: 'user=local:snippets/a' }, { name: 'web', nameserver: '192.0.2.1' }, ['nameserver']],
  [{ cicustom: 'network=local:snippets/a' }, { name: 'web', nameserver: '192.0.2.1' }, ['name']],
])('with %j, the change %j needs a new instance for %j', (options, changes, expected) => {
  const before = { ...properties, ...options };
  expect(changedCloudInitKeys(before, { ...before, ...changes })).toEqual(expected);
});

/** @module-tag safety */
import { expect, it } from 'vitest';
import { VolumeLayers } from './lvm-layers.ts';

const disk = 'vm-100-disk-0.qcow2';
const image = { name: disk, path: `/dev/san/${disk}` };
const layer = { path: image.path, size: 4096, born: 0 };

/** Simulates a volume group. `tags` maps each volume name to its tags. */
function groupOf(tags: Record<string, string>) {
  const volumes = new Map(Object.entries(tags));
  const layers = new VolumeLayers({
    volumes: async () =>
      [...volumes].map(([name, tag]) => ({ lv_name: name, lv_tags: tag, lv_time: '0', lv_attr: '' })),
    exclusive: (work) => work(),
    make: () => Promise.reject(new Error('unexpected volume')),
    ensureCapacity: async () => {},
    activateVolumes: async () => {},
    async renameVolume(name, to) {
      volumes.set(to, volumes.get(name) ?? '');
      volumes.delete(name);
    },
    async removeVolumes(...names) {
      for (const name of names) volumes.delete(name);
    },
  });
  return { layers, volumes };
}

it.each([`old_${disk}`, `new_${disk}`])("keeps an administrator's volume %s", async (name) => {
  const { layers, volumes } = groupOf({ [disk]: 'pve-vm-100', [name]: '' });
  expect.soft(await layers.companions(image)).toEqual([]);
  await layers.settledVolumes(disk);
  await layers.uncover(image, 'one', async () => {});
  await expect.soft(layers.layOn(image, layer)).rejects.toThrow(/lvrename/);
  expect([...volumes.keys()]).toEqual([disk, name]);
});

it('refuses a merge before it starts if the name for the outgoing volume is taken', async () => {
  const { layers } = groupOf({ [disk]: 'pve-vm-100', [`old_${disk}`]: '' });
  await expect(layers.ensureCapacity(layer, layer)).rejects.toThrow(/lvrename/);
});

it.each([
  [{ [`old_${disk}`]: 'pve-vm-99', [`new_${disk}`]: 'pve-vm-100' }, 'pve-vm-100'],
  [{ [`old_${disk}`]: '' }, ''],
])('finishes the interrupted swap %j', async (tags, tagOfImage) => {
  const { layers, volumes } = groupOf(tags);
  await layers.settledVolumes(disk);
  expect([...volumes]).toEqual([[disk, tagOfImage]]);
});

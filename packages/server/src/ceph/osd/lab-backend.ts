/** Creates OSDs on the sparse files that a lab node has for disks. Lab nodes have no device-mapper. */
import { chown, mkdir, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readTextIfPresent, writeFileAtomic } from '../../host/files.ts';
import { runTool } from '../../host/process/tools.ts';
import { requireUser } from '../../host/process/users.ts';
import {
  eraseLabDisk,
  isLabDisk,
  labDisksByOsd,
  readLabDisks,
} from '../../storage/hardware/disks/lab-disks.ts';
import { requireIdle } from '../../storage/hardware/disks/read.ts';
import { cephChange } from '../command.ts';
import { enableDaemon, startDaemon } from '../daemons/units.ts';
import type { LocalOsd, OsdBackend } from './backend.ts';
import { writeKeyring } from './keyring.ts';
import { osdDaemon, osdFolder } from './osd-map.ts';

function listOsds(): LocalOsd[] {
  return [...labDisksByOsd()].map(([id, block]) => {
    const read = (name: string) => readTextIfPresent(join(osdFolder(id), name))?.trim() ?? '';
    return { id, uuid: read('fsid'), clusterFsid: read('ceph_fsid'), devices: { block } };
  });
}

export const labBackend: OsdBackend = {
  list: async () => listOsds(),

  lastingPath: async (path) => path,

  async assertUsable({ device, fastDevices, encrypted, count }) {
    if (fastDevices.length > 0 || encrypted || count > 1)
      throw new RyokanError(
        'unsupported',
        msg`[ceph.osdLabLayout] a lab node has no device-mapper, so each of its OSDs uses one whole disk without encryption`,
      );
    const { used, model = '' } = requireIdle(readLabDisks(), device);
    if (used !== undefined)
      throw new RyokanError(
        'state',
        msg`[disk.notEmpty] ${device} (${model}) is not empty: ${used}. Wipe it first`,
      );
  },

  async prepare({ device, deviceClass = 'ssd' }, { uuid, clusterFsid, id }, { signal }) {
    const key = (await runTool('ceph-authtool', ['--gen-print-key'])).stdout.trim();
    const input = JSON.stringify({ cephx_secret: key, crush_device_class: deviceClass });
    const wanted = id === undefined ? [] : [String(id)];
    const created = await cephChange(['-i', '-', 'osd', 'new', uuid, ...wanted], { input, signal });
    const newId = Number.parseInt(created.stdout, 10);
    const folder = osdFolder(newId);
    const owner = requireUser('ceph');
    await mkdir(folder, { recursive: true });
    await chown(folder, owner.uid, owner.gid);
    await chown(device, owner.uid, owner.gid);
    await writeFileAtomic(join(folder, 'fsid'), `${uuid}\n`, { owner });
    await writeFileAtomic(join(folder, 'ceph_fsid'), `${clusterFsid}\n`, { owner });
    await symlink(device, join(folder, 'block'));
    await writeKeyring(join(folder, 'keyring'), `[osd.${newId}]\n\tkey = ${key}\n`);
    const identity = ['--id', String(newId), '--osd-uuid', uuid, '--setuser', 'ceph', '--setgroup', 'ceph'];
    await runTool('ceph-osd', ['--mkfs', '--osd-objectstore', 'bluestore', ...identity], {
      signal,
      timeout: 300_000,
    });
  },

  async activate(id, _uuid, { signal }) {
    await enableDaemon(osdDaemon(id));
    await startDaemon(osdDaemon(id), signal);
  },

  async erase(uuid, _cleanup, task) {
    for (const { id, devices } of listOsds().filter((osd) => osd.uuid === uuid)) {
      if (devices.block && isLabDisk(devices.block)) {
        eraseLabDisk(devices.block);
        task.log(msg`[ceph.osdVolumeErased] erased ${devices.block}`);
      }
      await rm(osdFolder(id), { recursive: true, force: true });
    }
  },
};

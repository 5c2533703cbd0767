/** Steps that create, start, stop, resize, move and destroy guests. */
import { busyboxTemplate } from '../../../support/containers/containers.ts';
import { taskFaults } from '../faults/injector.ts';
import { type Content, diskKeys, type Guest, mountPaths, volumeStorages } from '../model.ts';
import { emptyDisk, resized, sizeOf } from '../oracle/disk-content.ts';
import type { Simulation } from '../simulation.ts';
import { backUpGuest } from './back-up.ts';
import { apiCall, guestPath, pickAny, pickGuest, type Step, vmids } from './step.ts';
import { writeTo } from './write.ts';

const mib = 1024 ** 2;
/** Two chunks of a datastore. */
const diskMib = 8;
const maxDiskMib = 14;

function newVm({ random }: Simulation) {
  const keys = diskKeys.filter((key) => key === 'scsi0' || random.chance(0.5));
  const iothread = random.chance(0.3) ? ',iothread=1' : '';
  const disks = keys.map((key) => {
    const [storage, format] = random.pick(['files qcow2', 'files qcow2', 'files raw', 'pool raw']).split(' ');
    return [
      key,
      `${storage}:${diskMib / 1024},format=${format}${iothread}${key === 'scsi2' ? ',backup=0' : ''}`,
    ];
  });
  return {
    parameters: { memory: 32, vga: 'none', scsihw: 'virtio-scsi-single', ...Object.fromEntries(disks) },
    contents: Object.fromEntries(keys.map((key) => [key, emptyDisk(diskMib * mib)])),
  };
}

function newContainer({ random, environment }: Simulation) {
  const storage = random.pick(volumeStorages);
  const volume = `${storage}:${32 / 1024}`;
  const parameters = {
    ostemplate: busyboxTemplate,
    unprivileged: random.below(2),
    rootfs: volume,
    ...(random.chance(0.6) ? { mp0: `${volume},mp=${mountPaths.mp0}` } : {}),
    ...(random.chance(0.7) ? { mp1: `${volume},mp=${mountPaths.mp1},backup=0` } : {}),
    // A bind mount rules out snapshots, so it is rarer on the storage that supports them.
    ...(random.chance(storage === 'files' ? 0.7 : 0.25)
      ? { mp2: `${environment.paths.shared},mp=/shared` }
      : {}),
  };
  const keys = Object.keys(mountPaths).filter((key) => key in parameters);
  return { parameters, contents: Object.fromEntries(keys.map((key) => [key, new Map()])) };
}

export const create: Step = async (simulation) => {
  const { model, random } = simulation;
  const type = random.pick(['qemu', 'lxc'] as const);
  const free = vmids[type].filter((candidate) => !model.guests.has(candidate));
  const vmid = pickAny(simulation, free);
  if (vmid === undefined) return;
  const { parameters, contents } = (type === 'qemu' ? newVm : newContainer)(simulation);
  await simulation.perform({
    kind: model.usedVmids.has(vmid) ? 'reuse VMID' : 'create',
    ...apiCall(simulation, 'POST', type, { vmid, ...parameters }),
    faults: model.usedVmids.has(vmid) ? taskFaults : undefined,
    guest: { vmid, uid: 'new', expected: () => ({ contents, snapshots: new Map() }) },
  });
  const guest = model.guests.get(vmid);
  if (!guest) return;
  await writeTo(simulation, guest, Object.keys(contents));
  // The retention of the new guest must not touch the backups of earlier guests with its VMID.
  const earlier = pickAny(
    simulation,
    [...model.backups.values()].filter((backup) => backup.vmid === vmid),
  );
  if (earlier) await backUpGuest(simulation, model.guests.get(vmid) as Guest, earlier.storage, 1);
};

/** Stops the guest if it is running. Returns its new state. */
export async function stopped(simulation: Simulation, guest: Guest): Promise<Guest> {
  if (guest.pid !== undefined)
    await simulation.perform({
      kind: 'stop',
      ...apiCall(simulation, 'POST', `${guestPath(guest)}/status/stop`),
    });
  return simulation.model.guests.get(guest.vmid) as Guest;
}

export const start: Step = async (simulation) => {
  const guest = pickGuest(simulation, ({ pid }) => pid === undefined);
  if (guest)
    await simulation.perform({
      kind: 'start',
      ...apiCall(simulation, 'POST', `${guestPath(guest)}/status/start`),
    });
};

export const resize: Step = async (simulation) => {
  const picked = pickGuest(simulation);
  if (!picked) return;
  const [disk, volid] = simulation.random.pick(Object.entries(picked.volids));
  // Growing a mounted ext4 needs CAP_SYS_RESOURCE, which sandboxed test machines may lack.
  const guest = picked.type === 'lxc' && volid.endsWith('.raw') ? await stopped(simulation, picked) : picked;
  const content = guest.contents[disk] as Content;
  const addedMib = 1 + simulation.random.below(3);
  const size = sizeOf(content) + addedMib * mib;
  if (guest.type === 'qemu' && size > maxDiskMib * mib) return;
  const contents = { ...guest.contents, [disk]: guest.type === 'qemu' ? resized(content, size) : content };
  await simulation.perform({
    kind: 'resize',
    ...apiCall(simulation, 'PUT', `${guestPath(guest)}/resize`, { disk, size: `+${addedMib}M` }),
    faults: taskFaults,
    guest: { vmid: guest.vmid, expected: () => ({ ...guest, contents }) },
  });
};

export const move: Step = async (simulation) => {
  const { random } = simulation;
  const picked = pickGuest(simulation);
  if (!picked) return;
  const isVm = picked.type === 'qemu';
  const guest = isVm ? picked : await stopped(simulation, picked);
  const [key, volid] = random.pick(Object.entries(guest.volids));
  const storage = volid.startsWith('pool:') ? 'files' : 'pool';
  const deletes = guest.snapshots.size === 0 && random.chance(0.7) ? [volid] : [];
  const source = isVm ? { disk: key, format: storage === 'files' ? 'qcow2' : 'raw' } : { volume: key };
  const path = `${guestPath(guest)}/${isVm ? 'move_disk' : 'move_volume'}`;
  await simulation.perform({
    kind: 'move',
    ...apiCall(simulation, 'POST', path, { ...source, storage, delete: deletes.length }),
    faults: taskFaults,
    guest: { vmid: guest.vmid, expected: () => guest, deletes, leavesToSnapshots: true },
  });
};

export const destroy: Step = async (simulation) => {
  const picked = pickGuest(simulation);
  if (!picked) return;
  const guest = await stopped(simulation, picked);
  const unused = Object.entries(guest.config).filter(([key]) => /^unused\d+$/.test(key));
  const deletes = [...Object.values(guest.volids), ...unused.map(([, volid]) => volid)];
  const call = apiCall(simulation, 'DELETE', guestPath(guest));
  await simulation.perform({
    kind: 'destroy',
    ...call,
    faults: taskFaults,
    retry: call.run,
    guest: { vmid: guest.vmid, expected: () => undefined, deletes },
  });
};

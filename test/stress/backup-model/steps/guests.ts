/** Steps that create, configure, start, stop, resize, move and destroy guests. */
import { busyboxTemplate } from '../../../support/containers/containers.ts';
import { taskFaults } from '../faults/injector.ts';
import {
  type Content,
  diskKeys,
  type Guest,
  type GuestType,
  mountPaths,
  unusedDisks,
  volumeStorages,
} from '../model.ts';
import { emptyDisk, resized, sizeOf } from '../oracle/disk-content.ts';
import type { Simulation } from '../simulation.ts';
import { backUpGuest } from './back-up.ts';
import { apiCall, guestPath, pickAny, pickGuest, type Step, vmids } from './step.ts';
import { writeTo } from './write.ts';

const mib = 1024 ** 2;
/** Two chunks of a datastore. */
const diskMib = 8;
const maxDiskMib = 14;

interface Layout {
  /** The guest gets every disk, on the folder storage and in a format that supports snapshots. */
  readonly isFull?: boolean;
}

function newVm({ random }: Simulation, { isFull }: Layout) {
  const keys = diskKeys.filter((key) => key === 'scsi0' || isFull || random.chance(0.5));
  const iothread = random.chance(0.3) ? ',iothread=1' : '';
  const disks = keys.map((key) => {
    const places = isFull ? ['files qcow2'] : ['files qcow2', 'files qcow2', 'files raw', 'pool raw'];
    const [storage, format] = random.pick(places).split(' ');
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

function newContainer({ random, environment }: Simulation, { isFull }: Layout) {
  const storage = isFull ? 'files' : random.pick(volumeStorages);
  const volume = `${storage}:${32 / 1024}`;
  const parameters = {
    ostemplate: busyboxTemplate,
    unprivileged: random.below(2),
    rootfs: volume,
    ...(isFull || random.chance(0.6) ? { mp0: `${volume},mp=${mountPaths.mp0}` } : {}),
    ...(isFull || random.chance(0.7) ? { mp1: `${volume},mp=${mountPaths.mp1},backup=0` } : {}),
    ...(isFull || random.chance(0.5) ? { mp2: `${environment.paths.shared},mp=/shared` } : {}),
  };
  const keys = Object.keys(mountPaths).filter((key) => key in parameters);
  return { parameters, contents: Object.fromEntries(keys.map((key) => [key, new Map()])) };
}

export const create: Step = async (simulation) => {
  const { model, random } = simulation;
  const type = random.pick(['qemu', 'lxc'] as const);
  const free = vmids[type].filter((candidate) => !model.guests.has(candidate));
  const vmid = pickAny(simulation, free);
  if (vmid !== undefined) await createGuest(simulation, type, vmid);
};

export async function createGuest(
  simulation: Simulation,
  type: GuestType,
  vmid: number,
  layout: Layout = {},
): Promise<void> {
  const { model } = simulation;
  const { parameters, contents } = (type === 'qemu' ? newVm : newContainer)(simulation, layout);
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
}

export const configure: Step = async (simulation) => {
  const guest = pickGuest(simulation);
  if (guest) await configureGuest(simulation, guest);
};

/** Makes the config and the firewall differ from every earlier state, so that an undo has settings to bring back. */
export async function configureGuest(simulation: Simulation, guest: Guest): Promise<void> {
  const number = simulation.history.length;
  const rule = { type: 'in', action: 'ACCEPT', proto: 'tcp', dport: number };
  await simulation.environment.client.call('POST', `${guestPath(guest)}/firewall/rules`, rule);
  await simulation.perform({
    kind: 'configure',
    ...apiCall(simulation, 'PUT', `${guestPath(guest)}/config`, {
      startup: `order=${number}`,
      description: `step ${number}`,
    }),
  });
}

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
  if (guest) await startGuest(simulation, guest);
};

export const startGuest = (simulation: Simulation, guest: Guest): Promise<boolean> =>
  simulation.perform({ kind: 'start', ...apiCall(simulation, 'POST', `${guestPath(guest)}/status/start`) });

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
  // A source in which the trash holds a state goes to the trash, which the model does not describe.
  const holdsState = [...simulation.model.trash.values()].some(({ heldIn }) => heldIn.includes(volid));
  const deletes = guest.snapshots.size === 0 && random.chance(0.7) && !holdsState ? [volid] : [];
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
  const guest = pickGuest(simulation);
  if (guest) await destroyGuest(simulation, guest, { isPermanent: simulation.random.chance(0.15) });
};

export async function destroyGuest(
  simulation: Simulation,
  picked: Guest,
  { isPermanent = false } = {},
): Promise<void> {
  const guest = await stopped(simulation, picked);
  const deletes = [...Object.values(guest.volids), ...unusedDisks(guest).map(([, volid]) => volid)];
  const call = apiCall(simulation, 'DELETE', guestPath(guest), isPermanent ? { permanent: 1 } : {});
  await simulation.perform({
    kind: 'destroy',
    ...call,
    faults: taskFaults,
    retry: call.run,
    guest: { vmid: guest.vmid, expected: () => undefined, deletes },
    trash: isPermanent ? {} : { adds: 'guest' },
  });
}

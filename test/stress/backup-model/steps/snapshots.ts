/** Steps that take, roll back and delete snapshots. */
import { taskFaults } from '../faults/injector.ts';
import type { Guest } from '../model.ts';
import type { Simulation } from '../simulation.ts';
import { apiCall, guestPath, pickGuest, type Step } from './step.ts';

const maxSnapshots = 3;

/** For the disks of a VM, a directory storage supports snapshots only with qcow2, and btrfs only without. */
export const supportsSnapshots = ({ type, volids }: Guest): boolean =>
  type === 'lxc' ||
  Object.values(volids).every((volid) => volid.startsWith('pool:') !== volid.endsWith('.qcow2'));

const canTakeSnapshot = (guest: Guest): boolean =>
  guest.snapshots.size < maxSnapshots && supportsSnapshots(guest);

const hasSnapshot = ({ snapshots }: Guest): boolean => snapshots.size > 0;

export const snapshot: Step = async (simulation) => {
  const guest = pickGuest(simulation, canTakeSnapshot);
  if (guest) await snapshotGuest(simulation, guest);
};

export async function snapshotGuest(simulation: Simulation, guest: Guest): Promise<void> {
  // The name looks like that of an old snapshot of the guest's job.
  const snapname = `auto-job${guest.vmid}-20200101-${String(simulation.history.length + 1).padStart(6, '0')}`;
  const snapshots = new Map([...guest.snapshots, [snapname, guest.contents]]);
  await simulation.perform({
    kind: 'snapshot',
    ...apiCall(simulation, 'POST', `${guestPath(guest)}/snapshot`, { snapname }),
    faults: taskFaults,
    guest: { vmid: guest.vmid, expected: () => ({ ...guest, snapshots }) },
  });
}

export const rollBack: Step = async (simulation) => {
  const guest = pickGuest(simulation, hasSnapshot);
  if (guest) await rollBackGuest(simulation, guest);
};

export async function rollBackGuest(simulation: Simulation, guest: Guest): Promise<void> {
  const [name, contents] = simulation.random.pick([...guest.snapshots]);
  await simulation.perform({
    kind: 'roll back',
    ...apiCall(simulation, 'POST', `${guestPath(guest)}/snapshot/${name}/rollback`),
    faults: taskFaults,
    guest: {
      vmid: guest.vmid,
      expected: () => ({ ...guest, contents }),
      reattaches: true,
      leavesToSnapshots: true,
    },
    trash: { adds: 'rollback' },
  });
}

export const deleteSnapshot: Step = async (simulation) => {
  const guest = pickGuest(simulation, hasSnapshot);
  if (!guest) return;
  const name = simulation.random.pick([...guest.snapshots.keys()]);
  const snapshots = new Map([...guest.snapshots].filter(([other]) => other !== name));
  const call = apiCall(simulation, 'DELETE', `${guestPath(guest)}/snapshot/${name}`);
  await simulation.perform({
    kind: 'delete snapshot',
    ...call,
    faults: taskFaults,
    retry: call.run,
    guest: { vmid: guest.vmid, expected: () => ({ ...guest, snapshots }) },
  });
};

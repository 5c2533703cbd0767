/** Types and helpers shared by all steps. */
import type { Verb } from '../../../support/node/api-session.ts';
import type { Parameters } from '../../../support/node/http-client.ts';
import type { Action } from '../action.ts';
import { type FaultKind, s3Faults, taskFaults } from '../faults/injector.ts';
import type { BackupStorage, Guest, GuestType } from '../model.ts';
import type { Simulation } from '../simulation.ts';

/** Chooses and performs actions. Does nothing if the step is not possible in the current state. */
export type Step = (simulation: Simulation) => Promise<unknown>;

/** Few VMIDs, so that they are often reused. */
export const vmids: Readonly<Record<GuestType, readonly number[]>> = { qemu: [200, 201], lxc: [300, 301] };

export const guestPath = ({ type, vmid }: Pick<Guest, 'type' | 'vmid'>): string => `${type}/${vmid}`;

export const pickAny = <T>({ random }: Simulation, values: Iterable<T>): T | undefined =>
  random.pick([...values]);

export const pickGuest = (simulation: Simulation, isSuitable = (_: Guest) => true): Guest | undefined =>
  pickAny(simulation, [...simulation.model.guests.values()].filter(isSuitable));

/** Returns the part of an action that makes one API call. */
export const apiCall = (
  { environment }: Simulation,
  verb: Verb,
  path: string,
  parameters: Parameters = {},
): Pick<Action, 'description' | 'request' | 'run'> => ({
  description: [verb, path, ...Object.entries(parameters).map(([key, value]) => `${key}=${value}`)].join(' '),
  request: [verb, path, parameters],
  run: () => environment.client.run(verb, path, parameters),
});

/** Returns the faults for a task that reads `source` and writes `target`. Repetition gives a fault weight. */
export const faultsFor = (source: BackupStorage | undefined, target?: BackupStorage): FaultKind[] => [
  ...taskFaults,
  ...([source, target].includes('bucket') ? s3Faults.flatMap((fault) => Array(5).fill(fault)) : []),
  ...(target === 'archives' || target === 'store' ? Array(4).fill('full storage') : []),
];

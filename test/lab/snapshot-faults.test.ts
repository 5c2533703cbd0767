/**
 * Injects every kind of fault at every step of snapshots, rollbacks and suspend to disk. About 170 steps with
 * six faults each take 45 minutes, so this runs only with `./ryokan test exploration`.
 *
 * @module-tag safety
 */
import { afterAll, beforeAll, test } from 'vitest';
import { type Faults, faultActions, prepareFaults } from '../support/node/faults.ts';
import { injectFaultAtEachStep, type OperationName, operations } from '../support/vm/snapshot-faults.ts';
import { SnapshotGuest } from '../support/vm/snapshot-guest.ts';

let faults: Faults;
let guest: SnapshotGuest;

beforeAll(async () => {
  faults = await prepareFaults();
  guest = await SnapshotGuest.start(faults.env);
});
afterAll(async () => {
  await guest?.stop();
  await faults?.remove();
});

for (const name of Object.keys(operations) as OperationName[]) {
  for (const action of faultActions) {
    test(
      `${name}: recovers from the fault ${action} at every step`,
      () => injectFaultAtEachStep(guest, faults, name, action),
      3_600_000,
    );
  }
}

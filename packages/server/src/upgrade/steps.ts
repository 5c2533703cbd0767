/** The data upgrades, in the order in which they run. Add a new one at the end; see README.md. */
import type { UpgradeStep } from './step.ts';
import { relativeStoragePaths } from './steps/storage-paths.ts';
import { vmLogOwner } from './steps/vm-logs.ts';

export const upgradeSteps: readonly UpgradeStep[] = [
  // The essential steps come first, because the start waits for them without a time limit.
  vmLogOwner,
  relativeStoragePaths,
];

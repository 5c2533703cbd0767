/** The data upgrades, in the order in which they run. Add a new one at the end; see README.md. */

import type { UpgradeStep } from './step.ts';
import { addedBackupVolumes } from './steps/added-volumes.ts';
import { existingUses } from './steps/approvals.ts';
import { classDocuments } from './steps/classes.ts';
import { defaultBackupJob } from './steps/default-job.ts';
import { digestKey } from './steps/digest-key.ts';
import { guestUids } from './steps/guest-uids.ts';
import { mountParentMode } from './steps/mount-parent.ts';
import { leasedNatNames } from './steps/nat-names.ts';
import { backupRunRecords, clusterUpdateRecord, joinTokenRecords } from './steps/records.ts';
import { firstRecoveryKey } from './steps/recovery-key.ts';
import { setAsideLocations } from './steps/set-aside-locations.ts';
import { standbyRuns } from './steps/standby-runs.ts';
import { relativeStoragePaths } from './steps/storage-paths.ts';
import { outputInTasks } from './steps/task-output.ts';
import { undoRecords } from './steps/undo-records.ts';
import { unusedDiskSizes } from './steps/unused-sizes.ts';
import { vmLogOwner } from './steps/vm-logs.ts';
import { vmRunFiles } from './steps/vm-run-files.ts';

export const upgradeSteps: readonly UpgradeStep[] = [
  // The essential steps come first, because the start waits for them without a time limit.
  vmLogOwner,
  relativeStoragePaths,
  existingUses,
  mountParentMode(),
  // Recovery and the NAT bridge start after a limited wait, so these two come before the slow steps.
  undoRecords,
  leasedNatNames,
  backupRunRecords,
  joinTokenRecords,
  // `guestUids` skips a config with an invalid value.
  unusedDiskSizes,
  guestUids,
  clusterUpdateRecord,
  classDocuments,
  vmRunFiles(),
  defaultBackupJob,
  addedBackupVolumes,
  digestKey,
  outputInTasks,
  firstRecoveryKey,
  standbyRuns,
  setAsideLocations,
];

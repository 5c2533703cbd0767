/** Backups of containers: file trees in a tar archive, or as pxar in a datastore. */

import { lxcDriver } from '../../guests/lxc/driver.ts';
import type { BackupStrategy } from '../core/strategy.ts';
import { readAllMembers } from './archive-members.ts';
import { containerBootTester } from './boot-tester.ts';
import { containerFiles } from './container-files.ts';
import { prepareContainerDifferential } from './differential/prepare.ts';
import { containerRestorer } from './restore-container.ts';
import { containerWriter } from './writer.ts';

export const containerStrategy: BackupStrategy = {
  driver: lxcDriver,
  nameKey: 'hostname',
  writer: containerWriter,
  restorer: containerRestorer,
  prepareDifferential: prepareContainerDifferential,
  bootTester: containerBootTester,
  files: containerFiles,
  readToEnd: readAllMembers,
};

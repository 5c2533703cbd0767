/**
 * Tests the node-by-node upgrade of a cluster with HA guests.
 *
 * @module-tag safety
 */
import { describe } from 'vitest';
import { oldReleaseMissing } from '../../support/node/old-release.ts';
import { defineClusterUpgradeTests } from '../../support/upgrade/cluster-upgrade.ts';
import { previousRelease } from '../../support/upgrade/previous-release.ts';

const missing = await oldReleaseMissing(previousRelease);

describe.skipIf(missing !== undefined)(
  `cluster of the previous release${missing ? ` (${missing})` : ''}`,
  () => defineClusterUpgradeTests(previousRelease),
);

/**
 * Tests data format 3 with a rolling upgrade with HA guests.
 *
 * @module-tag safety
 */
import { describe } from 'vitest';
import { oldReleaseMissing, releaseCommits } from '../../support/node/old-release.ts';
import { defineClusterUpgradeTests } from '../../support/upgrade/cluster-upgrade.ts';

const missing = await oldReleaseMissing(releaseCommits.format3);

describe.skipIf(missing !== undefined)(`cluster of release ce00d67d${missing ? ` (${missing})` : ''}`, () =>
  defineClusterUpgradeTests(releaseCommits.format3),
);

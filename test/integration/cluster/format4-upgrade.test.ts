/**
 * Tests data format 4 with a rolling upgrade with HA guests.
 *
 * @module-tag safety
 */
import { describe } from 'vitest';
import { oldReleaseMissing, releaseCommits } from '../../support/node/old-release.ts';
import { defineClusterUpgradeTests } from '../../support/upgrade/cluster-upgrade.ts';

const missing = await oldReleaseMissing(releaseCommits.format4);

describe.skipIf(missing !== undefined)(`cluster of release df0cbc99${missing ? ` (${missing})` : ''}`, () =>
  defineClusterUpgradeTests(releaseCommits.format4),
);

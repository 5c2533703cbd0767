/**
 * Tests data format 3 with the upgrade of a single node.
 *
 * @module-tag safety
 */
import { describe } from 'vitest';
import { oldReleaseMissing, releaseCommits } from '../../support/node/old-release.ts';
import { defineNodeUpgradeTests } from '../../support/upgrade/node-upgrade.ts';

const missing = await oldReleaseMissing(releaseCommits.format3);

describe.skipIf(missing !== undefined)(`node of release ce00d67d${missing ? ` (${missing})` : ''}`, () =>
  defineNodeUpgradeTests(releaseCommits.format3),
);

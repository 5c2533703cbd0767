/**
 * Tests data format 4 with the upgrade of a single node.
 *
 * @module-tag safety
 */
import { describe } from 'vitest';
import { oldReleaseMissing, releaseCommits } from '../../support/node/old-release.ts';
import { defineNodeUpgradeTests } from '../../support/upgrade/node-upgrade.ts';

const missing = await oldReleaseMissing(releaseCommits.format4);

describe.skipIf(missing !== undefined)(`node of release df0cbc99${missing ? ` (${missing})` : ''}`, () =>
  defineNodeUpgradeTests(releaseCommits.format4),
);

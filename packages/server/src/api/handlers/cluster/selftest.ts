/** Handlers for the self-test. */
import {
  selftestFileCreate,
  selftestFilesRemove,
  selftestLatency,
  selftestPlan,
  selftestReport,
  selftestStart,
} from '@ryokan/api/methods/cluster/selftest.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import type { Services } from '../../../node/services.ts';
import { buildImage, measureLatency, removeRunFiles } from '../../../procedures/selftest/node-files.ts';
import { assertValidSelection, planSelftest } from '../../../procedures/selftest/plan.ts';
import { plannedRow, readReport } from '../../../procedures/selftest/report.ts';
import { assertNoSelftestRuns, runSelftest } from '../../../procedures/selftest/run.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function selftestHandlers(table: HandlerTable, services: Services): void {
  const { paths } = services;
  table.on(selftestReport, () => readReport(services));
  table.on(selftestPlan, async (selection, { signal }) =>
    (await planSelftest(services, selection, signal)).steps.map(plannedRow),
  );
  table.onTask(selftestStart, {
    async check(selection) {
      await assertValidSelection(services, selection);
      assertNoSelftestRuns(services);
    },
    run: (selection, task) => runSelftest(services, selection, task),
  });
  const dryRun = (effect: string) => ({ plan: () => void skipInDryRun(effect) });
  const writes = dryRun('writes a temporary file');
  table.on(selftestFileCreate, ({ id, image }) => buildImage(paths, id, image), writes);
  table.on(selftestLatency, ({ id }) => measureLatency(paths, id), writes);
  table.on(
    selftestFilesRemove,
    ({ id }) => removeRunFiles(paths, id).then(() => null),
    dryRun('removes temporary files'),
  );
}

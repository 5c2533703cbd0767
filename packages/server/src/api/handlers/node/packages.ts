/** Handlers for the Debian packages and the apt repositories of a node. */

import { release } from 'node:os';
import type { ParamsOf } from '@ryokan/api/method.ts';
import {
  nodeAptChangelog,
  nodeAptHistory,
  nodeAptInstalledChangelog,
  nodeAptTermlog,
  nodeAptTransactionChangelogs,
  nodeAptUpdateChangelogs,
} from '@ryokan/api/methods/node/package-history.ts';
import {
  nodeAptAcceptKernel,
  nodeAptCleanup,
  nodeAptCleanupPlan,
  nodeAptIndex,
  nodeAptLastCheck,
  nodeAptReadiness,
  nodeAptRefresh,
  nodeAptRetryKernel,
  nodeAptStatus,
  nodeAptUpdates,
  nodeAptUpgrade,
  nodeAptVersions,
} from '@ryokan/api/methods/node/packages.ts';
import {
  nodeAptRepositories,
  nodeAptRepositoryAdd,
  nodeAptRepositoryChange,
} from '@ryokan/api/methods/node/repositories.ts';
import { authorizeOverride } from '../../../ceph/safety/ask.ts';
import { updateIfSpare } from '../../../ceph/safety/node-downtime.ts';
import { runningVersion } from '../../../host/version.ts';
import type { Services } from '../../../node/services.ts';
import { assertManagesPackages } from '../../../procedures/updates/apt.ts';
import {
  downloadChangelog,
  entriesBetween,
  installedChangelog,
  parseChangelog,
  transactionChangelogs,
  updateChangelogs,
} from '../../../procedures/updates/changelogs.ts';
import { cleanUp, planCleanup } from '../../../procedures/updates/cleanup.ts';
import { AptHistory } from '../../../procedures/updates/history.ts';
import { assertNotInstalling, installUpdates, isInstalling } from '../../../procedures/updates/install.ts';
import { decideKernel } from '../../../procedures/updates/kernel-trial/trial.ts';
import { machinePackages } from '../../../procedures/updates/packages.ts';
import { readLastCheck } from '../../../procedures/updates/plan-cache.ts';
import { readRefreshState, refreshLists } from '../../../procedures/updates/refresh.ts';
import { Repositories } from '../../../procedures/updates/repositories.ts';
import { readiness, updateStatus } from '../../../procedures/updates/status.ts';
import { childrenOf } from '../../directory.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function packageTaskHandlers(table: HandlerTable, services: Services): void {
  table.onTask(nodeAptRefresh, {
    check: () => assertManagesPackages(services),
    run: (params, task) => refreshLists(services, params, task),
  });
  table.onTask(nodeAptCleanup, {
    check() {
      assertManagesPackages(services);
      assertNotInstalling(services);
    },
    run: (params, task) => cleanUp(services, params, task),
  });
  table.onTask(nodeAptUpgrade, {
    check({ override }, { user }) {
      authorizeOverride(user, override);
      assertManagesPackages(services);
      assertNotInstalling(services);
    },
    run(params, task) {
      const install = () => installUpdates(services, params, task);
      if (params['download-only']) return install();
      const packages = async () => {
        // apt cannot plan after an interrupted installation, which the update must still be able to complete.
        const plan = await machinePackages.refreshPlan(services.paths).catch(() => undefined);
        return plan ? [...plan.updates.map(({ Package }) => Package), ...plan.removals] : ['ceph-base'];
      };
      return updateIfSpare(services, { override: params.override, packages }, task, install);
    },
  });
}

export function packageHandlers(table: HandlerTable, services: Services): void {
  table.on(nodeAptIndex, () => childrenOf(nodeAptIndex, 'id'));
  table.on(nodeAptUpdates, async () => {
    const announced = new Map(Object.entries(readRefreshState(services.paths).announced ?? {}));
    return (await machinePackages.updates(services.paths)).map((update) => {
      const NotifyStatus = announced.get(update.Package);
      return NotifyStatus === undefined ? update : { ...update, NotifyStatus };
    });
  });
  table.on(nodeAptLastCheck, () => readLastCheck(services.paths));
  table.on(nodeAptVersions, async () =>
    (await machinePackages.versions(services.paths)).map((row) =>
      row.Package === 'ryokan' ? { ...row, RunningKernel: release(), ManagerVersion: runningVersion } : row,
    ),
  );
  table.on(nodeAptStatus, () => updateStatus(services));
  table.on(nodeAptCleanupPlan, () => planCleanup());
  table.on(nodeAptReadiness, () => readiness(services));
  kernelHandlers(table, services);
  historyHandlers(table, services);
  repositoryHandlers(table, services);
}

function kernelHandlers(table: HandlerTable, services: Services): void {
  const decide = async (decision: 'retry' | 'accept') => {
    assertManagesPackages(services);
    await decideKernel(decision);
  };
  table.on(nodeAptRetryKernel, () => decide('retry').then(() => null), { plan: () => decide('retry') });
  table.on(nodeAptAcceptKernel, () => decide('accept').then(() => null), { plan: () => decide('accept') });
}

function historyHandlers(table: HandlerTable, services: Services): void {
  const history = new AptHistory();
  table.on(nodeAptHistory, (filter) => history.list(filter, isInstalling(services.paths)));
  table.on(nodeAptTermlog, (params) => history.terminalOutput(params, params.format === 'styled'));
  table.on(nodeAptChangelog, ({ name, version }) => downloadChangelog(services, name, version));
  table.on(nodeAptUpdateChangelogs, () => updateChangelogs(services));
  table.on(nodeAptTransactionChangelogs, async (params) =>
    transactionChangelogs(await history.require(params)),
  );
  table.on(nodeAptInstalledChangelog, async ({ name, 'since-version': from, 'to-version': to }) => {
    return entriesBetween(parseChangelog(await installedChangelog(name)), from, to).entries;
  });
}

function repositoryHandlers(table: HandlerTable, services: Services): void {
  const repositories = new Repositories();
  const edit = async (work: () => Promise<void>) => {
    assertManagesPackages(services);
    await services.locks.with('apt-sources', work);
  };
  const add = ({ handle, digest }: ParamsOf<typeof nodeAptRepositoryAdd>) =>
    edit(() => repositories.add(handle, digest));
  const change = ({ path, index, enabled, digest }: ParamsOf<typeof nodeAptRepositoryChange>) =>
    edit(() => repositories.change(path, index, enabled, digest));
  table.on(nodeAptRepositories, () => repositories.listChecked());
  table.on(nodeAptRepositoryAdd, (params) => add(params).then(() => null), { plan: add });
  table.on(nodeAptRepositoryChange, (params) => change(params).then(() => null), { plan: change });
}

/** Handlers for installing Ceph, setting it up on the whole cluster and removing it. */

import {
  cephInstall,
  cephInventory,
  cephProbe,
  cephPurge,
  cephSetupDiscard,
  cephSetupPlan,
  cephSetupStart,
  cephSetupState,
} from '@ryokan/api/methods/ceph/setup.ts';
import { rootUser } from '../../../access/user-config.ts';
import { readInventory } from '../../../ceph/setup/inventory.ts';
import { planResult } from '../../../ceph/setup/plan.ts';
import { probePeer } from '../../../ceph/setup/probe.ts';
import { checkPurge, purgeCeph } from '../../../ceph/setup/purge.ts';
import { assertSetupNotRunning, writeSetupRecord } from '../../../ceph/setup/record.ts';
import { checkSetup, makePlan, readSetupState, runSetup } from '../../../ceph/setup/run.ts';
import { clusterClient } from '../../../cluster/rpc/cluster-client.ts';
import type { Services } from '../../../node/services.ts';
import { assertManagesPackages } from '../../../procedures/updates/apt.ts';
import { installCeph } from '../../../procedures/updates/ceph-packages.ts';
import { assertNotInstalling } from '../../../procedures/updates/install.ts';
import type { HandlerTable } from '../../handler-table.ts';

/** The setup waits for many short tasks, so it polls more often than a cluster update. */
const pollMs = 400;

export function cephSetupHandlers(table: HandlerTable, services: Services): void {
  const { store } = services;
  const clientFor = ({ signal, user }: { readonly signal: AbortSignal; readonly user: string }) =>
    clusterClient(services, { signal, user, pollMs });

  table.on(cephInventory, () => readInventory(services));
  table.on(cephProbe, async ({ peer, address }) => ({ result: await probePeer(services, peer, address) }));
  table.onTask(cephInstall, {
    check() {
      assertManagesPackages(services);
      assertNotInstalling(services);
    },
    run: (params, task) => installCeph(services, params, task),
  });
  table.on(cephSetupState, (_params, call) => readSetupState(services, clientFor(call)));
  table.on(cephSetupPlan, async (choices, call) =>
    planResult((await makePlan(services, clientFor(call), choices)).plan),
  );
  table.onTask(cephSetupStart, {
    check: (params, call) => checkSetup(services, clientFor(call), params),
    run(params, task) {
      const asRoot = clientFor({ signal: task.signal, user: rootUser });
      return runSetup(services, { asUser: clientFor(task), asRoot }, params, task);
    },
  });
  table.on(cephSetupDiscard, async (_params, call) => {
    await assertSetupNotRunning(store, clientFor(call));
    await writeSetupRecord(store, undefined, call.user);
    return null;
  });
  table.onTask(cephPurge, {
    check: (params, call) => checkPurge(services, clientFor(call), params),
    run: (params, task) => purgeCeph(services, clientFor(task), params, task),
  });
}

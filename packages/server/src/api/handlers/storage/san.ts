/** Handlers for the SAN and its multipath settings. */
import { RyokanError } from '@ryokan/api/errors.ts';
import {
  multipathCreate,
  multipathDelete,
  multipathIndex,
  multipathList,
  multipathOverridesRead,
  multipathOverridesUpdate,
  multipathRead,
  multipathUpdate,
} from '@ryokan/api/methods/storage/multipath.ts';
import {
  clusterSanIndex,
  clusterSanStatus,
  type SanLun,
  sanGrow,
  sanIndex,
  sanIscsiIndex,
  sanIscsiStatus,
  sanIscsiTargets,
  sanLuns,
  sanNvmeControllers,
  sanNvmeDisconnect,
  sanNvmeIndex,
  sanNvmeStatus,
  sanProbe,
  sanReport,
  sanRescan,
  sanSetup,
  sanTestReservations,
} from '@ryokan/api/methods/storage/san.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import { clusterClient } from '../../../cluster/rpc/cluster-client.ts';
import { sectionsDigest } from '../../../config-store/documents/section-document.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { missingToolText } from '../../../host/process/tools.ts';
import type { Services } from '../../../node/services.ts';
import {
  assertCanDisconnect,
  listControllers,
  listIscsiTargets,
} from '../../../procedures/san/connections.ts';
import { growStorage } from '../../../procedures/san/grow.ts';
import { listLuns } from '../../../procedures/san/luns.ts';
import { probe } from '../../../procedures/san/probe.ts';
import { rescan } from '../../../procedures/san/rescan.ts';
import { checkSetup, setUpSan } from '../../../procedures/san/setup.ts';
import { requireReservationPeers, testReservations } from '../../../procedures/san/test-reservations.ts';
import { assertOwnsSan } from '../../../storage/hardware/san/apply.ts';
import { readClusterStatus } from '../../../storage/hardware/san/cluster-status.ts';
import { nvmeProblem, readInitiator } from '../../../storage/hardware/san/initiator.ts';
import {
  createEntry,
  entriesPath,
  noEntryError,
  overridesPath,
  readEntries,
  readOverrides,
  removeEntry,
  updateEntry,
  writeOverrides,
} from '../../../storage/hardware/san/multipath-config.ts';
import { disconnectController } from '../../../storage/hardware/san/nvme.ts';
import { readReport } from '../../../storage/hardware/san/report.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { Coalescer } from '../../../util/coalesce.ts';
import { childrenOf } from '../../directory.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';

export function sanHandlers(table: HandlerTable, services: Services): void {
  for (const index of [multipathIndex, clusterSanIndex]) table.on(index, () => childrenOf(index, 'name'));
  for (const index of [sanIndex, sanIscsiIndex, sanNvmeIndex])
    table.on(index, () => childrenOf(index, 'name'));
  multipathHandlers(table, services);
  stateHandlers(table, services);
  taskHandlers(table, services);
}

function multipathHandlers(table: HandlerTable, { store }: Services): void {
  table.on(multipathList, () => readEntries(store));
  table.on(multipathRead, ({ wwid }) => {
    const entry = readEntries(store).find((candidate) => candidate.wwid === wwid);
    if (!entry) throw noEntryError(wwid);
    return { ...entry, digest: sectionsDigest(store, entriesPath) };
  });
  table.on(multipathCreate, async ({ digest, ...entry }, call) => {
    await createEntry(store, entry, { author: call.user, digest });
    return null;
  });
  table.on(multipathUpdate, async ({ digest, delete: remove = '', ...entry }, call) => {
    await updateEntry(store, entry, splitList(remove), { author: call.user, digest });
    return null;
  });
  table.on(multipathDelete, async ({ wwid, digest }, call) => {
    await removeEntry(store, wwid, { author: call.user, digest });
    return null;
  });
  table.on(multipathOverridesRead, () => ({
    overrides: readOverrides(store),
    digest: sectionsDigest(store, overridesPath),
  }));
  table.on(multipathOverridesUpdate, async ({ overrides = '', digest }, call) => {
    await writeOverrides(store, overrides, { author: call.user, digest });
    return null;
  });
}

const shownTo = (call: Call, luns: readonly SanLun[]): SanLun[] =>
  luns.map(({ 'used-by-guest': vmid, ...lun }) =>
    vmid !== undefined && call.can(`/vms/${vmid}`, ['VM.Audit']) ? { ...lun, 'used-by-guest': vmid } : lun,
  );

function stateHandlers(table: HandlerTable, services: Services): void {
  const listings = new Coalescer<SanLun[]>();
  table.on(clusterSanStatus, () => readClusterStatus(services));
  table.on(sanReport, () => readReport(services));
  table.on(sanLuns, async (_params, call) => shownTo(call, await listings.run('', () => listLuns(services))));
  table.on(sanIscsiTargets, () => listIscsiTargets(services));
  table.on(sanNvmeControllers, () => listControllers(services));
  table.on(sanIscsiStatus, () => {
    const { iscsiName, iscsiAlias } = readInitiator();
    const supported = missingToolText('iscsiadm') ? (0 as const) : (1 as const);
    return { supported, 'initiator-name': iscsiName, 'initiator-alias': iscsiAlias };
  });
  table.on(sanNvmeStatus, () => {
    const [{ hostNqn, hostId }, error] = [readInitiator(), nvmeProblem()];
    const supported = error ? (0 as const) : (1 as const);
    return { supported, 'host-nqn': hostNqn, 'host-id': hostId, ...withTexts({ error }) };
  });
  table.on(
    sanProbe,
    async (request, call) => {
      assertOwnsSan(services);
      const { targets, luns } = await probe(services, request);
      return { targets, luns: luns && shownTo(call, luns) };
    },
    { plan: () => void skipInDryRun('connects to the array and lists its LUNs') },
  );
}

function taskHandlers(table: HandlerTable, services: Services): void {
  const clientOf = ({ user, signal }: TaskContext) => clusterClient(services, { user, signal, pollMs: 500 });
  table.onTask(sanNvmeDisconnect, {
    async check(params) {
      assertOwnsSan(services);
      await assertCanDisconnect(params);
    },
    run: (params) =>
      services.locks.with('san-connection', async () => {
        await assertCanDisconnect(params);
        await disconnectController(params.controller);
      }),
  });
  table.onTask(sanRescan, {
    check: () => assertOwnsSan(services),
    run: (_params, task) => rescan(services, task),
  });
  table.onTask(sanSetup, {
    check(request, call) {
      // As with wiping a local disk.
      if (request.erase !== undefined && !call.isRoot)
        throw new RyokanError('forbidden', msg`[san.eraseNeedsRoot] only root@pam can erase a LUN`);
      checkSetup(services, request);
    },
    run: (request, task) => setUpSan(services, request, clientOf(task), task),
  });
  table.onTask(sanTestReservations, {
    check: ({ storage }) => void requireReservationPeers(services, storage),
    run: ({ storage }, task) => testReservations(services, storage, task),
  });
  table.onTask(sanGrow, {
    check: ({ storage }) => void services.storage.config(storage),
    run: ({ storage }, task) => growStorage(services, storage, clientOf(task), task),
  });
}

/** Handlers that list and remove what can be reclaimed, and adopt backups. */

import {
  adoptBackups,
  adoptionPreview,
  reclaimable,
  reclaimCandidates,
  reclaimVolume,
} from '@ryokan/api/methods/storage/reclaim.ts';
import { msg } from '@ryokan/api/text.ts';
import { readMembers } from '../../../cluster/members-document.ts';
import { clusterClient } from '../../../cluster/rpc/cluster-client.ts';
import { reportConsequences, skipInDryRun } from '../../../config-store/dry-run.ts';
import { withPreloadedGuests } from '../../../config-store/preloaded.ts';
import { planDisposal, reportDisposal } from '../../../guests/core/trash/move-in.ts';
import type { Services } from '../../../node/services.ts';
import { adopt, planAdoption } from '../../../reclaim/adoption.ts';
import { uncoveredBackups } from '../../../reclaim/backups.ts';
import { reclaimableDisks, snapshotSizes } from '../../../reclaim/disks.ts';
import { assertReclaimable, removeReclaimable } from '../../../reclaim/remove.ts';
import { mergeReports, type ReclaimContext, reclaimReport } from '../../../reclaim/report.ts';
import { PageQueries } from '../../../storage/core/activation/page-queries.ts';
import { contentOf } from '../../../storage/core/config/storage-config.ts';
import { mayReadVolume } from '../../../storage/core/volume-access.ts';
import { removalTaskId, volumeIdOf } from '../../../storage/core/volume-requests.ts';
import { isLeftoverId } from '../../../storage/deletion/kept-leftovers.ts';
import { withTimeLimit } from '../../../util/timeout.ts';
import { reportVolumeDeletion } from '../../consequences/volumes.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { filterOwnBackups } from '../../policy/backup-access.ts';

export function reclaimHandlers(table: HandlerTable, services: Services): void {
  const pages = new PageQueries(services.storage);
  const contextOf = (call: Call): ReclaimContext => ({
    store: services.store,
    paths: services.paths,
    settings: services.settings,
    nodes: [...new Set([services.settings.node, ...Object.keys(readMembers(services.store)?.nodes ?? {})])],
    caller: call,
    clientFor: (timeoutMs) =>
      clusterClient(services, { user: call.user, signal: withTimeLimit(call.signal, timeoutMs) }),
  });
  table.on(reclaimable, (params, call) =>
    reclaimReport(contextOf(call), { snapshotDays: params['snapshot-days'] }),
  );
  table.on(reclaimCandidates, async ({ storage }, call) => {
    const disks = await pages.whileResponding(storage, reclaimableDisks(services, call, storage));
    const copies = await pages.whileResponding(storage, snapshotSizes(services, call, storage));
    const sizes = copies.length > 0 && { copies };
    // Without the content type, the backups are those of another host, as on the storage of adopted guests.
    if (!contentOf(services.storage.config(storage), ['backup']).includes('backup'))
      return { ...disks, ...sizes };
    const backups = await services.storage.list(storage, { content: 'backup' });
    const readable = backups.filter((volume) => mayReadVolume(call, { ...volume, storage }));
    const view = { ...services, store: withPreloadedGuests(services.store) };
    const own = await filterOwnBackups(view, call, readable);
    return { ...mergeReports([disks, await uncoveredBackups(view, call, storage, own)]), ...sizes };
  });
  table.onTask(reclaimVolume, {
    taskId: removalTaskId,
    check: (params, call) =>
      assertReclaimable(contextOf(call), services, volumeIdOf(params).volid, params['unknown-origin']),
    async plan(params, call) {
      const { volid } = volumeIdOf(params);
      if (isLeftoverId(volid))
        return void reportConsequences([{ action: 'delete', kind: 'volume', id: volid, name: volid }]);
      const volume = await services.storage.info(volid);
      if (volume.content === 'backup' || volume.setAside)
        return reportVolumeDeletion(services, volume, call.signal);
      reportDisposal(await planDisposal(services, [volid]), volume.vmid);
    },
    async run(params, task) {
      const { volid } = volumeIdOf(params);
      await removeReclaimable(services, volid, task);
      task.log(msg`[storage.volumeRemoved] removed volume '${volid}'`);
    },
  });

  table.on(
    adoptionPreview,
    async (params, call) => (await planAdoption(services, params, call.signal)).preview,
  );
  table.on(
    adoptBackups,
    (params, call) => {
      call.authorize(`/vms/${params.vmid}`, ['VM.Backup']);
      return adopt(services, params, call.signal);
    },
    {
      async plan(params, call) {
        call.authorize(`/vms/${params.vmid}`, ['VM.Backup']);
        for (const { volid, mark } of (await planAdoption(services, params, call.signal)).preview.backups)
          skipInDryRun(`adopts '${volid}', which the next prune ${mark}s`);
      },
    },
  );
}

/** Handler for the task that releases guests to a second site. */
import type { ParamsOf } from '@ryokan/api/method.ts';
import { siteRelease } from '@ryokan/api/methods/sites/sites.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { guestsKeptRunning } from '../../../ha/kept-running.ts';
import type { Services } from '../../../node/services.ts';
import { backUpBeforeRelease, planRelease, releaseGuests } from '../../../sites/release.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { authorizeGuests } from '../../policy/guest-list.ts';

export function siteReleaseHandler(table: HandlerTable, services: Services): void {
  const planOf = ({ site, vmid, storage }: ParamsOf<typeof siteRelease>) =>
    planRelease(services.store, {
      site,
      storage,
      vmids: vmid === undefined ? undefined : [...new Set(splitList(vmid).map(Number))],
    });
  table.onTask(siteRelease, {
    check(params, call) {
      const { vmids, storage } = planOf(params);
      for (const privilege of ['VM.PowerMgmt', 'VM.Backup'] as const) authorizeGuests(call, vmids, privilege);
      call.authorize(`/storage/${storage}`, ['Datastore.AllocateSpace']);
    },
    plan(params) {
      for (const vmid of planOf(params).vmids)
        skipInDryRun(`${params['backup-only'] ? '' : 'shuts down, locks and '}backs up guest ${vmid}`);
    },
    run: (params, task) =>
      params['backup-only']
        ? backUpBeforeRelease(services, planOf(params), task)
        : releaseGuests(services, planOf(params), guestsKeptRunning(services), task),
  });
}

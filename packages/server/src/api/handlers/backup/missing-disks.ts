/** Handlers that plan and restore the missing disks of all guests. */
import type { ParamsOf } from '@ryokan/api/method.ts';
import { missingDisksPlan, missingDisksRestore } from '@ryokan/api/methods/backup/missing-disks.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { type AnyText, withTexts } from '@ryokan/api/text.ts';
import { describeGuest, planRecovery, type RecoveryContext } from '../../../backup/restore/missing/plan.ts';
import { runRecovery, summaryOf } from '../../../backup/restore/missing/run.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import type { Services } from '../../../node/services.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { bandwidthLimitFor } from '../../policy/bandwidth-limit.ts';

type Selection = ParamsOf<typeof missingDisksPlan>;

const vmidsOf = ({ vms }: Selection) => (vms === undefined ? undefined : new Set(splitList(vms).map(Number)));

export function missingDisksHandlers(table: HandlerTable, services: Services): void {
  const contextOf = (
    params: Selection,
    { user, signal }: Pick<Call, 'user' | 'signal'>,
    warn: RecoveryContext['warn'],
  ): RecoveryContext => ({
    services,
    signal,
    warn,
    vmids: vmidsOf(params),
    targetStorage: params['target-storage'],
    mayRestore: (vmid) =>
      user === 'root@pam' || services.access.privileges(user, `/vms/${vmid}`).has('VM.Backup'),
  });
  const check = (params: Selection, call: Call) => {
    for (const vmid of vmidsOf(params) ?? []) call.authorize(`/vms/${vmid}`, ['VM.Backup']);
    const storage = params['target-storage'];
    if (storage === undefined) return;
    call.authorize(`/storage/${storage}`, ['Datastore.AllocateSpace']);
    services.storage.config(storage);
  };

  table.on(missingDisksPlan, async (params, call) => {
    check(params, call);
    const warnings: AnyText[] = [];
    const guests = await planRecovery(contextOf(params, call, (text) => warnings.push(text)));
    return { guests: guests.map(describeGuest), warnings: warnings.map((message) => withTexts({ message })) };
  });
  table.onTask(missingDisksRestore, {
    check,
    async plan(params, call) {
      const report = (text: AnyText) => void skipInDryRun(String(text));
      for (const guest of await planRecovery(contextOf(params, call, report))) report(summaryOf(guest));
    },
    run: (params, task) =>
      runRecovery(
        {
          ...contextOf(params, task, (text) => task.warn(text)),
          mayAcceptDisk: services.access.privileges(task.user, '/storage').has('Datastore.Allocate'),
          start: params.start === true,
          limitFor: bandwidthLimitFor(services, task.user, 'restore', undefined),
        },
        task,
      ),
  });
}

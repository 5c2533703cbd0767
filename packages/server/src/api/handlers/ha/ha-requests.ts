/** Tasks that submit requests to the HA manager. */
import { haRequestMigrate, haRequestStart, haRequestStop } from '@ryokan/api/methods/ha/ha-requests.ts';
import { msg } from '@ryokan/api/text.ts';
import { changeResource, configuredSid, queueCommands, stopResource } from '../../../ha/documents.ts';
import type { Services } from '../../../node/services.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function haRequestHandlers(table: HandlerTable, { store }: Services): void {
  const sidOf = (vmid: number) => configuredSid(store, String(vmid));
  const check = ({ vmid }: { readonly vmid: number }) => void sidOf(vmid);
  table.onTask(haRequestStart, {
    check,
    async run({ vmid }, task) {
      task.log(msg('ha.requestsStart')`Requesting HA start for guest ${vmid}`);
      await changeResource(store, sidOf(vmid), { state: 'started' }, { author: task.user });
    },
  });
  table.onTask(haRequestStop, {
    check,
    async run({ vmid, timeout }, task) {
      task.log(msg('ha.requestsStop')`Requesting HA stop for guest ${vmid}`);
      await stopResource(store, sidOf(vmid), timeout, task.user);
    },
  });
  table.onTask(haRequestMigrate, {
    check,
    async run({ vmid, target }, task) {
      task.log(msg('ha.requestsMigration')`Requesting HA migration for guest ${vmid} to node ${target}`);
      await queueCommands(store, [{ kind: 'migrate', sid: sidOf(vmid), node: target }], task.user);
    },
  });
}

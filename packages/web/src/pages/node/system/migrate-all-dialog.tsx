import { bulkMigrate, nodeMigrateall } from '@ryokan/api/methods/guests/bulk-action.ts';
import { lxcMigratePrecondition } from '@ryokan/api/methods/migration/lxc-migration.ts';
import type { MigrationOutlook } from '@ryokan/api/methods/migration/outlook.ts';
import { migrationOutlook } from '@ryokan/api/methods/migration/outlook.ts';
import { qemuMigratePrecondition } from '@ryokan/api/methods/migration/qemu-migration.ts';
import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { guestDisplayName } from '../../../api/guest-kinds.ts';
import { useResources } from '../../../api/hooks.ts';
import { useNodesInMaintenance } from '../../../api/maintenance.ts';
import { canOnGuest, useCan } from '../../../api/privileges.ts';
import { requestOf } from '../../../api/request.ts';
import type { Guest, Resource } from '../../../api/rows.ts';
import { api } from '../../../api/session.ts';
import { useUnseen } from '../../../api/visibility.ts';
import { useChoice } from '../../../forms/core/shown-state.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, SelectField } from '../../../forms/fields.tsx';
import { type Check, FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';

/** Each check is an API call, so the guests beyond this number are checked only by the migration itself. */
const maxChecked = 40;
const parallelChecks = 4;
const maxNamed = 5;

async function preflight({ type, node, vmid }: Guest, signal: AbortSignal): Promise<MigrationOutlook> {
  const method = type === 'lxc' ? lxcMigratePrecondition : qemuMigratePrecondition;
  return migrationOutlook(await api.call(method, { node, vmid }, { signal }));
}

/** Returns the results by VMID. A guest whose check has failed has no entry. */
function usePreflights(node: string | undefined, guests: readonly Guest[]) {
  return useQuery({
    queryKey: ['migrate-all-preflight', node],
    gcTime: 0,
    queryFn: async ({ signal }) => {
      const results: Record<number, MigrationOutlook | undefined> = {};
      const queue = guests.slice(0, maxChecked);
      const work = async () => {
        for (let guest = queue.shift(); guest && !signal.aborted; guest = queue.shift())
          results[guest.vmid] = await preflight(guest, signal).catch(() => undefined);
      };
      await Promise.all(Array.from({ length: parallelChecks }, work));
      return results;
    },
  }).data;
}

export const isActive = (guest: Guest): boolean => guest.status !== 'stopped';
const freeMemory = ({ maxmem = 0, mem = 0 }: Resource) => maxmem - mem;

/** Migrates the guests of `node`, or a selection of guests from any nodes. */
export default function MigrateAllDialog(props: {
  node?: string;
  guests: readonly Guest[];
  onClose: () => void;
}) {
  const { node } = props;
  const t = useT();
  const unseenGuests = useUnseen('guests');
  const format = useFormat();
  const can = useCan();
  const inMaintenance = useNodesInMaintenance();
  const targets = useResources()
    .rows.filter((row) => row.type === 'node' && row.status === 'online' && row.node !== node)
    .filter((row) => !inMaintenance.includes(row.node ?? ''))
    .filter((row) => node || props.guests.some((guest) => guest.node !== row.node));
  // Chosen once, so that the target does not change with the usage while the dialog is open.
  const [roomiest] = useState(() => [...targets].sort((a, b) => freeMemory(b) - freeMemory(a))[0]?.node);
  const [target, setTarget] = useChoice(
    targets.map((row) => row.node ?? ''),
    roomiest,
  );
  const [{ withStopped }, bind] = useFields({ withStopped: true });
  const guests = props.guests.filter((guest) => guest.node !== target && (withStopped || isActive(guest)));
  const found = usePreflights(node, props.guests);

  const blocked = guests.filter(
    (guest) =>
      guest.lock ||
      guest.status === 'unknown' ||
      !canOnGuest(can, guest, 'VM.Migrate') ||
      found?.[guest.vmid]?.targets.includes(target) === false,
  );
  const moving = guests.filter((guest) => !blocked.includes(guest));
  const needed = moving.filter(isActive).reduce((sum, guest) => sum + (guest.memhost ?? guest.mem ?? 0), 0);
  const targetRow = targets.find((row) => row.node === target);
  const names = (list: readonly Guest[]) => {
    const named = list.slice(0, maxNamed).map(guestDisplayName).join(', ');
    return list.length > maxNamed
      ? t('system.andMore', { guests: named, number: list.length - maxNamed })
      : named;
  };
  const checks: Check[] = [];
  const note = (state: Check['state'], list: readonly Guest[], text: (guests: string) => string) => {
    if (list.length > 0) checks.push({ state, text: text(names(list)) });
  };
  if (!targetRow) checks.push({ state: 'error', text: t('system.migrateNoTarget') });
  else if (guests.length === 0)
    checks.push({ state: 'error', text: unseenGuests?.text ?? t('system.migrateNoGuests') });
  else if (found) {
    if (targetRow.maxmem && needed > freeMemory(targetRow))
      checks.push({
        state: 'warning',
        text: t('system.migrateMemory', { node: target, needed: format.bytes(needed) }),
      });
    note(moving.length > 0 ? 'warning' : 'error', blocked, (guests) =>
      t('system.migrateBlocked', { node: target, guests }),
    );
    const restarted = moving.filter((guest) => guest.type === 'lxc' && isActive(guest));
    note('warning', restarted, (guests) => t('system.migrateRestarts', { guests }));
    const copied = moving.filter((guest) => found[guest.vmid]?.disks.length);
    note('info', copied, (guests) => t('system.migrateDisks', { guests }));
    const unchecked = moving.filter((guest) => found[guest.vmid]?.unchecked.includes(target) ?? true);
    note('info', unchecked, (guests) => t('system.migrateUnchecked', { guests }));
  }
  return (
    <FormDialog
      title={
        node ? t('system.migrateTitle', { node }) : t('system.migrateSubmit', { count: props.guests.length })
      }
      submit={t('system.migrateSubmit', { count: moving.length })}
      ready={target !== ''}
      checks={checks}
      checking={found === undefined}
      failed=""
      onClose={props.onClose}
      request={
        node === undefined
          ? requestOf(bulkMigrate, { target, vms: moving.map(({ vmid }) => vmid), 'with-local-disks': true })
          : requestOf(nodeMigrateall, {
              node,
              target,
              vms: moving.map(({ vmid }) => vmid).join(','),
              'with-local-disks': true,
            })
      }
    >
      <SelectField
        id="target"
        label={t('word.targetNode')}
        help={t('system.migrateHelp')}
        value={target}
        onChange={setTarget}
        choices={targets.map((row) => ({
          value: row.node ?? '',
          label: row.maxmem
            ? t('system.migrateFree', { node: row.node ?? '', free: format.bytes(freeMemory(row)) })
            : (row.node ?? ''),
        }))}
      />
      {props.guests.every(isActive) ? null : (
        <CheckField {...bind('withStopped', 'with-stopped')} label={t('system.migrateStopped')} />
      )}
    </FormDialog>
  );
}

import { guestAction } from '@ryokan/api/guest-actions.ts';
import { type ComponentType, Suspense, useMemo, useState } from 'react';
import { run } from '../../../api/run.ts';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { RunningTasks, useTasksOf } from '../../../components/feedback/running-tasks.tsx';
import { type MenuEntry, RowMenu } from '../../../components/tables/row-menu.tsx';
import { Change, RowButton, ValueRow, ValueTable } from '../../../components/tables/value-table.tsx';
import { type PlainKey, useT } from '../../../i18n/index.ts';
import { reasonText } from '../actions/guest-run.ts';
import type { GuestTabProps } from '../tab-props.ts';
import type { DeviceDialogsProps, OpenDialog } from '../vm/device-dialogs.tsx';
import {
  canGrow,
  type DeviceLayout,
  deviceRows,
  type HardwareRow,
  hasMedium,
  hasVolume,
  isRemovable,
} from '../vm/hardware-model.ts';
import { type Addable, AddMenu } from './add-menu.tsx';
import { applyChange } from './apply-change.ts';
import type { DeviceGroup } from './config-model.ts';
import { type MayEdit, useMayEdit } from './config-privileges.ts';
import { changeDrive } from './device-change.ts';
import { DeviceIcon, DeviceValue, deviceName } from './device-text.tsx';
import type { DialogTarget } from './dialog-target.ts';
import { dialogTarget, type Entries, revert, useEntries } from './use-entries.ts';

/** Types of long-running tasks that modify disks. */
const diskTasks = new Set(['qmmove', 'resize', 'qmconfig', 'move_volume']);

type DeviceTabProps = GuestTabProps & {
  label: string;
  layout: DeviceLayout;
  addable: readonly Addable[];
  /** Message to show instead of an empty table. */
  empty?: { readonly title: string; readonly body: string };
  /** The dialog component, which is lazy-loaded on first use. */
  Dialogs: ComponentType<DeviceDialogsProps>;
};

/** Loads a guest's config and lists its devices with their pending changes and actions. */
export function DeviceTab(props: DeviceTabProps) {
  const answer = useEntries(props.guest);
  return <Loaded answer={answer}>{(entries) => <DeviceTable {...props} entries={entries} />}</Loaded>;
}

function DeviceTable(props: DeviceTabProps & { entries: Entries }) {
  const t = useT();
  const { guest, state, entries, layout, Dialogs } = props;
  const target = dialogTarget(guest, state, entries);
  const rows = useMemo(() => deviceRows(entries, layout), [entries, layout]);
  const running = useTasksOf(guest.vmid, diskTasks);
  // Capture the config and digest when the dialog opens. If another user changes the config in the meantime,
  // saving then fails instead of overwriting that change.
  const [dialog, setDialog] = useState<Omit<DeviceDialogsProps, 'onClose'>>();
  const openDialog = (open: OpenDialog) => setDialog({ open, target, entries });
  const edit = guestAction('edit', state);
  const may = useMayEdit(guest);
  const addable = props.addable.filter(({ group }) => may.group(group));
  const reason = edit.reason ? reasonText(edit.reason.key, state.lock, t) : undefined;
  return (
    <div className="ry-hardware">
      <div className="ry-toolbar">
        {addable.length > 0 ? (
          <AddMenu
            addable={addable}
            disabled={!edit.allowed}
            entries={entries}
            onChoose={(group) => openDialog({ mode: 'add', group })}
          />
        ) : null}
        <RunningTasks tasks={running} />
        {reason && running.length === 0 ? <span className="ry-subtle">{reason}</span> : null}
        {rows.some((row) => row.pending) ? (
          <span className="ry-pending-note" role="status">
            {t('hardware.pendingNote')}
          </span>
        ) : null}
      </div>
      {rows.length === 0 && props.empty ? (
        <Empty title={props.empty.title}>{props.empty.body}</Empty>
      ) : (
        <ValueTable label={props.label} name={t('hardware.device')} value={t('word.value')}>
          {rows.map((row) => (
            <ValueRow
              key={row.id}
              pending={row.pending}
              revert={
                row.pending && mayEditRow(row, may)
                  ? {
                      device: deviceName(row, t),
                      disabled: !edit.allowed,
                      onClick: () =>
                        void revert(
                          target,
                          row.keys.filter((key) => entries.has(key)),
                        ),
                    }
                  : undefined
              }
              onOpen={
                edit.allowed && mayEditRow(row, may) && isEditable(row)
                  ? () => openDialog({ mode: 'edit', row })
                  : undefined
              }
              name={
                <span className="ry-device-name">
                  <DeviceIcon group={row.group} /> {deviceName(row, t)}
                </span>
              }
              actions={
                mayEditRow(row, may) ? (
                  <DeviceActions row={row} allowed={edit.allowed} target={target} onOpen={openDialog} />
                ) : null
              }
            >
              <PendingValue row={row} />
            </ValueRow>
          ))}
        </ValueTable>
      )}
      <Suspense fallback={null}>
        {dialog ? <Dialogs {...dialog} onClose={() => setDialog(undefined)} /> : null}
      </Suspense>
    </div>
  );
}

/**
 * Device groups that have nothing to edit. These are volumes with fixed contents, and the cloud-init image
 * that the node generates.
 */
const nonEditableGroups = new Set(['efidisk', 'tpm', 'cloudinit']);

const mayEditRow = (row: HardwareRow, may: MayEdit) =>
  row.group === 'cdrom' || row.group === 'cloudinit' ? may.group(row.group) : may.key(row.keys[0] ?? row.id);

/** Returns true if the device will be removed at the next start. */
const isPendingRemoval = (row: HardwareRow) => Object.keys(row.next).length === 0 && isRemovable(row);

const isEditable = (row: HardwareRow) => !isPendingRemoval(row) && !nonEditableGroups.has(row.group);

function DeviceActions(props: {
  row: HardwareRow;
  allowed: boolean;
  target: DialogTarget;
  onOpen: (open: OpenDialog) => void;
}) {
  const t = useT();
  const { row, allowed, onOpen } = props;
  const device = deviceName(row, t);
  return (
    <>
      {isEditable(row) ? (
        <RowButton
          text={row.group === 'unused' ? t('hardware.attach') : t('action.edit')}
          label={t('hardware.editOf', { device })}
          disabled={!allowed}
          onClick={() => onOpen({ mode: 'edit', row })}
        />
      ) : null}
      {isPendingRemoval(row) || !allowed ? null : (
        <DeviceMenu row={row} target={props.target} onOpen={onOpen} />
      )}
    </>
  );
}

/**
 * Returns the label of the remove action. A VM disk can be deleted along with its data, whereas a container
 * volume must be detached first.
 */
function removalLabel(row: HardwareRow): PlainKey {
  if (row.group === 'disk') return 'disk.detachMenu';
  return row.group === 'mountpoint' && hasVolume(row) ? 'container.detachMenu' : 'hardware.removeMenu';
}

/** Device groups whose volumes can be reassigned to another guest. */
const reassignableGroups: ReadonlySet<DeviceGroup> = new Set(['disk', 'unused', 'mountpoint']);

/** Menu with all actions of a device except Edit. */
function DeviceMenu(props: { row: HardwareRow; target: DialogTarget; onOpen: (open: OpenDialog) => void }) {
  const t = useT();
  const { row, target, onOpen } = props;
  // The volumes of a running container cannot be moved, because copying files while they change would give an
  // inconsistent result.
  const moveReason = target.type === 'lxc' && target.running ? t('reason.stillRunning') : undefined;
  const dialogEntry = (
    mode: 'resize' | 'move' | 'reassign' | 'enroll' | 'remove',
    label: string,
  ): MenuEntry => ({
    key: mode,
    label,
    danger: mode === 'remove',
    reason: mode === 'move' ? moveReason : undefined,
    onClick: () => onOpen({ mode, row }),
  });
  const eject: MenuEntry = {
    key: 'eject',
    label: t('cdrom.eject'),
    onClick: () => {
      const text = row.next[row.id] ?? '';
      const change = { [row.id]: changeDrive(row.id, text, { file: 'none', size: undefined }) };
      void run(t('config.failed'), () => applyChange(target, change, false));
    },
  };
  const removal = t(removalLabel(row));
  const entries = [
    ...(hasMedium(row) ? [eject] : []),
    ...(canGrow(row) ? [dialogEntry('resize', t('disk.growMenu'))] : []),
    ...(hasVolume(row) ? [dialogEntry('move', t('disk.moveMenu'))] : []),
    ...(reassignableGroups.has(row.group) && hasVolume(row)
      ? [dialogEntry('reassign', t('disk.reassignMenu'))]
      : []),
    ...(row.group === 'efidisk' && !row.now.efidisk0?.includes('ms-cert=2023k')
      ? [dialogEntry('enroll', t('disk.enrollKeys'))]
      : []),
    ...(isRemovable(row) ? [dialogEntry('remove', removal)] : []),
  ];
  return <RowMenu label={t('table.actionsOf', { name: deviceName(row, t) })} entries={entries} />;
}

function PendingValue({ row }: { row: HardwareRow }) {
  const t = useT();
  const value = (values: HardwareRow['now']) => <DeviceValue group={row.group} id={row.id} values={values} />;
  if (!row.pending) return value(row.now);
  // Built-in devices are never added or removed. Without a value, they use their default.
  const added = isRemovable(row) && Object.keys(row.now).length === 0;
  const removed = isRemovable(row) && Object.keys(row.next).length === 0;
  return (
    <Change
      before={added ? undefined : value(row.now)}
      after={removed ? t('hardware.removing') : value(row.next)}
      beforeLabel={t('hardware.now')}
      afterLabel={t('hardware.next')}
      reasons={row.reasons}
    />
  );
}

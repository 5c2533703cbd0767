import { Button, Label } from '@patternfly/react-core';
import CameraIcon from '@patternfly/react-icons/dist/esm/icons/camera-icon';
import { guestAction } from '@ryokan/api/guest-actions.ts';
import { lazy, Suspense, useMemo, useState } from 'react';
import { canOnGuest, useCan } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded, type QueryState } from '../../../components/feedback/loaded.tsx';
import { RunningTasks, useTasksOf } from '../../../components/feedback/running-tasks.tsx';
import { StateBadge } from '../../../components/object-icon.tsx';
import { type MenuEntry, RowMenu } from '../../../components/tables/row-menu.tsx';
import { RowButton, ValueRow, ValueTable } from '../../../components/tables/value-table.tsx';
import { Time } from '../../../components/time.tsx';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';
import { copyCalls, useFeatureBlockingReason } from '../actions/copy-calls.ts';
import { reasonText } from '../actions/guest-run.ts';
import type { GuestTabProps } from '../tab-props.ts';
import { type Snapshot, type SnapshotRow, snapshotRows } from './snapshot-tree.ts';

const SnapshotDialogs = lazy(() => import('./snapshot-dialogs.tsx'));
const CloneDialog = lazy(() => import('../actions/clone-dialog.tsx'));

export type OpenSnapshotDialog =
  | { readonly kind: 'take' }
  | { readonly kind: 'edit' | 'rollback' | 'delete' | 'clone'; readonly snapshot: Snapshot };

const taskTypes = new Set([
  ...['qmsnapshot', 'qmdelsnapshot', 'qmrollback'],
  ...['vzsnapshot', 'vzdelsnapshot', 'vzrollback'],
]);

/** Tab that shows the snapshots of a guest and its current state as a chronological graph. */
export default function Snapshots(props: GuestTabProps) {
  const { node, vmid } = props.guest;
  const answer: QueryState<readonly Snapshot[]> = useCall(copyCalls(props.guest).snapshots, { node, vmid });
  return <Loaded answer={answer}>{(list) => <SnapshotTable {...props} list={list} />}</Loaded>;
}

function SnapshotTable({ guest, state, list }: GuestTabProps & { list: readonly Snapshot[] }) {
  const t = useT();
  const can = useCan();
  const rows = useMemo(() => snapshotRows(list), [list]);
  const [open, setOpen] = useState<OpenSnapshotDialog>();
  const running = useTasksOf(guest.vmid, taskTypes);
  const reason = (action: 'snapshot' | 'rollback' | 'clone'): string | undefined => {
    const privilege = action === 'clone' ? 'VM.Clone' : 'VM.Snapshot';
    const has = (name: string) => canOnGuest(can, guest, name);
    if (!has(privilege) && !(action === 'rollback' && has('VM.Snapshot.Rollback')))
      return t('reason.noPermission');
    const stateReason = guestAction(action, state).reason;
    return stateReason ? reasonText(stateReason.key, state.lock, t) : undefined;
  };
  const hasNoSnapshots = rows.every((row) => row.isCurrent);
  // If a storage does not support snapshots, hide the button and explain which volume is the cause.
  const blockingReason = useFeatureBlockingReason(guest, 'snapshot');
  const take = blockingReason ? null : (
    <Button
      size="sm"
      icon={<CameraIcon />}
      isDisabled={reason('snapshot') !== undefined}
      onClick={() => setOpen({ kind: 'take' })}
    >
      {t('guest.snapshot')}
    </Button>
  );
  return (
    <div className="ry-hardware">
      <div className="ry-toolbar">
        {hasNoSnapshots && running.length === 0 ? null : take}
        {blockingReason && !hasNoSnapshots ? <span className="ry-subtle">{blockingReason}</span> : null}
        {reason('snapshot') && !blockingReason && running.length === 0 ? (
          <span className="ry-subtle">{reason('snapshot')}</span>
        ) : null}
        <RunningTasks tasks={running} />
      </div>
      {hasNoSnapshots ? (
        <Empty
          title={blockingReason ? t('snapshot.impossible') : t('snapshot.none')}
          action={running.length === 0 ? take : null}
        >
          {blockingReason ?? t('snapshot.noneBody')}
        </Empty>
      ) : (
        <ValueTable
          label={t('tab.snapshots')}
          name={t('column.name')}
          value={t('word.description')}
          className="ry-snapshots"
          nameClass="ry-snapshot-column"
        >
          {rows.map((row) => (
            <Row key={row.snapshot.name} row={row} guest={guest} reason={reason} onOpen={setOpen} />
          ))}
        </ValueTable>
      )}
      <Suspense fallback={null}>
        {open?.kind === 'clone' ? (
          <CloneDialog
            guest={guest}
            template={false}
            snapshot={open.snapshot.name}
            onClose={() => setOpen(undefined)}
          />
        ) : open ? (
          <SnapshotDialogs
            guest={guest}
            state={state}
            list={list}
            open={open}
            onClose={() => setOpen(undefined)}
          />
        ) : null}
      </Suspense>
    </div>
  );
}

function Row(props: {
  row: SnapshotRow;
  guest: GuestTabProps['guest'];
  reason: (action: 'snapshot' | 'rollback' | 'clone') => string | undefined;
  onOpen: (open: OpenSnapshotDialog) => void;
}) {
  const t = useT();
  const { row, guest, reason, onOpen } = props;
  const can = useCan();
  const { snapshot } = row;
  const { name } = snapshot;
  const format = useFormat();
  const menu: MenuEntry[] = [
    {
      key: 'edit',
      label: t('action.edit'),
      reason: canOnGuest(can, guest, 'VM.Snapshot') ? undefined : t('reason.noPermission'),
      onClick: () => onOpen({ kind: 'edit', snapshot }),
    },
    {
      key: 'clone',
      label: t('snapshot.clone'),
      reason: reason('clone'),
      onClick: () => onOpen({ kind: 'clone', snapshot }),
    },
    {
      key: 'delete',
      label: t('snapshot.delete'),
      danger: true,
      reason: reason('snapshot'),
      onClick: () => onOpen({ kind: 'delete', snapshot }),
    },
  ];
  return (
    <ValueRow
      className={row.isCurrent ? 'ry-snapshot-now' : undefined}
      style={{ ['--ry-lane' as string]: row.lane }}
      name={<Name row={row} guest={guest} />}
      actions={
        row.isCurrent ? null : (
          <>
            <RowButton
              text={t('guest.rollback')}
              label={t('snapshot.rollbackTo', { name })}
              disabled={reason('rollback') !== undefined}
              onClick={() => onOpen({ kind: 'rollback', snapshot })}
            />
            <RowMenu label={t('table.actionsOf', { name })} entries={menu} />
          </>
        )
      }
    >
      {row.isCurrent ? <span className="ry-subtle">{t('snapshot.nowBody')}</span> : snapshot.description}
      {snapshot.job ? <div className="ry-subtle">{t('snapshot.ofJob', { job: snapshot.job })}</div> : null}
      {snapshot.excluded ? (
        <div className="ry-subtle">
          {t('snapshot.excluded', { keys: snapshot.excluded.replaceAll(',', ', ') })}
        </div>
      ) : null}
      {snapshot.expire ? (
        <div className="ry-subtle">{t('snapshot.expires', { when: format.dateTime(snapshot.expire) })}</div>
      ) : null}
    </ValueRow>
  );
}

function Name({ row, guest }: { row: SnapshotRow; guest: GuestTabProps['guest'] }) {
  const t = useT();
  const { snapshot } = row;
  return (
    <>
      <Graph row={row} />
      {row.isCurrent ? (
        <span>
          {t('snapshot.now')} <StateBadge row={guest} />
        </span>
      ) : (
        <>
          <span className="ry-id">{snapshot.name}</span>
          {snapshot.vmstate ? (
            <Label isCompact className="ry-snapshot-ram">
              {t('snapshot.ram')}
            </Label>
          ) : null}
          {snapshot.snaptime ? (
            <span className="ry-subtle ry-snapshot-time">
              <Time at={snapshot.snaptime} />
            </span>
          ) : null}
        </>
      )}
      <span className="ry-hidden">
        {snapshot.parent ? t('snapshot.after', { name: snapshot.parent }) : ''}
      </span>
    </>
  );
}

/** Draws the dot and lines of a row. Screen readers get the parent snapshot as text instead. */
function Graph({ row }: { row: SnapshotRow }) {
  return (
    <span className="ry-graph" aria-hidden>
      {Array.from({ length: row.lane }, (_, lane) => (
        // biome-ignore lint/suspicious/noArrayIndexKey: a lane is identified only by its index
        <i key={lane} className="ry-graph-line" style={{ ['--ry-at' as string]: lane }} />
      ))}
      {row.link === 'straight' ? <i className="ry-graph-line ry-graph-above" /> : null}
      {row.hasChildren ? <i className="ry-graph-line ry-graph-below" /> : null}
      {row.link === 'branch' ? <i className="ry-graph-branch" /> : null}
      <i className="ry-graph-dot" />
    </span>
  );
}

/** Dialogs for the actions on some members of a class, or on all. */
import {
  type ClassSummary,
  classExtend,
  classList,
  classMembers,
  classPassword,
  classRemoval,
  classRemove,
  classReset,
  classShutdown,
  type RemovalItem,
} from '@ryokan/api/methods/guests/classes.ts';
import { useState } from 'react';
import { invalidate, useCall } from '../../api/query.ts';
import { requestOf } from '../../api/request.ts';
import { ConfirmDialog } from '../../components/confirm-dialog.tsx';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { useEditForm } from '../../forms/core/edit-form.ts';
import { CheckField } from '../../forms/fields.tsx';
import { FormDialog } from '../../forms/form-dialog.tsx';
import { useT } from '../../i18n/index.ts';
import { EndField } from '../quotas/quota-dialogs.tsx';

export interface OpenAction {
  readonly kind: 'shutdown' | 'extend' | 'password' | 'reset' | 'former' | 'remove';
  /** Undefined for the whole class. */
  readonly member: string[] | undefined;
}

interface Props {
  readonly summary: ClassSummary;
  readonly action: OpenAction;
  readonly onClose: () => void;
}

const methods = { shutdown: classShutdown, password: classPassword, reset: classReset } as const;
const bodies = {
  shutdown: 'classes.shutdownBody',
  password: 'classes.passwordBody',
  reset: 'classes.resetBody',
} as const;
const itemLabels = {
  account: 'classes.kind.account',
  group: 'classes.kind.group',
  guest: 'classes.kind.guest',
  network: 'classes.kind.network',
  pool: 'classes.kind.pool',
  volume: 'classes.kind.volume',
} as const;

function Scope({ summary: { poolid }, action: { member } }: Props) {
  const t = useT();
  return (
    <p>
      {member ? t('classes.forMembers', { members: member.join(', ') }) : t('classes.forAll', { poolid })}
    </p>
  );
}

export function ActionDialog(props: Props) {
  const t = useT();
  const { node, poolid } = props.summary;
  const { kind, member } = props.action;
  if (kind === 'extend') return <ExtendDialog {...props} />;
  if (kind === 'remove' || kind === 'former') return <RemoveDialog {...props} />;
  const asksName = kind === 'reset' && !member;
  return (
    <ConfirmDialog
      title={t(`classes.${kind}`)}
      confirm={t(`classes.${kind}`)}
      confirmation={asksName ? { label: t('classes.typeName', { poolid }), accepted: [poolid] } : undefined}
      request={requestOf(methods[kind], { node, poolid, member })}
      preview={kind === 'reset'}
      onClose={props.onClose}
    >
      <Scope {...props} />
      <p>{t(bodies[kind])}</p>
    </ConfirmDialog>
  );
}

function ExtendDialog(props: Props) {
  const t = useT();
  const { node, poolid } = props.summary;
  const form = useEditForm(classExtend, undefined, { end: props.summary.end });
  const end = Number(form.text('end').value);
  return (
    <FormDialog
      title={t('classes.extend')}
      ready={end > 0}
      awaitsTask
      request={requestOf(classExtend, { node, poolid, member: props.action.member, end })}
      refresh={[classList, classMembers]}
      onClose={props.onClose}
    >
      <Scope {...props} />
      <EndField end={form.text('end')} />
    </FormDialog>
  );
}

function RemoveDialog({ summary: { node, poolid }, action: { kind, member }, onClose }: Props) {
  const t = useT();
  const [includesOthers, setIncludesOthers] = useState(false);
  const scope = { poolid, member, former: kind === 'former', 'other-guests': includesOthers };
  const answer = useCall(classRemoval, scope, { staleTime: 0 });
  const { items = [], digest } = answer.data ?? {};
  const hasOthers = includesOthers || items.some((item) => item.kind === 'guest' && item.kept);
  const isWhole = kind === 'remove' && !member;
  return (
    <ConfirmDialog
      title={t(isWhole ? 'classes.removeClass' : member ? 'classes.removeMembers' : 'classes.removeFormer')}
      confirm={t('action.remove')}
      disabled={digest === undefined || answer.isFetching}
      confirmation={isWhole ? { label: t('classes.typeName', { poolid }), accepted: [poolid] } : undefined}
      request={requestOf(classRemove, { node, ...scope, digest })}
      preview={digest !== undefined}
      run={(send) => send().finally(() => invalidate(classRemoval))}
      onClose={onClose}
    >
      <Loaded answer={answer}>
        {() => (
          <>
            <ItemList title={t('classes.kept')} items={items.filter(({ kept }) => kept)} />
            {items.length === 0 ? <p>{t('classes.nothingToDelete')}</p> : null}
          </>
        )}
      </Loaded>
      {hasOthers ? (
        <CheckField
          id="class-other-guests"
          label={t('classes.otherGuests')}
          value={includesOthers}
          onChange={setIncludesOthers}
        />
      ) : null}
    </ConfirmDialog>
  );
}

function ItemList({ title, items }: { title: string; items: readonly RemovalItem[] }) {
  const t = useT();
  if (items.length === 0) return null;
  return (
    <div>
      <p>{title}</p>
      <section className="ry-class-list" tabIndex={0} aria-label={title}>
        <ul>
          {items.map(({ kind, id, name }) => (
            <li key={`${kind}/${id}`}>
              {t(itemLabels[kind])} <span className="ry-id">{id}</span> {name}
            </li>
          ))}
        </ul>
      </section>
    </div>
  );
}

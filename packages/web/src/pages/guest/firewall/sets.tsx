import { Button, Label } from '@patternfly/react-core';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Panel } from '../../../components/facts.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { RowButton, ValueRow, ValueTable } from '../../../components/tables/value-table.tsx';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { rulesOf } from '../../../forms/core/rules.ts';
import { CheckField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { commitFirewallChange, type FirewallTarget, type IpSet, type SetMember } from './firewall-calls.ts';

type Open =
  | { readonly kind: 'add' }
  | { readonly kind: 'member' | 'remove'; readonly set: string }
  | { readonly kind: 'take'; readonly set: string; readonly cidr: string; readonly digest: string };

export function IpSets({ target }: { target: FirewallTarget }) {
  const t = useT();
  const answer = useCall(target.calls.ipset.list, target.path);
  const [open, setOpen] = useState<Open>();
  const add = (
    <Button
      size="sm"
      variant="secondary"
      isDisabled={!target.mayChange}
      onClick={() => setOpen({ kind: 'add' })}
    >
      {t('firewall.addSet')}
    </Button>
  );
  return (
    <Panel title={t('firewall.sets')} actions={add}>
      <Loaded answer={answer}>
        {(sets) =>
          sets.length === 0 ? (
            <p className="ry-subtle">{t('firewall.setsNone')}</p>
          ) : (
            sets.map((set) => <IpSetSection key={set.name} target={target} set={set} onOpen={setOpen} />)
          )
        }
      </Loaded>
      {open ? <Dialog target={target} open={open} onClose={() => setOpen(undefined)} /> : null}
    </Panel>
  );
}

function IpSetSection(props: { target: FirewallTarget; set: IpSet; onOpen: (open: Open) => void }) {
  const t = useT();
  const { target, set, onOpen } = props;
  const { name } = set;
  const answer = useCall(target.calls.ipset.members, { ...target.path, name });
  const title = t('firewall.setTitle', { name });
  return (
    <section aria-label={title}>
      <div className="ry-toolbar">
        <strong className="ry-id">{name}</strong> <span className="ry-subtle">{set.comment ?? ''}</span>
        <RowButton
          text={t('firewall.addAddress')}
          label={`${title}: ${t('firewall.addAddress')}`}
          disabled={!target.mayChange}
          onClick={() => onOpen({ kind: 'member', set: name })}
        />
        <RowButton
          text={t('action.remove')}
          label={t('action.removeOf', { device: title })}
          disabled={!target.mayChange}
          onClick={() => onOpen({ kind: 'remove', set: name })}
        />
      </div>
      <Loaded answer={answer}>
        {(members) =>
          members.length === 0 ? null : (
            <ValueTable label={title} name={t('word.ipAddresses')} value={t('access.comment')}>
              {members.map((member) => (
                <MemberRow
                  key={member.cidr}
                  member={member}
                  target={target}
                  onRemove={() =>
                    onOpen({ kind: 'take', set: name, cidr: member.cidr, digest: member.digest })
                  }
                />
              ))}
            </ValueTable>
          )
        }
      </Loaded>
    </section>
  );
}

function MemberRow(props: { member: SetMember; target: FirewallTarget; onRemove: () => void }) {
  const t = useT();
  const { member, target, onRemove } = props;
  return (
    <ValueRow
      name={<span className="ry-id">{member.cidr}</span>}
      actions={
        <RowButton
          text={t('action.remove')}
          label={t('action.removeOf', { device: member.cidr })}
          disabled={!target.mayChange}
          onClick={onRemove}
        />
      }
    >
      {member.nomatch ? <Label isCompact>{t('firewall.except')}</Label> : null} {member.comment ?? ''}
    </ValueRow>
  );
}

function Dialog({ target, open, onClose }: { target: FirewallTarget; open: Open; onClose: () => void }) {
  const t = useT();
  if (open.kind === 'add') return <SetDialog target={target} onClose={onClose} />;
  if (open.kind === 'member') return <MemberDialog target={target} set={open.set} onClose={onClose} />;
  const { set } = open;
  const [title, body, request] = !('cidr' in open)
    ? [
        t('firewall.removeSet', { name: set }),
        t('firewall.removeSetBody'),
        requestOf(target.calls.ipset.remove, { ...target.path, name: set, force: true }),
      ]
    : [
        t('firewall.removeMember', { name: open.cidr, set }),
        t('firewall.removeMemberBody'),
        requestOf(target.calls.ipset.take, {
          ...target.path,
          name: set,
          cidr: open.cidr,
          digest: open.digest,
        }),
      ];
  return (
    <ConfirmDialog
      title={title}
      confirm={t('action.remove')}
      onClose={onClose}
      request={request}
      run={(send) => commitFirewallChange(target, send())}
    >
      <p>{body}</p>
    </ConfirmDialog>
  );
}

function SetDialog({ target, onClose }: { target: FirewallTarget; onClose: () => void }) {
  const t = useT();
  const form = useEditForm(target.calls.ipset.create, undefined);
  const { name = '' } = form.values;
  return (
    <FormDialog
      title={t('firewall.addSet')}
      rules={rulesOf(target.calls.ipset.create)}
      ready={name !== ''}
      onClose={onClose}
      request={requestOf(target.calls.ipset.create, { ...form.values, ...target.path, name })}
      onSubmit={(send) => commitFirewallChange(target, send())}
    >
      <TextField id="name" label={t('column.name')} required mono {...form.text('name')} />
      <TextField id="comment" label={t('access.comment')} {...form.text('comment')} />
    </FormDialog>
  );
}

function MemberDialog({
  target,
  set,
  onClose,
}: {
  target: FirewallTarget;
  set: string;
  onClose: () => void;
}) {
  const t = useT();
  const form = useEditForm(target.calls.ipset.add, undefined, { nomatch: false });
  const { cidr = '' } = form.values;
  return (
    <FormDialog
      title={t('firewall.setTitle', { name: set })}
      rules={rulesOf(target.calls.ipset.add)}
      ready={cidr !== ''}
      onClose={onClose}
      request={requestOf(target.calls.ipset.add, { ...form.values, ...target.path, name: set, cidr })}
      onSubmit={(send) => commitFirewallChange(target, send())}
    >
      <TextField id="cidr" label={t('firewall.addressOrAlias')} required mono {...form.text('cidr')} />
      <CheckField id="nomatch" label={t('firewall.except')} {...form.flag('nomatch')} />
      <TextField id="comment" label={t('access.comment')} {...form.text('comment')} />
    </FormDialog>
  );
}

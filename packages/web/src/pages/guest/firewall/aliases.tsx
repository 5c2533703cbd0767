import { Button } from '@patternfly/react-core';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Panel } from '../../../components/facts.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { RowButton, ValueRow, ValueTable } from '../../../components/tables/value-table.tsx';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { rulesOf } from '../../../forms/core/rules.ts';
import { TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { type Alias, commitFirewallChange, type FirewallTarget } from './firewall-calls.ts';

type Open = { readonly kind: 'add' } | { readonly kind: 'edit' | 'remove'; readonly alias: Alias };

export function Aliases({ target }: { target: FirewallTarget }) {
  const t = useT();
  const answer = useCall(target.calls.aliases.list, target.path);
  const [open, setOpen] = useState<Open>();
  const close = () => setOpen(undefined);
  const add = (
    <Button
      size="sm"
      variant="secondary"
      isDisabled={!target.mayChange}
      onClick={() => setOpen({ kind: 'add' })}
    >
      {t('firewall.addAlias')}
    </Button>
  );
  return (
    <Panel title={t('firewall.aliases')} actions={add}>
      <Loaded answer={answer}>
        {(aliases) =>
          aliases.length === 0 ? (
            <p className="ry-subtle">{t('firewall.aliasesNone')}</p>
          ) : (
            <ValueTable label={t('firewall.aliases')} name={t('column.name')} value={t('firewall.address')}>
              {aliases.map((alias) => (
                <ValueRow
                  key={alias.name}
                  name={<span className="ry-id">{alias.name}</span>}
                  actions={
                    <>
                      <RowButton
                        text={t('action.edit')}
                        label={t('firewall.edit', { name: alias.name })}
                        disabled={!target.mayChange}
                        onClick={() => setOpen({ kind: 'edit', alias })}
                      />
                      <RowButton
                        text={t('action.remove')}
                        label={t('action.removeOf', { device: alias.name })}
                        disabled={!target.mayChange}
                        onClick={() => setOpen({ kind: 'remove', alias })}
                      />
                    </>
                  }
                >
                  <span className="ry-id">{alias.cidr}</span> {alias.comment ?? ''}
                </ValueRow>
              ))}
            </ValueTable>
          )
        }
      </Loaded>
      {open?.kind === 'remove' ? (
        <ConfirmDialog
          title={t('firewall.removeAlias', { name: open.alias.name })}
          confirm={t('action.remove')}
          onClose={close}
          request={requestOf(target.calls.aliases.remove, {
            ...target.path,
            name: open.alias.name,
            digest: open.alias.digest,
          })}
          run={(send) => commitFirewallChange(target, send())}
        />
      ) : open ? (
        <AliasDialog
          target={target}
          {...(open.kind === 'edit' ? { alias: open.alias } : {})}
          onClose={close}
        />
      ) : null}
    </Panel>
  );
}

function AliasDialog({
  target,
  alias,
  onClose,
}: {
  target: FirewallTarget;
  alias?: Alias;
  onClose: () => void;
}) {
  const t = useT();
  // An update replaces the alias, so its saved values are sent again.
  const form = useEditForm(target.calls.aliases.create, undefined, {
    name: alias?.name ?? '',
    cidr: alias?.cidr ?? '',
    comment: alias?.comment ?? '',
  });
  const { name = '', cidr = '' } = form.values;
  const fields = { ...form.values, ...target.path, cidr };
  const rename = name === alias?.name ? undefined : name;
  const request = alias
    ? requestOf(target.calls.aliases.update, { ...fields, name: alias.name, digest: alias.digest, rename })
    : requestOf(target.calls.aliases.create, { ...fields, name });
  return (
    <FormDialog
      title={alias ? alias.name : t('firewall.addAlias')}
      rules={rulesOf(target.calls.aliases.create)}
      ready={name !== '' && cidr !== ''}
      onClose={onClose}
      request={request}
      onSubmit={(send) => commitFirewallChange(target, send())}
    >
      <TextField
        id="name"
        {...form.text('name')}
        name={['name', 'rename']}
        label={t('column.name')}
        required
        mono
      />
      <TextField id="cidr" label={t('firewall.address')} required mono {...form.text('cidr')} />
      <TextField id="comment" label={t('access.comment')} {...form.text('comment')} />
    </FormDialog>
  );
}

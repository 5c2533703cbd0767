import { Button } from '@patternfly/react-core';
import { clusterFirewall } from '@ryokan/api/methods/firewall/firewall.ts';
import { useMemo, useState } from 'react';
import { useCall } from '../../api/query.ts';
import { requestOf } from '../../api/request.ts';
import { hasAreaPrivilege } from '../../api/session.ts';
import { ConfirmDialog } from '../../components/confirm-dialog.tsx';
import { Panel } from '../../components/facts.tsx';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { Loading } from '../../components/feedback/loading.tsx';
import { RowButton, ValueRow, ValueTable } from '../../components/tables/value-table.tsx';
import { useEditForm } from '../../forms/core/edit-form.ts';
import { rulesOf } from '../../forms/core/rules.ts';
import { TextField } from '../../forms/fields.tsx';
import { FormDialog } from '../../forms/form-dialog.tsx';
import { useT } from '../../i18n/index.ts';
import { Aliases } from '../guest/firewall/aliases.tsx';
import { DatacenterOff, useDatacenterFirewallState } from '../guest/firewall/datacenter-off.tsx';
import {
  commitFirewallChange,
  datacenterFirewall,
  firewallOfGroup,
} from '../guest/firewall/firewall-calls.ts';
import { FirewallOptions } from '../guest/firewall/options.tsx';
import { Rules } from '../guest/firewall/rules.tsx';
import { IpSets } from '../guest/firewall/sets.tsx';
import '../guest/firewall/firewall.css';

/**
 * The datacenter firewall page, with the rules for all nodes, the global switch, and the shared security
 * groups, aliases and IP sets.
 */
export default function DatacenterFirewall() {
  const mayChange = hasAreaPrivilege('dc', 'Sys.Modify');
  const target = useMemo(() => datacenterFirewall(mayChange), [mayChange]);
  const { isLoading, isOff } = useDatacenterFirewallState();
  if (isLoading) return <Loading />;
  return (
    <div className="ry-firewall">
      {isOff ? <DatacenterOff /> : null}
      <Rules target={target} />
      <FirewallOptions target={target} />
      <Groups mayChange={mayChange} />
      <Aliases target={target} />
      <IpSets target={target} />
    </div>
  );
}

type OpenDialog = { readonly kind: 'add' } | { readonly kind: 'remove'; readonly name: string };

function Groups({ mayChange }: { mayChange: boolean }) {
  const t = useT();
  const query = useCall(clusterFirewall.groups.list, {});
  const [shown, setShown] = useState<string>();
  const [open, setOpen] = useState<OpenDialog>();
  const close = () => setOpen(undefined);
  const add = (
    <Button size="sm" variant="secondary" isDisabled={!mayChange} onClick={() => setOpen({ kind: 'add' })}>
      {t('firewall.addNewGroup')}
    </Button>
  );
  return (
    <>
      <Panel title={t('firewall.groups')} actions={add}>
        <Loaded answer={query}>
          {(groups) =>
            groups.length === 0 ? (
              <p className="ry-subtle">{t('firewall.groupsNone')}</p>
            ) : (
              <ValueTable label={t('firewall.groups')} name={t('column.name')} value={t('access.comment')}>
                {groups.map(({ group, comment }) => (
                  <ValueRow
                    key={group}
                    name={<span className="ry-id">{group}</span>}
                    actions={
                      <>
                        <RowButton
                          text={t('firewall.showRules')}
                          label={t('firewall.groupRules', { name: group })}
                          onClick={() => setShown(group)}
                        />
                        <RowButton
                          text={t('action.remove')}
                          label={t('action.removeOf', { device: group })}
                          disabled={!mayChange}
                          onClick={() => setOpen({ kind: 'remove', name: group })}
                        />
                      </>
                    }
                  >
                    {comment ?? ''}
                  </ValueRow>
                ))}
              </ValueTable>
            )
          }
        </Loaded>
      </Panel>
      {shown !== undefined && query.data?.some(({ group }) => group === shown) ? (
        <Rules
          key={shown}
          target={firewallOfGroup(shown, mayChange)}
          title={t('firewall.groupRules', { name: shown })}
        />
      ) : null}
      {open?.kind === 'add' ? <GroupDialog onClose={close} onMade={setShown} /> : null}
      {open?.kind === 'remove' ? (
        <ConfirmDialog
          title={t('firewall.removeGroup', { name: open.name })}
          confirm={t('action.remove')}
          onClose={close}
          request={requestOf(clusterFirewall.groups.remove, { group: open.name })}
          run={(send) => commitFirewallChange({}, send())}
        />
      ) : null}
    </>
  );
}

function GroupDialog({ onClose, onMade }: { onClose: () => void; onMade: (group: string) => void }) {
  const t = useT();
  const form = useEditForm(clusterFirewall.groups.create, undefined);
  const { group = '' } = form.values;
  return (
    <FormDialog
      title={t('firewall.addNewGroup')}
      rules={rulesOf(clusterFirewall.groups.create)}
      ready={group !== ''}
      onClose={onClose}
      request={requestOf(clusterFirewall.groups.create, { ...form.values, group })}
      onSubmit={async (send) => {
        await commitFirewallChange({}, send());
        onMade(group);
      }}
    >
      <TextField id="group" label={t('column.name')} required mono {...form.text('group')} />
      <TextField id="comment" label={t('access.comment')} {...form.text('comment')} />
    </FormDialog>
  );
}

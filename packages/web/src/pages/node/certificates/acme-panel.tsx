import { Button } from '@patternfly/react-core';
import { acmeAccountList } from '@ryokan/api/methods/cluster/acme.ts';
import { standalonePlugin } from '@ryokan/api/methods/node/acme-options.ts';
import {
  certificateOrder,
  certificateRenew,
  certificateRevoke,
  nodeCertificates,
} from '@ryokan/api/methods/node/certificates.ts';
import { nodeConfigGet } from '@ryokan/api/methods/node/node-options.ts';
import { useState } from 'react';
import { Link } from 'react-router';
import { useCan } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { Facts, Panel } from '../../../components/facts.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { AcmeSettingsDialog } from './acme-dialog.tsx';
import { type AcmeSettings, acmeSettingsOf } from './acme-settings.ts';

const tasks = {
  order: { method: certificateOrder, title: 'certs.order', body: 'certs.orderBody' },
  replace: { method: certificateOrder, title: 'certs.order', body: 'certs.orderReplacesBody' },
  renew: { method: certificateRenew, title: 'certs.renew', body: 'certs.renewBody' },
  revoke: { method: certificateRevoke, title: 'certs.revoke', body: 'certs.revokeBody' },
} as const;
type TaskKind = keyof typeof tasks;

/** `source` is the origin of the node's custom certificate, if it has one. */
export function AcmePanel({ node, source }: { node: string; source: 'upload' | 'acme' | undefined }) {
  const t = useT();
  const can = useCan();
  const config = useCall(nodeConfigGet, { node });
  const accounts = useCall(acmeAccountList, {}).data?.map(({ name }) => name);
  const [open, setOpen] = useState<TaskKind | 'edit'>();
  const close = () => setOpen(undefined);
  const settings = config.data && acmeSettingsOf(config.data);
  const isComplete =
    settings !== undefined && settings.domains.length > 0 && accounts?.includes(settings.account);
  const offered: TaskKind[] = source === 'acme' ? ['renew', 'revoke'] : [source ? 'replace' : 'order'];
  const actions = (
    <>
      {can('/', 'Sys.Modify') ? (
        <Button
          size="sm"
          variant="secondary"
          isDisabled={!settings || !accounts}
          onClick={() => setOpen('edit')}
        >
          {t('action.edit')}
        </Button>
      ) : null}
      {(can(`/nodes/${node}`, 'Sys.Modify') ? offered : []).map((kind) => (
        <Button
          key={kind}
          size="sm"
          variant="secondary"
          isDanger={kind === 'revoke'}
          isDisabled={kind !== 'revoke' && !isComplete}
          onClick={() => setOpen(kind)}
        >
          {t(tasks[kind].title)}
        </Button>
      ))}
    </>
  );
  return (
    <Panel title={t('tab.acme')} actions={actions}>
      <Loaded answer={config}>
        {(data) => <SettingsFacts settings={acmeSettingsOf(data)} accounts={accounts} />}
      </Loaded>
      {open === 'edit' && config.data ? (
        <AcmeSettingsDialog node={node} config={config.data} accounts={accounts ?? []} onClose={close} />
      ) : null}
      {open && open !== 'edit' ? <TaskDialog node={node} kind={open} onClose={close} /> : null}
    </Panel>
  );
}

function SettingsFacts({
  settings,
  accounts,
}: {
  settings: AcmeSettings;
  accounts: readonly string[] | undefined;
}) {
  const t = useT();
  const { account, domains } = settings;
  const domainList = domains.map(({ domain, plugin }) => (
    <div key={domain}>
      {domain} ({plugin === standalonePlugin ? 'HTTP' : plugin})
    </div>
  ));
  return (
    <Facts
      rows={[
        [
          t('certs.account'),
          accounts?.includes(account) === false ? (
            <Link key="account" to="/datacenter/acme">
              {t('certs.accountMissing', { name: account })}
            </Link>
          ) : (
            account
          ),
        ],
        [t('certs.domains'), domains.length === 0 ? t('certs.noDomains') : domainList],
      ]}
    />
  );
}

function TaskDialog({ node, kind, onClose }: { node: string; kind: TaskKind; onClose: () => void }) {
  const t = useT();
  const { method, title, body } = tasks[kind];
  return (
    <FormDialog
      title={t(title)}
      submit={t(title)}
      danger={kind === 'revoke'}
      failed=""
      onClose={onClose}
      request={requestOf(method, kind === 'order' || kind === 'revoke' ? { node } : { node, force: true })}
      awaitsTask
      refresh={[nodeCertificates]}
    >
      <p>{t(body)}</p>
    </FormDialog>
  );
}

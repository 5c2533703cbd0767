/** A simple page with the guests in the user's pools, and what the quotas have left. */
import { Button } from '@patternfly/react-core';
import { useEffect } from 'react';
import { Link } from 'react-router';
import { useResources } from '../../api/hooks.ts';
import { canOnGuest, useCan } from '../../api/privileges.ts';
import { guestDisplayName, isGuest } from '../../api/rows.ts';
import { hasAreaPrivilege, session } from '../../api/session.ts';
import { Panel } from '../../components/facts.tsx';
import { Alert } from '../../components/feedback/alert.tsx';
import { Empty } from '../../components/feedback/empty.tsx';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { useT } from '../../i18n/index.ts';
import { useFormat } from '../../util/use-format.ts';
import { setGuestDialog } from '../guest/actions/guest-dialog-state.ts';
import { MachineCard } from './machine-card.tsx';
import { type Quota, QuotaMeters, useQuotas } from './quota-usage.tsx';
import './my-machines.css';

export default function MyMachines() {
  const t = useT();
  const answer = useQuotas();
  useEffect(() => {
    document.title = `${t('nav.myMachines')} – Ryokan`;
  }, [t]);
  return (
    <div className="ry-page">
      <header className="ry-page-header">
        <div className="ry-page-title">
          <h1>{t('nav.myMachines')}</h1>
        </div>
        <div className="ry-page-actions">
          <Link to="/account/ssh-keys">{t('quotas.sshKeys')}</Link>
        </div>
      </header>
      <div className="ry-page-body">
        <Loaded answer={answer}>{(quotas) => <Machines quotas={quotas} />}</Loaded>
      </div>
    </div>
  );
}

function Machines({ quotas }: { quotas: readonly Quota[] }) {
  const t = useT();
  const can = useCan();
  const { rows, loaded } = useResources();
  // Teachers and administrators can also see the pools of other members.
  const own = quotas.filter(({ owner, plan }) => (owner ? owner === session()?.username : !plan));
  const visible = rows.filter(isGuest).sort((a, b) => a.vmid - b.vmid);
  const guests = visible.filter(
    ({ template, pool }) => !template && own.some(({ poolid }) => poolid === pool),
  );
  const templates = visible.filter(
    (guest) => own.length > 0 && guest.template && canOnGuest(can, guest, 'VM.Clone'),
  );
  return (
    <div className="ry-machines">
      {own.map((quota) => (
        <QuotaPanel key={quota.poolid} quota={quota} />
      ))}
      {guests.map((guest) => (
        <MachineCard key={guest.vmid} guest={guest} />
      ))}
      {loaded && guests.length === 0 ? <Empty title={t('quotas.none')}>{t('quotas.noneBody')}</Empty> : null}
      <div className="ry-machine-actions">
        {templates.map((guest) => (
          <Button
            key={guest.vmid}
            variant="secondary"
            onClick={() => setGuestDialog({ action: 'clone', guest })}
          >
            {t('quotas.clone', { template: guestDisplayName(guest) })}
          </Button>
        ))}
      </div>
    </div>
  );
}

function QuotaPanel({ quota }: { quota: Quota }) {
  const t = useT();
  const format = useFormat();
  const can = useCan();
  const mayLaunch =
    can(`/pool/${quota.poolid}`, 'VM.Allocate') && hasAreaPrivilege('storage', 'Datastore.AllocateSpace');
  const launchPath = `/create/launch?${new URLSearchParams({ pool: quota.poolid })}`;
  const end = quota['effective-end'];
  const hasEnded = end !== undefined && end * 1000 <= Date.now();
  return (
    <Panel
      title={t('quotas.editTitle', { pool: quota.poolid })}
      actions={mayLaunch && !hasEnded ? <Link to={launchPath}>{t('quotas.launch')}</Link> : null}
    >
      <div className="ry-form-rows">
        <QuotaMeters quota={quota} />
        {end === undefined ? null : (
          <Alert
            isInline
            isPlain
            variant={hasEnded ? 'warning' : 'info'}
            title={t(hasEnded ? 'quotas.ended' : 'quotas.ends', { date: format.dateTime(end) })}
          />
        )}
      </div>
    </Panel>
  );
}

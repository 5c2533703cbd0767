import { healthReport, healthUnmute } from '@ryokan/api/methods/cluster/health.ts';
import { nodeNatBridge } from '@ryokan/api/methods/node/nodes.ts';
import { type AnyText, textIn } from '@ryokan/api/text.ts';
import { lazy, type ReactNode, Suspense, useState } from 'react';
import { Link } from 'react-router';
import { useOfflineNodeNames, useResources } from '../../../api/hooks.ts';
import { useCan } from '../../../api/privileges.ts';
import { invalidate } from '../../../api/query.ts';
import { isGuest, labelOf, pathOf } from '../../../api/rows.ts';
import { run } from '../../../api/run.ts';
import { api, useSession } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../../components/tables/row-menu.tsx';
import { Time } from '../../../components/time.tsx';
import { type Translate, useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { useNarrow } from '../../../util/use-narrow.ts';
import { type FindingGroup, guestHeading, guestsOf, isMuted, offlineNodeOf } from './groups.ts';
import { remedyPage } from './remedies.ts';
import { type Finding, SeverityBadge } from './severity.tsx';
import './health.css';

const DetailsDialog = lazy(async () => ({ default: (await import('./dialogs.tsx')).DetailsDialog }));
const MuteDialog = lazy(async () => ({ default: (await import('./dialogs.tsx')).MuteDialog }));
const NatBridgeDialog = lazy(async () => ({
  default: (await import('../../../forms/nat-bridge-dialog.tsx')).NatBridgeDialog,
}));

type Findings = readonly Finding[];
type Open =
  | { readonly dialog: 'details' | 'mute'; readonly findings: Findings }
  | { readonly dialog: 'bridge'; readonly node: string };

const maxNamedGuests = 4;
const textOf = (found: Finding) => localized(textIn(found, 'text') ?? '');
const sinceOf = ({ findings }: FindingGroup) => Math.min(...findings.map(({ since }) => since));

function headingOf(findings: Findings, offlineNodes: readonly string[], t: Translate): string {
  const [first] = findings;
  if (!first) return '';
  const node = offlineNodeOf(first, offlineNodes);
  if (node !== undefined) return t('findings.nodeOffline', { node });
  const heading = guestHeading(first);
  const guests = guestsOf(findings).length;
  return heading && guests > 1 ? t(heading, { guests }) : textOf(first);
}

/** Lists groups of findings in the given order, each with the way to its remedy. */
export function FindingTable(props: {
  groups: readonly FindingGroup[];
  /** Omits the filter and the time, and sizes the table to its rows. */
  inline?: boolean;
  actions?: ReactNode;
  empty: ReactNode;
}) {
  const { groups, inline = false } = props;
  const t = useT();
  const isNarrow = useNarrow();
  const offlineNodes = useOfflineNodeNames();
  const mayModify = useCan()('/', 'Sys.Modify');
  const [open, setOpen] = useState<Open>();
  const close = () => setOpen(undefined);
  const heading = (findings: Findings) => headingOf(findings, offlineNodes, t);
  const showDetails = (findings: Findings) => setOpen({ dialog: 'details', findings });
  const unmute = (findings: Findings) =>
    run(t('findings.unmuteFailed'), async () => {
      close();
      for (const { id } of findings) await api.call(healthUnmute, { id });
      await invalidate(healthReport);
    });
  const muteEntry = (findings: Findings): MenuEntry =>
    findings.some(isMuted)
      ? { key: 'unmute', label: t('findings.unmute'), onClick: () => void unmute(findings) }
      : { key: 'mute', label: t('findings.mute'), onClick: () => setOpen({ dialog: 'mute', findings }) };
  const remedy = ({ findings }: FindingGroup) => (
    <Remedy findings={findings} onOpen={setOpen}>
      <TextButton label={t('findings.howToFix')} onClick={() => showDetails(findings)} />
    </Remedy>
  );
  const columns: Column<FindingGroup>[] = [
    {
      key: 'severity',
      title: t('findings.severity'),
      width: '7.5rem',
      wide: true,
      ...(inline ? {} : { sort: (group: FindingGroup) => groups.indexOf(group) }),
      render: ({ first }) => <Severity found={first} />,
    },
    {
      key: 'text',
      title: t('findings.finding'),
      render: (group) => (
        <>
          <button type="button" className="ry-finding-link" onClick={() => showDetails(group.findings)}>
            {heading(group.findings)}
          </button>
          <Context group={group}>{inline && !isNarrow ? remedy(group) : null}</Context>
          {isNarrow ? (
            <div className="ry-finding-line">
              <Severity found={group.first} />
              {remedy(group)}
            </div>
          ) : null}
        </>
      ),
    },
    { key: 'remedy', title: t('findings.remedy'), width: '12rem', wide: true, render: remedy },
  ];
  const since: Column<FindingGroup> = {
    key: 'since',
    title: t('findings.since'),
    width: '7.5rem',
    wide: true,
    sort: sinceOf,
    render: (group) => <Time at={sinceOf(group)} />,
  };
  const searched = ({ findings }: FindingGroup) => [
    heading(findings),
    ...findings.flatMap((found) => [textOf(found), found.id, found.evidence]),
  ];
  return (
    <>
      <DataTable<FindingGroup>
        wraps
        label={t('findings.title')}
        rows={groups}
        rowKey={({ key }) => key}
        columns={inline ? columns.slice(0, 2) : [...columns, since]}
        {...(inline ? { inline } : { filterBy: searched, initialSort: { key: 'severity' } })}
        menu={{
          nameOf: ({ findings }) => heading(findings),
          entries: ({ findings }) => [
            { key: 'details', label: t('word.details'), onClick: () => showDetails(findings) },
            ...(mayModify ? [muteEntry(findings)] : []),
          ],
        }}
        actions={props.actions}
        empty={props.empty}
      />
      <Suspense fallback={null}>
        {open?.dialog === 'details' ? (
          <DetailsDialog
            findings={open.findings}
            onClose={close}
            actions={(found) => {
              const { label, onClick } = muteEntry([found]);
              return (
                <>
                  <Remedy findings={[found]} onOpen={setOpen} />
                  {mayModify ? <TextButton label={label} onClick={onClick} /> : null}
                </>
              );
            }}
          />
        ) : null}
        {open?.dialog === 'mute' ? (
          <MuteDialog findings={open.findings} text={heading(open.findings)} onClose={close} />
        ) : null}
        {open?.dialog === 'bridge' ? <NatBridgeDialog node={open.node} onClose={close} /> : null}
      </Suspense>
    </>
  );
}

function TextButton({ label, onClick }: { label: string; onClick: () => void }) {
  return (
    <button type="button" className="ry-link ry-remedy" onClick={onClick}>
      {label}
    </button>
  );
}

function Severity({ found }: { found: Finding }) {
  const t = useT();
  return isMuted(found) ? (
    <Badge tone="quiet">{t('findings.muted')}</Badge>
  ) : (
    <SeverityBadge level={found.severity} />
  );
}

/** Offers the action or the page that remedies the findings. Renders `children` if there is neither. */
function Remedy(props: { findings: Findings; onOpen: (open: Open) => void; children?: ReactNode }) {
  const t = useT();
  const can = useCan();
  const { rows } = useResources();
  const page = remedyPage(props.findings, rows, useSession()?.username, can);
  const node = props.findings.find(({ action }) => action === nodeNatBridge.id)?.node;
  if (node !== undefined && can(`/nodes/${node}`, 'Sys.Modify'))
    return (
      <TextButton label={t('natBridge.offer')} onClick={() => props.onOpen({ dialog: 'bridge', node })} />
    );
  if (!page) return props.children;
  return (
    <Link className="ry-remedy" to={page[1]}>
      {t(page[0])}
    </Link>
  );
}

/** Names the affected nodes and guests, and shows the evidence if all findings have the same. */
function Context({ group: { first, findings }, children }: { group: FindingGroup; children: ReactNode }) {
  const t = useT();
  const { rows } = useResources();
  const vmids = guestsOf(findings);
  const [node, ...others] = new Set(findings.flatMap((found) => found.node ?? found.nodes ?? []));
  const isCluster = rows.filter((row) => row.type === 'node').length > 1;
  const isSame = (key: 'text' | 'evidence') => findings.every((found) => found[key] === first[key]);
  const evidence = isSame('evidence') ? textIn(first, 'evidence') : undefined;
  return (
    <div className="ry-finding-line ry-finding-context">
      {node !== undefined && isCluster ? (
        <span>
          {others.length === 0 || isSame('text')
            ? [node, ...others].join(', ')
            : t('findings.alsoOn', { node, others: others.join(', ') })}
        </span>
      ) : null}
      {vmids.slice(0, maxNamedGuests).map((vmid) => {
        const guest = rows.find((row) => isGuest(row) && row.vmid === Number(vmid));
        return guest ? (
          <Link key={vmid} to={pathOf(guest)}>
            {labelOf(guest)}
          </Link>
        ) : (
          <span key={vmid}>{vmid}</span>
        );
      })}
      {vmids.length > maxNamedGuests ? (
        <span>{t('findings.more', { count: vmids.length - maxNamedGuests })}</span>
      ) : null}
      {evidence === undefined ? null : <Evidence text={evidence} />}
      {children}
    </div>
  );
}

/** Evidence without a message ID is program output, which is not translated. */
function Evidence({ text }: { text: AnyText }) {
  return <span lang={typeof text === 'string' ? 'en' : undefined}>{localized(text)}</span>;
}

import { Button, Checkbox } from '@patternfly/react-core';
import { textsOfBody } from '@ryokan/api/error-body.ts';
import { lazy, Suspense, useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { api } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Panel } from '../../../components/facts.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { type Column, DataTable, type RowActions } from '../../../components/tables/data-table.tsx';
import { type Translate, useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { commitFirewallChange, type FirewallTarget, type Rule, runFirewallChange } from './firewall-calls.ts';

const RuleDialog = lazy(() => import('./rule-dialog.tsx'));

type Open =
  | { readonly kind: 'add'; readonly group: boolean }
  | { readonly kind: 'edit' | 'remove'; readonly rule: Rule };

export function Rules({ target, title }: { target: FirewallTarget; title?: string }) {
  const t = useT();
  const answer = useCall(target.calls.rules.list, target.path);
  const [open, setOpen] = useState<Open>();
  const close = () => setOpen(undefined);
  const add = (
    <>
      <Button size="sm" isDisabled={!target.mayChange} onClick={() => setOpen({ kind: 'add', group: false })}>
        {t('word.addRule')}
      </Button>
      {target.level === 'group' ? null : (
        <Button
          size="sm"
          variant="secondary"
          isDisabled={!target.mayChange}
          onClick={() => setOpen({ kind: 'add', group: true })}
        >
          {t('firewall.addGroup')}
        </Button>
      )}
    </>
  );
  return (
    <Panel title={title ?? t('word.rules')} actions={add}>
      <Loaded answer={answer}>
        {(rules) => (
          <DataTable
            inline
            label={t('word.rules')}
            columns={columns(t, target)}
            menu={ruleMenu(t, target, rules.length, setOpen)}
            rows={rules}
            rowKey={(rule) => String(rule.pos)}
            rowClass={(rule) => (rule.enable ? undefined : 'ry-rule-off')}
            empty={
              <Empty title={t('firewall.rulesNone')}>
                {t(target.level === 'vnet' ? 'firewall.rulesNoneVnet' : 'firewall.rulesNoneBody')}
              </Empty>
            }
          />
        )}
      </Loaded>
      <Suspense fallback={null}>
        {open?.kind === 'add' ? (
          <RuleDialog target={target} group={open.group} onClose={close} />
        ) : open?.kind === 'edit' ? (
          <RuleDialog target={target} group={open.rule.type === 'group'} rule={open.rule} onClose={close} />
        ) : null}
      </Suspense>
      {open?.kind === 'remove' ? <RemoveRule target={target} rule={open.rule} onClose={close} /> : null}
    </Panel>
  );
}

function RemoveRule({ target, rule, onClose }: { target: FirewallTarget; rule: Rule; onClose: () => void }) {
  const t = useT();
  const { pos, digest } = rule;
  return (
    <ConfirmDialog
      title={t('firewall.removeRule', { pos })}
      confirm={t('action.remove')}
      onClose={onClose}
      request={requestOf(target.calls.rules.remove, { ...target.path, pos, ...(digest ? { digest } : {}) })}
      run={(send) => commitFirewallChange(target, send())}
    >
      <p>{t('firewall.removeRuleBody')}</p>
    </ConfirmDialog>
  );
}

const update = (target: FirewallTarget, rule: Rule, fields: { enable?: number; moveto?: number }) =>
  runFirewallChange(target, () =>
    api.call(target.calls.rules.update, {
      ...target.path,
      pos: rule.pos,
      ...(rule.digest ? { digest: rule.digest } : {}),
      ...fields,
    }),
  );

function columns(t: Translate, target: FirewallTarget): Column<Rule>[] {
  const directions: Readonly<Record<string, string>> = {
    forward: t('firewall.forward'),
    in: t('firewall.in'),
    out: t('firewall.out'),
    group: t('firewall.group'),
  };
  return [
    { key: 'pos', title: t('firewall.pos'), numeric: true, width: '3.5rem', render: (rule) => rule.pos },
    {
      key: 'enable',
      title: t('access.enabled'),
      width: '5rem',
      render: (rule) => (
        <Checkbox
          id={`rule-${rule.pos}`}
          aria-label={t('firewall.ruleOn', { pos: rule.pos })}
          isChecked={Boolean(rule.enable)}
          isDisabled={!target.mayChange}
          onChange={(_, on) => update(target, rule, { enable: on ? 1 : 0 })}
        />
      ),
    },
    {
      key: 'type',
      title: t('firewall.direction'),
      wide: true,
      width: '8.5rem',
      render: (rule) => directions[rule.type] ?? rule.type,
    },
    {
      key: 'action',
      title: t('firewall.verdict'),
      render: (rule) => (
        <>
          <Verdict rule={rule} />
          {/* Replaces the hidden columns on narrow screens. */}
          <div className="ry-rule-details">
            {[directions[rule.type], serviceText(rule), rule.source, rule.dest && `→ ${rule.dest}`]
              .filter(Boolean)
              .join(' · ')}
          </div>
        </>
      ),
    },
    {
      key: 'port',
      title: t('firewall.port'),
      wide: true,
      render: (rule) => serviceText(rule) || t('firewall.any'),
    },
    {
      key: 'source',
      title: t('firewall.source'),
      wide: true,
      render: (rule) => rule.source ?? t('firewall.any'),
    },
    { key: 'dest', title: t('firewall.dest'), wide: true, render: (rule) => rule.dest ?? t('firewall.any') },
    {
      key: 'iface',
      title: t(target.level === 'guest' ? 'word.networkDevice' : 'firewall.iface'),
      wide: true,
      width: '9.5rem',
      render: (rule) => rule.iface ?? t('firewall.anyNetDevice'),
    },
    { key: 'log', title: t('firewall.log'), wide: true, width: '6.5rem', render: (rule) => rule.log ?? '' },
    {
      key: 'comment',
      title: t('access.comment'),
      wide: true,
      render: (rule) =>
        rule.errors
          ? Object.values(textsOfBody(rule).errors).map(localized).join('; ')
          : (rule.comment ?? ''),
    },
  ];
}

/** Returns the actions menu for the rules. `count` is the total number of rules. */
function ruleMenu(
  t: Translate,
  target: FirewallTarget,
  count: number,
  onOpen: (open: Open) => void,
): RowActions<Rule> {
  const reason = target.mayChange ? undefined : t('reason.noPermission');
  const move = (rule: Rule, key: 'up' | 'down') => ({
    key,
    label: t(key === 'up' ? 'firewall.moveUp' : 'firewall.moveDown'),
    reason,
    onClick: () => update(target, rule, { moveto: rule.pos + (key === 'up' ? -1 : 2) }),
  });
  return {
    nameOf: ({ pos }) => t('firewall.ruleName', { pos }),
    entries: (rule) => [
      { key: 'edit', label: t('action.edit'), reason, onClick: () => onOpen({ kind: 'edit', rule }) },
      ...(rule.pos > 0 ? [move(rule, 'up')] : []),
      ...(rule.pos < count - 1 ? [move(rule, 'down')] : []),
      {
        key: 'remove',
        label: t('action.remove'),
        danger: true,
        reason,
        onClick: () => onOpen({ kind: 'remove', rule }),
      },
    ],
  };
}

function Verdict({ rule }: { rule: Rule }) {
  if (rule.type === 'group') return <span className="ry-id">{rule.action}</span>;
  return <Badge tone={rule.errors ? 'warn' : rule.action === 'ACCEPT' ? 'good' : 'bad'}>{rule.action}</Badge>;
}

/** Describes the service that a rule matches, such as `Web`, `tcp 80,443` or `icmp echo-request`. */
function serviceText(rule: Rule): string {
  if (rule.macro) return rule.macro;
  const ports = rule.dport ?? rule['icmp-type'] ?? (rule.sport ? `${rule.sport} →` : '');
  return `${rule.proto ?? ''} ${ports}`.trim();
}

import { Button } from '@patternfly/react-core';
import { haRuleDelete, haRules } from '@ryokan/api/methods/ha/ha.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { guestDisplayName } from '../../../api/guest-kinds.ts';
import { useResources } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { isGuest } from '../../../api/rows.ts';
import { hasAreaPrivilege } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Panel } from '../../../components/facts.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { type Rule, RuleDialog } from './rule-dialog.tsx';
import { nodesText } from './rule-nodes.ts';
import { sidOf } from './sid.ts';

type Open = { readonly dialog: 'add' } | { readonly dialog: 'edit' | 'remove'; readonly rule: Rule };

/** Table of HA node and resource affinity rules. If a rule has no effect, the table shows the reason. */
export function Rules() {
  const t = useT();
  const { data: rules = [] } = useCall(haRules, {});
  const { rows } = useResources();
  const names = new Map(rows.filter(isGuest).map((guest) => [sidOf(guest), guestDisplayName(guest)]));
  const [open, setOpen] = useState<Open>();
  const close = () => setOpen(undefined);
  const canEdit = hasAreaPrivilege('nodes', 'Sys.Console');
  const describeRule = ({ type, affinity, nodes = '', strict }: Rule) => {
    const list = nodesText(nodes);
    if (type === 'resource-affinity')
      return t(affinity === 'negative' ? 'haRules.apart' : 'haRules.together');
    if (affinity === 'negative')
      return t(strict ? 'haRules.neverOn' : 'haRules.ratherNotOn', { nodes: list });
    return t(strict ? 'haRules.onlyOn' : 'haRules.ratherOn', { nodes: list });
  };
  const columns: Column<Rule>[] = [
    {
      key: 'rule',
      title: t('haRules.rule'),
      width: '12rem',
      // Hidden on narrow screens. Rule names are often generated, so the resources and the effect are more
      // informative.
      wide: true,
      sort: ({ rule }) => rule,
      render: ({ rule }) => rule,
    },
    {
      key: 'resources',
      title: t('haRules.resources'),
      render: ({ resources }) => {
        const list = resources.split(',').map((sid) => names.get(sid) ?? sid);
        return <span title={list.join(', ')}>{list.join(', ')}</span>;
      },
    },
    {
      key: 'meaning',
      title: t('haRules.meaning'),
      width: 'min(23rem, max(26vw, 10.5rem))',
      render: (rule) => {
        const problem = textIn(rule, 'problem');
        const reason = rule.disable ? t('word.disabled') : problem && localized(problem);
        return reason ? (
          <span title={reason}>
            {describeRule(rule)} <span className="ry-pending-note">({reason})</span>
          </span>
        ) : (
          describeRule(rule)
        );
      },
    },
    {
      key: 'state',
      title: t('column.status'),
      width: '10rem',
      wide: true,
      render: (rule) =>
        rule.problem === undefined ? (
          <Badge tone={rule.disable ? 'quiet' : 'good'}>
            {t(rule.disable ? 'word.disabled' : 'haRules.active')}
          </Badge>
        ) : (
          <Badge tone="warn">{t('haRules.noEffect')}</Badge>
        ),
    },
  ];
  return (
    <Panel
      title={t('word.rules')}
      className="ry-span"
      actions={
        canEdit ? (
          <Button variant="secondary" onClick={() => setOpen({ dialog: 'add' })}>
            {t('word.addRule')}
          </Button>
        ) : null
      }
    >
      <DataTable<Rule>
        inline
        wraps
        label={t('word.rules')}
        rows={rules}
        rowKey={({ rule }) => rule}
        columns={columns}
        initialSort={{ key: 'rule' }}
        empty={<Empty title={t('haRules.noRules')}>{t('haRules.noRulesBody')}</Empty>}
        {...(canEdit
          ? {
              menu: {
                nameOf: ({ rule }: Rule) => rule,
                entries: (rule: Rule) => [
                  {
                    key: 'edit',
                    label: t('action.edit'),
                    onClick: () => setOpen({ dialog: 'edit', rule }),
                  },
                  {
                    key: 'remove',
                    label: t('action.remove'),
                    danger: true,
                    onClick: () => setOpen({ dialog: 'remove', rule }),
                  },
                ],
              },
            }
          : {})}
      />
      {open?.dialog === 'add' ? <RuleDialog onClose={close} /> : null}
      {open?.dialog === 'edit' ? <RuleDialog present={open.rule} onClose={close} /> : null}
      {open?.dialog === 'remove' ? (
        <ConfirmDialog
          title={t('haRules.removeRule', { rule: open.rule.rule })}
          confirm={t('action.remove')}
          onClose={close}
          request={requestOf(haRuleDelete, { rule: open.rule.rule })}
          refresh={[haRules]}
        >
          <p>{t('haRules.removeRuleBody')}</p>
        </ConfirmDialog>
      ) : null}
    </Panel>
  );
}

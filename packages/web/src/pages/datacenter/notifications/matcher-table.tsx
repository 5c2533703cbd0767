import { Button } from '@patternfly/react-core';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import type { ResultOf } from '@ryokan/api/method.ts';
import { matchers } from '@ryokan/api/methods/cluster/notifications.ts';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { hasAreaPrivilege } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../../components/tables/row-menu.tsx';
import { type Translate, useT } from '../../../i18n/index.ts';
import { MatcherDialog } from './matcher-dialog.tsx';
import { ruleNames } from './rule-editor.tsx';
import { isGroup, type Rule, rulesOf } from './rules.ts';
import { RemoveDialog } from './target-table.tsx';
import { targetsOf } from './targets.ts';

type Matcher = ResultOf<typeof matchers.list>[number];

function summaryOf(rule: Rule, t: Translate): string {
  const { kind, parts, field, values } = rule;
  if (rule.negated) return t('notification.not', { rule: summaryOf({ ...rule, negated: false }, t) });
  if (kind === 'exact' || kind === 'regex')
    return `${field} ${kind === 'exact' ? '=' : '~'} ${values.join(',')}`;
  if (!isGroup(rule)) return values.join(',');
  if (kind === 'all-of' && parts.length === 0) return t('notification.everyEvent');
  const inner = parts.map((part) => summaryOf(part, t)).join('; ');
  return parts.length === 1 ? inner : `${t(ruleNames[kind])} (${inner})`;
}

export function MatcherTable() {
  const t = useT();
  const answer = useCall(matchers.list, {});
  const [editing, setEditing] = useState<{ readonly name?: string }>();
  const [removing, setRemoving] = useState<Matcher>();
  const canEdit = hasAreaPrivilege('mapping', 'Mapping.Modify');
  const entries = (matcher: Matcher): MenuEntry[] => [
    { key: 'edit', label: t('action.edit'), onClick: () => setEditing({ name: matcher.name }) },
    ...(matcher.origin === 'builtin'
      ? []
      : [
          {
            key: 'remove',
            label: t(matcher.origin === 'user-created' ? 'action.remove' : 'notification.reset'),
            danger: true,
            onClick: () => setRemoving(matcher),
          },
        ]),
  ];
  const titled = (text: string) => <span title={text}>{text}</span>;
  const columns: Column<Matcher>[] = [
    { key: 'name', title: t('column.name'), sort: ({ name }) => name, render: ({ name }) => name },
    {
      key: 'rules',
      title: t('word.rules'),
      wide: true,
      render: (matcher) => titled(summaryOf(rulesOf(matcher), t)),
    },
    {
      key: 'targets',
      title: t('notification.targets'),
      wide: true,
      render: (matcher) => titled(targetsOf(matcher).join(', ')),
    },
    {
      key: 'state',
      title: t('column.status'),
      width: '8rem',
      render: ({ disable }) => (
        <Badge tone={disable ? 'quiet' : 'good'}>{t(disable ? 'word.disabled' : 'access.enabled')}</Badge>
      ),
    },
  ];
  return (
    <>
      <Loaded answer={answer}>
        {(rows) => (
          <DataTable<Matcher>
            label={t('notification.matchers')}
            rows={rows}
            rowKey={({ name }) => name}
            filterBy={(matcher) => [matcher.name, matcher.comment, ...targetsOf(matcher)]}
            initialSort={{ key: 'name' }}
            columns={columns}
            {...(canEdit ? { menu: { nameOf: ({ name }) => name, entries } } : {})}
            empty={null}
            actions={
              canEdit ? (
                <Button icon={<PlusIcon />} onClick={() => setEditing({})}>
                  {t('notification.addMatcher')}
                </Button>
              ) : null
            }
          />
        )}
      </Loaded>
      {editing ? <MatcherDialog name={editing.name} onClose={() => setEditing(undefined)} /> : null}
      {removing ? (
        <RemoveDialog
          entry={removing}
          body={t('notification.removeMatcherBody')}
          request={requestOf(matchers.remove, { name: removing.name })}
          onClose={() => setRemoving(undefined)}
        />
      ) : null}
    </>
  );
}

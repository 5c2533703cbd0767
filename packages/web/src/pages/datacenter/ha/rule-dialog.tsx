import type { ResultOf } from '@ryokan/api/method.ts';
import { haRuleCreate, haRules, haRuleUpdate } from '@ryokan/api/methods/ha/ha.ts';
import { haStatus } from '@ryokan/api/methods/ha/ha-status.ts';
import { guestDisplayName } from '../../../api/guest-kinds.ts';
import { useNodeNames, useResources } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { isGuest } from '../../../api/rows.ts';
import { Alert } from '../../../components/feedback/alert.tsx';
import { ChecksField } from '../../../forms/checks-field.tsx';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { useShownState } from '../../../forms/core/shown-state.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { chosenNodes, nodeList } from './rule-nodes.ts';
import { sidOf } from './sid.ts';

export type Rule = ResultOf<typeof haRules>[number];
type Kind = 'nodes' | 'together' | 'apart';

const kindOf = ({ type, affinity }: Rule): Kind =>
  type === 'node-affinity' ? 'nodes' : affinity === 'negative' ? 'apart' : 'together';

/** Creates an HA rule, or edits `present` if it is given. */
export function RuleDialog({ present, onClose }: { present?: Rule; onClose: () => void }) {
  const t = useT();
  const form = useEditForm(haRuleUpdate, present);
  const before = chosenNodes(present?.nodes ?? '');
  const [{ rule, kind, resources, nodes }, bind] = useFields({
    rule: present?.rule ?? '',
    kind: (present ? kindOf(present) : 'nodes') as Kind,
    resources: (present?.resources.split(',') ?? []) as readonly string[],
    nodes: before.nodes,
  });
  const [selectedPreferred, setPreferred] = useShownState(
    kind === 'nodes' && nodes.length > 1,
    before.preferred,
    '',
  );
  const [strict, setStrict] = useShownState(kind === 'nodes', Boolean(present?.strict));
  const preferred = nodes.includes(selectedPreferred) ? selectedPreferred : '';
  const { rows } = useResources();
  const names = new Map(rows.filter(isGuest).map((guest) => [sidOf(guest), guestDisplayName(guest)]));
  const { data: status = [] } = useCall(haStatus, {});
  const services = status.flatMap(({ type, sid }) => (type === 'service' && sid ? [sid] : []));
  const managed = [...new Set([...services, ...(present?.resources.split(',') ?? [])])];
  const nodeNames = useNodeNames();
  const base = { rule: rule.trim(), resources: resources.join(',') };
  const list = nodeList(nodes, preferred);
  // Keep the original list if the selection is unchanged. A rule created outside the UI may have more
  // priority levels than this dialog supports.
  const isSame = list === nodeList(before.nodes, before.preferred);
  const values =
    kind === 'nodes'
      ? {
          ...base,
          type: 'node-affinity' as const,
          strict,
          nodes: isSame ? (present?.nodes ?? list) : list,
        }
      : {
          ...base,
          type: 'resource-affinity' as const,
          affinity: kind === 'together' ? ('positive' as const) : ('negative' as const),
        };
  return (
    <FormDialog
      title={present ? t('haRules.editRule', { rule }) : t('word.addRule')}
      submit={t(present ? 'action.save' : 'access.add')}
      ready={
        rule.trim() !== '' &&
        (kind === 'nodes' ? resources.length > 0 && nodes.length > 0 : resources.length > 1)
      }
      onClose={onClose}
      request={
        present
          ? requestOf(haRuleUpdate, { ...form.changesWith(values), rule: present.rule, type: values.type })
          : requestOf(haRuleCreate, values)
      }
      refresh={[haRules]}
    >
      {present ? null : <TextField {...bind('rule', 'ha-rule')} label={t('column.name')} required mono />}
      <SelectField
        {...bind('kind', 'ha-kind')}
        label={t('haRules.meaning')}
        choices={[
          { value: 'nodes', label: t('haRules.kindNodes') },
          { value: 'together', label: t('haRules.together') },
          { value: 'apart', label: t('haRules.apart') },
          // An existing rule cannot switch between node affinity and resource affinity.
        ].filter(({ value }) => !present || (value === 'nodes') === (kind === 'nodes'))}
      />
      {managed.length > 0 ? (
        <ChecksField
          id="ha-member"
          title={t('ha.resources')}
          choices={managed.map((sid) => ({ value: sid, label: names.get(sid) ?? sid }))}
          chosen={resources}
          onChange={bind('resources').onChange}
        />
      ) : (
        <Alert isInline variant="info" title={t('ha.none')} />
      )}
      {kind === 'nodes' ? (
        <>
          <ChecksField
            id="ha-node"
            title={t('word.nodes')}
            choices={nodeNames}
            chosen={nodes}
            onChange={bind('nodes').onChange}
          />
          {nodes.length > 1 ? (
            <SelectField
              id="ha-preferred"
              label={t('haRules.preferred')}
              value={preferred}
              onChange={setPreferred}
              empty={t('haRules.preferredNone')}
              choices={nodes}
            />
          ) : null}
          <CheckField
            id="ha-strict"
            label={t('haRules.strict')}
            help={t('haRules.strictHelp')}
            value={strict}
            onChange={setStrict}
          />
        </>
      ) : null}
    </FormDialog>
  );
}

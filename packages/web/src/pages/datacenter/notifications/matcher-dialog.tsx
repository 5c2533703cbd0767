import { matchers, notificationTargets } from '@ryokan/api/methods/cluster/notifications.ts';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { ChecksField } from '../../../forms/checks-field.tsx';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { schemaProblem } from '../../../forms/core/rules.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { isSame } from '../changed-values.ts';
import { RuleEditor } from './rule-editor.tsx';
import { isRuleComplete, ruleOptions, rulesOf } from './rules.ts';
import { WithStored } from './stored-options.tsx';
import { type Options, targetsOf } from './targets.ts';

export function MatcherDialog({ name, onClose }: { name: string | undefined; onClose: () => void }) {
  const t = useT();
  const answer = useCall(matchers.get, { name: name ?? '' }, { enabled: name !== undefined, staleTime: 0 });
  if (name === undefined) return <Form stored={{}} onClose={onClose} />;
  return (
    <WithStored title={t('notification.editTitle', { name })} answer={answer} onClose={onClose}>
      {(stored) => <Form stored={stored} onClose={onClose} />}
    </WithStored>
  );
}

function Form(props: { stored: Options; onClose: () => void }) {
  const t = useT();
  const [stored] = useState(props.stored);
  const isNew = stored.name === undefined;
  const { data: targets = [] } = useCall(notificationTargets, {});
  const form = useEditForm(matchers.update, stored);
  const name = form.text('name').value;
  const [{ enabled, target, rules }, bind] = useFields({
    enabled: !stored.disable,
    target: targetsOf(stored),
    rules: rulesOf(stored),
  });
  const names = new Set([...targets.map((known) => known.name), ...targetsOf(stored)]);
  // The editor cannot reproduce every stored rule, such as a damaged expression.
  const keepsRules = !isNew && isSame(rules, rulesOf(stored));
  const options = {
    ...(keepsRules ? {} : ruleOptions(rules)),
    target: [...target],
    disable: enabled ? '' : true,
  };
  return (
    <FormDialog
      title={isNew ? t('notification.addMatcher') : t('notification.editTitle', { name })}
      submit={t(isNew ? 'access.add' : 'action.save')}
      ready={name !== '' && isRuleComplete(rules)}
      wide
      onClose={props.onClose}
      request={
        isNew
          ? requestOf(matchers.create, { ...form.valuesWith(options), name })
          : requestOf(matchers.update, { ...form.changesWith(options), name })
      }
      refresh={[matchers.list]}
    >
      {isNew ? (
        <TextField
          check={(text) => schemaProblem(matchers.create.params.properties.name, text)}
          id="name"
          label={t('column.name')}
          required
          {...form.text('name')}
        />
      ) : null}
      <fieldset className="ry-form-rows">
        <legend className="ry-small-heading">{t('word.rules')}</legend>
        <RuleEditor rule={rules} onChange={bind('rules').onChange} />
      </fieldset>
      <ChecksField
        id="target"
        title={t('notification.targets')}
        choices={[...names]}
        chosen={target}
        onChange={bind('target').onChange}
      />
      <TextField id="comment" label={t('access.comment')} {...form.text('comment')} />
      <CheckField {...bind('enabled')} label={t('access.enabled')} />
    </FormDialog>
  );
}

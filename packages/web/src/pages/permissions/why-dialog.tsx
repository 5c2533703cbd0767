import type { ResultOf } from '@ryokan/api/method.ts';
import { permissionWhy } from '@ryokan/api/methods/access/access-explain.ts';
import { privileges } from '@ryokan/api/privileges.ts';
import { useCall } from '../../api/query.ts';
import { Dialog } from '../../components/dialog.tsx';
import { Alert } from '../../components/feedback/alert.tsx';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { useFields } from '../../forms/core/use-fields.ts';
import { SelectField } from '../../forms/fields.tsx';
import { type PlainKey, useT } from '../../i18n/index.ts';
import { useGroupLabel } from './group-label.ts';
import { privilegeText } from './names.ts';

type Explanation = ResultOf<typeof permissionWhy>;
type Check = Explanation['checks'][number];
type Rule = Check['rules'][number];

const effectTexts: Readonly<Record<Rule['effect'], PlainKey>> = {
  applies: 'word.yes',
  denies: 'rights.effect.denies',
  cancelled: 'rights.effect.cancelled',
  replaced: 'rights.effect.replaced',
  hidden: 'rights.effect.hidden',
  'not-propagated': 'rights.effect.not-propagated',
};

/**
 * Maps an ACL path to the prefix of the privileges that are most relevant to it. Those privileges are listed
 * first.
 */
const privilegePrefixes: readonly (readonly [path: RegExp, start: string])[] = [
  [/^\/vms/, 'VM.'],
  [/^\/pool/, 'VM.'],
  [/^\/storage/, 'Datastore.'],
  [/^\/nodes/, 'Sys.'],
  [/^\/sdn/, 'SDN.'],
  [/^\/access/, 'User.'],
  [/^\/mapping/, 'Mapping.'],
];

function orderedFor(path: string): string[] {
  const prefix = privilegePrefixes.find(([pattern]) => pattern.test(path))?.[1] ?? 'Sys.';
  const isFirst = (privilege: string) => privilege.startsWith(prefix);
  return [...privileges.filter(isFirst), ...privileges.filter((privilege) => !isFirst(privilege))];
}

/**
 * Explains whether a user or token has a privilege on a path, which ACL entries decide it, and how to grant
 * it.
 */
export function WhyDialog(props: { userid: string; path: string; onClose: () => void }) {
  const t = useT();
  const { userid, path } = props;
  const choices = orderedFor(path);
  const [{ privilege }, bind] = useFields({
    privilege: path.startsWith('/vms') ? 'VM.PowerMgmt' : (choices[0] ?? ''),
  });
  const answer = useCall(permissionWhy, { userid, path, privilege });
  return (
    <Dialog size="medium" title={t('rights.whyTitle', { path })} about={userid} onClose={props.onClose}>
      <div className="ry-form-rows">
        <SelectField
          {...bind('privilege', 'why-privilege')}
          label={t('rights.privilege')}
          choices={choices.map((option) => ({
            value: option,
            label: `${privilegeText(t, option)} (${option})`,
          }))}
        />
        <Loaded answer={answer}>{(data) => <Verdict answer={data} />}</Loaded>
      </div>
    </Dialog>
  );
}

function Verdict({ answer }: { answer: Explanation }) {
  const t = useT();
  const words = { user: answer.userid, what: privilegeText(t, answer.privilege) };
  return (
    <>
      <Alert
        isInline
        component="h2"
        variant={answer.granted ? 'success' : 'warning'}
        title={answer.granted ? t('rights.can', words) : t('rights.cannot', words)}
      >
        {answer.obstacle === undefined ? null : <p>{t('rights.cannotLogIn')}</p>}
        {answer.needed.map((need) => (
          <RequiredChange key={`${need.subject} ${need.path}`} need={need} />
        ))}
      </Alert>
      {answer.checks.map((check) => (
        <Rules key={check.subject} check={check} />
      ))}
    </>
  );
}

function RequiredChange({ need }: { need: Explanation['needed'][number] }) {
  const t = useT();
  const { subject, path } = need;
  if (need.action === 'remove') return <p>{t('rights.needRemove', { subject, path })}</p>;
  const roles = need.roles.slice(0, 5).join(', ');
  return (
    <p>
      {t('rights.needGive', { subject, path, roles })}
      {need.keep.length > 0 ? ` ${t('rights.keep', { roles: need.keep.join(', ') })}` : null}
    </p>
  );
}

function Rules({ check }: { check: Check }) {
  const t = useT();
  const groupLabel = useGroupLabel();
  const { subject, rules } = check;
  if (rules.length === 0) return <p className="ry-subtle">{t('rights.noRules', { subject })}</p>;
  const title = t('rights.rulesOf', { subject });
  return (
    <div className="ry-table-scroller" tabIndex={0} role="region" aria-label={title}>
      <table className="ry-table ry-plain-table">
        <caption>{title}</caption>
        <thead>
          <tr>
            <th scope="col">{t('word.path')}</th>
            <th scope="col">{t('access.role')}</th>
            <th scope="col">{t('rights.allows')}</th>
            <th scope="col">{t('rights.counts')}</th>
          </tr>
        </thead>
        <tbody>
          {rules.map((rule) => (
            <tr key={`${rule.path} ${rule.ugid} ${rule.roleid} ${rule.pool ?? ''}`}>
              <td>
                <span className="ry-id">{rule.path}</span>
              </td>
              <td>
                {rule.roleid} ({rule.type === 'group' ? `@${groupLabel(rule.ugid)}` : rule.ugid})
              </td>
              <td>{t(rule['has-privilege'] ? 'word.yes' : 'word.no')}</td>
              <td>{t(effectTexts[rule.effect])}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

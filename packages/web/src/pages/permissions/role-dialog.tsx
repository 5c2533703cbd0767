import { roleCreate, roleList, roleUpdate } from '@ryokan/api/methods/access/access.ts';
import type { Privilege } from '@ryokan/api/privileges.ts';
import { requestOf } from '../../api/request.ts';
import { rulesOf } from '../../forms/core/rules.ts';
import { useFields } from '../../forms/core/use-fields.ts';
import { CheckField, TextField } from '../../forms/fields.tsx';
import { FormDialog } from '../../forms/form-dialog.tsx';
import { useT } from '../../i18n/index.ts';
import { privilegeText, privilegeTexts } from './names.ts';
import './role-dialog.css';

const all = Object.keys(privilegeTexts) as Privilege[];
/** Privilege categories such as `Datastore` and `VM`, in alphabetical order. */
const areas = [...new Set(all.map((name) => name.split('.')[0] ?? ''))];

/** Dialog for creating a custom role or, if `role` is given, editing its privileges. */
export function RoleDialog(props: { role?: string; privs?: string; onClose: () => void }) {
  const t = useT();
  const [{ name, chosen }, bind, set] = useFields({
    name: props.role ?? '',
    chosen: (props.privs ?? '').split(',').filter(Boolean),
  });
  const isNew = props.role === undefined;
  return (
    <FormDialog
      wide
      title={isNew ? t('access.addRole') : t('access.editRole', { role: name })}
      submit={isNew ? t('access.add') : t('action.save')}
      rules={rulesOf(roleCreate)}
      ready={/^[A-Za-z0-9.\-_]+$/.test(name)}
      onClose={props.onClose}
      request={requestOf(isNew ? roleCreate : roleUpdate, { roleid: name, privs: chosen.join(',') })}
      refresh={[roleList]}
    >
      {isNew ? (
        <TextField {...bind('name', 'role-id')} name="roleid" label={t('access.role')} required />
      ) : null}
      {areas.map((area) => (
        <fieldset key={area} className="ry-privilege-area">
          <legend className="ry-id">{area}</legend>
          {all
            .filter((priv) => priv.startsWith(`${area}.`))
            .map((priv) => (
              <CheckField
                key={priv}
                id={`priv-${priv}`}
                label={privilegeText(t, priv)}
                help={priv}
                value={chosen.includes(priv)}
                onChange={(wanted) =>
                  set({ chosen: wanted ? [...chosen, priv] : chosen.filter((other) => other !== priv) })
                }
              />
            ))}
        </fieldset>
      ))}
    </FormDialog>
  );
}

import { Dialog } from '../../components/dialog.tsx';
import { useT } from '../../i18n/index.ts';
import { privilegeText, roleText } from './names.ts';

/** Lists privileges with their descriptions and names. `privs` is a comma-separated list. */
export function PrivilegeList({ privs }: { privs: string }) {
  const t = useT();
  const names = privs.split(',').filter(Boolean);
  if (names.length === 0) return <p className="ry-subtle">{t('rights.roleNothing')}</p>;
  return (
    <ul className="ry-word-list">
      {names.map((name) => (
        <li key={name}>
          {privilegeText(t, name)} <span className="ry-id ry-subtle">{name}</span>
        </li>
      ))}
    </ul>
  );
}

export function RoleDetails(props: { role: string; privs: string; onClose: () => void }) {
  const t = useT();
  const { role, privs } = props;
  return (
    <Dialog
      size="medium"
      title={t('rights.roleOf', { role })}
      about={roleText(t, role)}
      onClose={props.onClose}
    >
      <PrivilegeList privs={privs} />
    </Dialog>
  );
}

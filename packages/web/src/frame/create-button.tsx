import { Button } from '@patternfly/react-core';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import { useMatch, useNavigate } from 'react-router';
import { useT } from '../i18n/index.ts';
import { useMayCreateGuest } from '../pages/create/may-create.ts';

/** Opens the Create page. On a node's page, that node is preselected. */
export function CreateButton() {
  const t = useT();
  const navigate = useNavigate();
  const node = useMatch('/node/:node/*')?.params.node;
  if (!useMayCreateGuest()) return null;
  return (
    <Button
      aria-label={t('create.menuLabel')}
      onClick={() => navigate(node ? `/create?${new URLSearchParams({ node })}` : '/create')}
    >
      <PlusIcon /> <span className="ry-wide-text">{t('create.menu')}</span>
    </Button>
  );
}

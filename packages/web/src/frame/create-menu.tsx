import { DropdownItem, DropdownList } from '@patternfly/react-core';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import { useMatch, useNavigate } from 'react-router';
import { hasAreaPrivilege } from '../api/session.ts';
import { DropdownMenu } from '../components/dropdown-menu.tsx';
import { type PlainKey, useT } from '../i18n/index.ts';

/** Pages for creating a guest, most common first. */
export const createPages: readonly {
  readonly path: string;
  readonly title: PlainKey;
  readonly about: PlainKey;
}[] = [
  { path: '/create/launch', title: 'create.launch', about: 'create.launchAbout' },
  { path: '/create/qemu', title: 'create.vm', about: 'create.vmAbout' },
  { path: '/create/lxc', title: 'create.container', about: 'create.containerAbout' },
  { path: '/create/import', title: 'import.palette', about: 'create.importAbout' },
];

const assistantPage = {
  path: '/datacenter/import',
  title: 'create.assistant',
  about: 'create.assistantAbout',
} as const;

/** The Create menu, shown to users who can allocate guests. On a node's page, that node is preselected. */
export function CreateMenu() {
  const t = useT();
  const navigate = useNavigate();
  const node = useMatch('/node/:node/*')?.params.node;
  if (!hasAreaPrivilege('vms', 'VM.Allocate')) return null;
  const pages = hasAreaPrivilege('dc', 'Sys.Modify') ? [...createPages, assistantPage] : createPages;
  return (
    <DropdownMenu
      popperProps={{ position: 'end' }}
      toggle={{
        variant: 'primary',
        'aria-label': t('create.menuLabel'),
        icon: <PlusIcon />,
        children: <span className="ry-wide-text">{t('create.menu')}</span>,
      }}
    >
      {(close) => (
        <DropdownList>
          {pages.map(({ path, title, about }) => (
            <DropdownItem
              key={path}
              description={t(about)}
              onClick={() => {
                close();
                navigate(node ? `${path}?${new URLSearchParams({ node })}` : path);
              }}
            >
              {t(title)}
            </DropdownItem>
          ))}
        </DropdownList>
      )}
    </DropdownMenu>
  );
}

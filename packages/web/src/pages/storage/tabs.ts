import { hasAreaPrivilege } from '../../api/session.ts';
import type { ContentType } from '../../api/volumes.ts';
import { type PageTab, tabGroup } from '../../components/page-navigation.tsx';
import type { PlainKey, Translate } from '../../i18n/index.ts';

/** Content types in tab order. */
export const contentTypes: readonly { readonly type: ContentType; readonly title: PlainKey }[] = [
  { type: 'iso', title: 'content.iso' },
  { type: 'images', title: 'content.images' },
  { type: 'rootdir', title: 'content.rootdir' },
  { type: 'vztmpl', title: 'content.vztmpl' },
  { type: 'backup', title: 'content.backup' },
  { type: 'snippets', title: 'content.snippets' },
  { type: 'import', title: 'content.import' },
];

/** Returns the tabs of a storage: one for each enabled content type, with the disks of all guests in one group. */
export function storageTabs(t: Translate, content: string): PageTab[] {
  const allowed = content.split(',');
  const views = contentTypes
    .filter(({ type }) => allowed.includes(type))
    .map(({ type, title }) => ({ key: type, title: t(title) }));
  const disks = views.filter(({ key }) => key === 'images' || key === 'rootdir');
  const setsAside = disks.length > 0 && hasAreaPrivilege('storage', 'Datastore.Allocate');
  return [
    { key: 'summary', title: t('tab.summary') },
    ...tabGroup(t('tab.disks'), [...disks, setsAside && { key: 'set-aside', title: t('trash.title') }]),
    ...views.filter((view) => !disks.includes(view)),
    { key: 'permissions', title: t('tab.permissions') },
  ];
}

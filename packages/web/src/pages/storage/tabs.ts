import { hasAreaPrivilege } from '../../api/session.ts';
import type { ContentType } from '../../api/volumes.ts';
import type { PageTab } from '../../components/object-page.tsx';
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

/** Returns the tabs of a storage: Summary, one tab per enabled content type, Set aside, and Permissions. */
export function storageTabs(t: Translate, content: string): PageTab[] {
  const allowed = content.split(',');
  const holdsDisks = allowed.includes('images') || allowed.includes('rootdir');
  return [
    { key: 'summary', title: t('tab.summary') },
    ...contentTypes
      .filter((entry) => allowed.includes(entry.type))
      .map((entry) => ({ key: entry.type, title: t(entry.title) })),
    ...(holdsDisks && hasAreaPrivilege('storage', 'Datastore.Allocate')
      ? [{ key: 'set-aside', title: t('setAside.title') }]
      : []),
    { key: 'permissions', title: t('tab.permissions') },
  ];
}

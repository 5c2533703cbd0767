/** The pages that the palette offers. They come from the tab lists, which omit what the user may not open. */
import { type Can, canOnGuest } from '../../api/privileges.ts';
import { isGuest, labelOf, pathOf, type Resource } from '../../api/rows.ts';
import type { PageTab } from '../../components/page-navigation.tsx';
import type { Translate } from '../../i18n/index.ts';
import { datacenterTabs, unusedClusterTabs } from '../../pages/datacenter/tabs.ts';
import { guestTabs } from '../../pages/guest/tabs.ts';
import { nodeTabs } from '../../pages/node/tabs.ts';
import { storageTabs } from '../../pages/storage/tabs.ts';
import { fold } from '../../util/search-text.ts';

export interface Destination {
  /** The same in both languages. */
  readonly key: string;
  readonly path: string;
  readonly title: string;
  /** The object or page that it belongs to. */
  readonly hint: string;
  readonly words: string;
  readonly rank: number;
}

export interface Page extends Destination {
  /** Such as `node/system`. */
  readonly topic: string;
}

/** Terms that users search for, but that the title of the page lacks. */
const synonyms: Readonly<Record<string, string>> = {
  backups: 'restore リストア 復元',
  certificates: 'tls ssl https',
  disks: 'smart',
  'disks?part=multipath': 'san lun wwid',
  'disks?part=pools': 'zfs lvm raid',
  import: 'proxmox vmware esxi vsphere v2v rehearsal cutover インポートアシスタント 移行 リハーサル 切り替え',
  logs: 'syslog journal',
  permissions: 'acl',
  pools: 'quotas self-service クォータ セルフサービス',
  power: 'schedule timer スケジュール タイマー',
  realms: 'ldap active directory openid oidc sso 認証',
  shell: 'terminal ターミナル',
  sites: 'pairing second site ペアリング セカンドサイト',
  snapshots: 'rollback roll back ロールバック',
  storage: 'nfs smb cifs iscsi s3 pbs',
  updates: 'apt upgrade アップグレード 更新',
};

function tabsOf(t: Translate, row: Resource, can: Can): PageTab[] {
  if (isGuest(row))
    return guestTabs(t, { type: row.type, serial: false, template: Boolean(row.template) }, (privilege) =>
      canOnGuest(can, row, privilege),
    );
  return row.type === 'node' ? nodeTabs(t) : storageTabs(t, row.content ?? '');
}

/**
 * Returns the objects whose pages are searched: the open one and those that the query names, as in `web-1 console`.
 * One node and its storages represent the others, which would repeat each result.
 */
function searchedObjects(
  rows: readonly Resource[],
  open: Resource | undefined,
  words: readonly string[],
): Resource[] {
  if (words.length === 0) return open ? [open] : [];
  const node = open?.node ?? rows.find(({ status }) => status === 'online')?.node;
  const namesOf = (row: Resource) =>
    row.type === 'node' ? [row.node] : [row.vmid, row.name, row['display-name']];
  return rows.filter(
    (row) =>
      row === open ||
      (row.node === node && (row.type === 'node' || row.type === 'storage')) ||
      (words.length > 1 && namesOf(row).some((name) => name && words.includes(fold(String(name))))),
  );
}

export function pagesOf(
  t: Translate,
  rows: readonly Resource[],
  pathname: string,
  words: readonly string[],
  can: Can,
): Page[] {
  const open = rows.find((row) => `${pathname}/`.startsWith(`/${row.id}/`));
  const unused = unusedClusterTabs(rows);
  const page = ({ key, title, group = '' }: PageTab, rank: number, row?: Resource): Page => {
    const path = `${row ? pathOf(row) : '/datacenter'}/${key}`;
    const hint = row ? labelOf(row) : t('nav.datacenter');
    return {
      key: path,
      path,
      title,
      hint,
      rank,
      words: `${key} ${group} ${synonyms[key] ?? ''} ${row?.name ?? ''}`,
      topic: `${row?.type ?? 'datacenter'}/${key}`,
    };
  };
  const tabs = datacenterTabs(t);
  // A section opens its first view. It needs an entry of its own only if that view has another name.
  const sections = tabs.flatMap(({ key, title, group }, index) =>
    group && group !== tabs[index - 1]?.group && !title.startsWith(group)
      ? { ...page({ key, title: group }, 9), key: `section:${key}`, words: '', topic: '' }
      : [],
  );
  return [
    ...(words.length > 0 ? sections : []),
    ...searchedObjects(rows, open, words).flatMap((row) =>
      tabsOf(t, row, can).map((tab) => page(tab, row === open ? 20 : 8, row)),
    ),
    ...tabs
      .filter(({ key }) => words.length > 0 || !unused.includes(key))
      .map((tab) => page(tab, unused.includes(tab.key) ? 6 : 10)),
  ];
}

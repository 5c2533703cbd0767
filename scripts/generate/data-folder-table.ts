/** Lists the entries of a node's data folder that the source code names, with descriptions of the main ones. */
import { codeList, type Language, type Row } from './markdown-table.ts';

/** Patterns whose first group is a name directly below the data folder. */
const namePatterns = [
  /\bjoin\((?:\w+\.)*(?:paths\.root|dataDir|dataFolder), '([\w.-]+)/g,
  /\(\{ root \}(?:: DataPaths)?\)(?:: string)? =>\s+join\(root, '([\w.-]+)/g,
  // The list at the top of host/paths.ts.
  /^ \* {5}([\w.*-]+)\/? {2,}\S/gm,
];

/** Returns the names that the sources join to the data folder, and those that host/paths.ts lists. */
export function dataFolderNames(sources: readonly string[]): Set<string> {
  return new Set(
    sources.flatMap((text) =>
      namePatterns
        .slice(0, text.includes('export interface DataPaths') ? undefined : -1)
        .flatMap((pattern) => [...text.matchAll(pattern)].map(([, name = '']) => name)),
    ),
  );
}

const described = [
  {
    names: ['config.db', 'config-backups/'],
    en: 'the configuration and its backups',
    ja: '設定とそのバックアップ',
  },
  { names: ['storage/'], en: 'the storage `local`', ja: 'ストレージ `local`' },
  { names: ['pki/'], en: 'certificates and keys', ja: '証明書と鍵' },
  {
    names: ['initial-admin-password'],
    en: 'the password that was generated at the first start',
    ja: '初回の起動時に生成されたパスワード',
  },
  { names: ['node.json'], en: 'name, address and port of the node', ja: 'ノードの名前、アドレス、ポート' },
  {
    names: ['node.db', 'sessions.db'],
    en: 'tasks and sessions of this node',
    ja: 'このノードのタスクとセッション',
  },
  {
    names: ['etcd/'],
    en: "in a cluster, the data of this node's etcd member",
    ja: 'クラスタでの、このノードの etcd のデータ',
  },
  {
    names: ['log/'],
    en: '`daemon.log`, `tasks/`, `qemu/`, `lxc/`, `audit/`, `access/`',
    ja: '`daemon.log`、`tasks/`、`qemu/`、`lxc/`、`audit/`、`access/`',
  },
  {
    names: ['metrics.db', 'health/'],
    en: 'history of the graphs and of health findings',
    ja: 'グラフとヘルスチェックの履歴',
  },
  {
    names: ['backup-index.db'],
    en: 'what the node has read from backups. It is rebuilt if it is missing',
    ja: 'バックアップから読み取った情報。ファイルがなければ再作成されます',
  },
  {
    names: ['bitmaps/'],
    en: 'changed blocks of stopped VMs, for the next backup or replication',
    ja: '次回のバックアップやレプリケーションに使う、停止中の仮想マシンの変更ブロックの記録',
  },
  {
    names: ['replication/', 'replication-bases/', 'staged-volumes/'],
    en: 'state of replicas',
    ja: 'レプリカの状態',
  },
  { names: ['imports/'], en: 'state of the import assistant', ja: 'インポートアシスタントの状態' },
  {
    names: ['storage-state/', 'created-volumes/', 'inherited-volumes/'],
    en: 'what the node knows about its storages and the origin of their volumes',
    ja: 'ストレージと、そのボリュームの由来についての記録',
  },
  { names: ['drivers/'], en: 'external storage drivers', ja: '外部のストレージドライバ' },
  {
    names: ['before-join/', 'before-restore/'],
    en: 'what a join or `restore-node` has replaced',
    ja: 'クラスタへの参加や `restore-node` で置き換えられたファイル',
  },
  { names: ['run/', 'spool/'], en: 'sockets, and uploads in progress', ja: 'ソケットと受信中のアップロード' },
  {
    names: ['reserve', 'reserve-start', 'reserve-inodes/'],
    en: 'reserved space in case the disk is full',
    ja: 'ディスクがいっぱいになったときの予約領域',
  },
];

const remainder = { en: 'some of the other state and caches', ja: 'その他の状態とキャッシュ (主なもの)' };

/** Names without a description go into the last row. Throws if a described name is no longer in the sources. */
export function dataFolderRows(language: Language, sources: readonly string[]): Row[] {
  const others = dataFolderNames(sources);
  for (const name of described.flatMap(({ names }) => names))
    if (!others.delete(name.replace(/\/$/, '')))
      throw new Error(`The data folder no longer has '${name}'. Remove it from data-folder-table.ts`);
  return [
    ...described.map((row): Row => [codeList(row.names, language), row[language]]),
    [codeList([...others].sort(), language), remainder[language]],
  ];
}

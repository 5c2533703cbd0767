/** Describes the entries of a node's data folder that users need, and checks that the source code still names them. */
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
  { names: ['node.json'], en: 'name, address and port of the node', ja: 'ノードの名前、アドレス、ポート' },
  { names: ['log/'], en: '[logs](logs.md)', ja: '[ログ](logs.ja.md)' },
  { names: ['drivers/'], en: 'external storage drivers', ja: '外部のストレージドライバ' },
  {
    names: ['before-join/', 'before-restore/'],
    en: 'what a join or `restore-node` has replaced',
    ja: 'クラスタへの参加や `restore-node` で置き換えられたファイル',
  },
];

/** Throws if a described name is no longer in the sources. */
export function dataFolderRows(language: Language, sources: readonly string[]): Row[] {
  const existing = dataFolderNames(sources);
  for (const name of described.flatMap(({ names }) => names))
    if (!existing.has(name.replace(/\/$/, '')))
      throw new Error(`The data folder no longer has '${name}'. Remove it from data-folder-table.ts`);
  return described.map((row): Row => [codeList(row.names, language), row[language]]);
}

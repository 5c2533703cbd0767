/** Generates the tables of commands, ports and the data folder in docs/guide/reference.md and its translation. */
import '@ryokan/api/methods/index.ts';
import { clientCommands } from '@ryokan/admin/client-commands.ts';
import { clientCommand, commandTable } from '@ryokan/admin/command-table.ts';
import { allMethods } from '@ryokan/api/method.ts';
import { pingPort } from '@ryokan/server/cluster/fencing/keys.ts';
import { clientPort, peerPort } from '@ryokan/server/cluster/members-document.ts';
import * as ports from '@ryokan/server/host/net/ports.ts';
import { cephPorts } from '@ryokan/server/network/firewall/ceph-peers.ts';
import { commandNames } from '../../packages/cli/src/discovery/command-names.ts';
import { buildCliManifest } from '../../packages/cli/src/manifest-build.ts';
import { dataFolderRows } from './data-folder-table.ts';
import { codeList, type Language, type Row, replaceRows } from './markdown-table.ts';

/** Returns `page` with up-to-date tables. `sources` are the texts of the product's source files. */
export function withReferenceTables(page: string, language: Language, sources: readonly string[]): string {
  const tables = [
    { en: 'Commands', ja: 'コマンド', rows: commandRows(language) },
    { en: 'Ports', ja: 'ポート', rows: portRows(language) },
    { en: 'Data folder', ja: 'データフォルダ', rows: dataFolderRows(language, sources) },
  ];
  return tables.reduce((text, table) => replaceRows(text, table[language], table.rows), page);
}

const japaneseSummaries: Readonly<Record<string, string>> = {
  qm: '仮想マシンの管理',
  qmrestore: 'バックアップからの仮想マシンのリストア',
  pct: 'コンテナの管理',
  vzdump: 'ゲストのバックアップ',
  pvesm: 'ストレージの管理',
  pvesr: 'レプリケーションジョブの管理',
  pveceph: 'ノードのディスク上の Ceph の管理',
  pveam: 'コンテナのテンプレートの管理',
  pveum: 'ユーザーとアクセス権の管理',
  pvecm: 'クラスタの管理',
  pvenode: 'ノードとそのタスクの管理',
  pvesh: 'シェルからの API の呼び出し',
  pvereport: '機密情報を含まないシステムレポートの出力',
  pveversion: 'API と各コンポーネントのバージョンの表示',
  'pve-firewall': 'ファイアウォールの状態の表示',
  'pve-network-interface-pinning': 'ネットワークインターフェース名の固定',
  'ha-manager': '高可用性 (HA) の管理',
};

function commandRows(language: Language): Row[] {
  const { manifest } = buildCliManifest(allMethods(), '');
  const ofClient = commandNames(manifest).flatMap((name) => /^ryokan (\S+)/.exec(name)?.[1] ?? []);
  const ofNode = commandTable
    .flat()
    .filter((command) => command !== clientCommand && command.help.some(({ isInternal }) => !isInternal))
    .map(({ name }) => name);
  return [
    ['`ryokan`', codeList([...new Set([...ofClient, ...ofNode])].sort(), language)],
    ...clientCommands.map(({ name, summary }): Row => {
      const text = language === 'en' ? summary : japaneseSummaries[name];
      if (text === undefined) throw new Error(`Add a Japanese summary of '${name}' to reference-tables.ts`);
      return [`\`${name}\``, text];
    }),
  ];
}

const portUses = [
  {
    tcp: [ports.defaultApiPort],
    en: 'Web UI, API, consoles, SPICE proxy (`--port`)',
    ja: 'Web UI、API、コンソール、SPICE プロキシ (`--port`)',
  },
  {
    tcp: [ports.acmeChallengePort],
    en: 'only during the HTTP challenge of [ACME](certificates.md)',
    ja: '[ACME](certificates.ja.md) の HTTP チャレンジの間だけ',
  },
  {
    tcp: [ports.handoverPort],
    en: 'only while the nodes of an [unattended installation](installer.md#install-unattended) form a cluster',
    ja: '[無人インストール](installer.ja.md#無人インストール)したノードがクラスタを構成する間だけ',
  },
  { tcp: [clientPort, peerPort], en: 'etcd, between cluster nodes', ja: 'etcd (クラスタのノード間)' },
  {
    udp: [pingPort],
    en: 'HA heartbeats, between cluster nodes',
    ja: 'HA のハートビート (クラスタのノード間)',
  },
  {
    tcp: [`${ports.migrationPorts.first}-${ports.migrationPorts.last}`],
    en: 'migration, replication and other copies, between cluster nodes',
    ja: 'マイグレーション、レプリケーションなどのコピー (クラスタのノード間)',
  },
  { tcp: cephPorts, en: '[Ceph](ceph.md), if it is set up', ja: '[Ceph](ceph.ja.md) (セットアップした場合)' },
  {
    udp: [ports.defaultVxlanPort],
    en: 'VXLAN tunnels of [private networks and zones](sdn.md) (`vxlan-port`)',
    ja: '[プライベートネットワークとゾーン](sdn.ja.md)の VXLAN トンネル (`vxlan-port`)',
  },
  {
    tcp: [ports.bgpPort],
    udp: ports.bfdPorts,
    en: 'BGP and BFD, for [EVPN and fabrics](sdn-routing.md)',
    ja: '[EVPN とファブリック](sdn-routing.ja.md)の BGP と BFD',
  },
  {
    udp: [ports.defaultWireguardPort],
    en: 'WireGuard fabrics, or the `listen_port` of their interfaces',
    ja: 'WireGuard のファブリック (インターフェースの `listen_port` で指定)',
  },
];

function portRows(language: Language): Row[] {
  const comma = language === 'en' ? ', ' : '、';
  const list = (protocol: string, numbers?: readonly (number | string)[]) =>
    numbers ? [`${protocol} ${numbers.join(comma).replaceAll('-', '–')}`] : [];
  return portUses.map((use) => [
    [...list('TCP', use.tcp), ...list('UDP', use.udp)].join(comma),
    use[language],
  ]);
}

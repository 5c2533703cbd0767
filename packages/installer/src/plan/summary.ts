/** Describes a plan for the confirmation screen, the log and `ryokan installer plan`. */
import { basename } from 'node:path';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { describeDisks } from '../inventory/describe.ts';
import type { Translated } from '../problem.ts';
import type { Plan, PlannedCluster } from './plan.ts';

const row = (en: string, ja: string, value: string | Translated): Translated =>
  typeof value === 'string'
    ? { en: `${en}: ${value}`, ja: `${ja}: ${value}` }
    : { en: `${en}: ${value.en}`, ja: `${ja}: ${value.ja}` };

/** Returns one line per fact, beginning with the disks that are erased. Warnings are not included. */
export function summarize(plan: Plan): Translated[] {
  const { system, network, volumeGroup, zfsPool, cluster, boot } = plan;
  const [root] = plan.fileSystems;
  const raid = plan.mirror ? 'md raid1' : root?.formatArguments.find((word) => word.startsWith('raid'));
  const volumes = [...(volumeGroup?.volumes ?? []), ...(volumeGroup?.thinPool ? [volumeGroup.thinPool] : [])];
  const sizes = volumes.map(({ name, sizeBytes }) => `${name} ${readableSize(sizeBytes)}`);
  const ports = [
    ...network.ports.map(({ name, mac }) => `${name} (${mac})`),
    network.bondMode && `bond0 ${network.bondMode}`,
    network.vlan && `VLAN ${network.vlan}`,
  ];
  return [
    ...plan.disks.map((disk) =>
      row('Erase', '消去', describeDisks([{ ...disk, name: basename(disk.path) }])),
    ),
    row('File system', 'ファイルシステム', [root?.type, raid].filter(Boolean).join(', ')),
    volumeGroup && row('Volumes', 'ボリューム', sizes.join(', ')),
    zfsPool &&
      row('ZFS pool', 'ZFS プール', [zfsPool.name, ...zfsPool.vdevs.map((word) => basename(word))].join(' ')),
    row('Storages', 'ストレージ', plan.storages.map(({ id }) => id).join(', ')),
    row('Boot mode', 'ブートモード', `${boot.mode.toUpperCase()}${boot.secureBoot ? ', Secure Boot' : ''}`),
    row('Host name', 'ホスト名', system.fqdn),
    row('Interface', 'インターフェース', ports.filter(Boolean).join(', ')),
    row('Address', 'アドレス', network.cidr),
    row('Gateway', 'ゲートウェイ', network.gateway ?? '-'),
    row('DNS server', 'DNS サーバ', network.dns.join(', ') || '-'),
    row('Time zone', 'タイムゾーン', system.timezone),
    row('Keyboard', 'キーボード', system.keyboard),
    row('Email', 'メールアドレス', system.mailto),
    cluster && row('Cluster', 'クラスタ', describeCluster(cluster)),
  ].filter((line) => line !== undefined);
}

const describeCluster = (cluster: PlannedCluster): Translated =>
  cluster.action === 'create'
    ? {
        en: `create '${cluster.name}' for ${cluster.nodes} nodes`,
        ja: `「${cluster.name}」を作成 (${cluster.nodes} ノード)`,
      }
    : { en: `join through ${cluster.address}`, ja: `${cluster.address} 経由で参加` };

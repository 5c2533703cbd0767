/** The last two screens. They show the plan, which is what will be carried out. */
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import type { Plan } from '../../plan/plan.ts';
import { gap, note, type Row } from '../form/rows.ts';
import { diskContents, diskIdentity } from './disk-text.ts';
import { raidLabel } from './disks.ts';
import { countryName, keyboardLabel } from './location.ts';
import { type Context, errorIf, type Step, textField } from './step.ts';

const confirmationWord = 'erase';

const fact = (label: string, text: string): Row => ({ ...note(text), label });

function storageFacts({ draft, t }: Context, plan: Plan): Row[] {
  const namesOf = (wanted: string) =>
    plan.disks.flatMap(({ role, path }) => (role === wanted ? [path] : [])).join(', ');
  const { volumes = [], thinPool } = plan.volumeGroup ?? {};
  const sizes = [...volumes, ...(thinPool ? [thinPool] : [])].map(
    ({ name, sizeBytes }) => `${name} ${readableSize(sizeBytes)}`,
  );
  return [
    fact(t('System disk', 'システムディスク'), namesOf('system')),
    fact(
      t('File system', 'ファイルシステム'),
      draft.filesystem + (draft.raid === 'single' ? '' : `, ${raidLabel(draft.raid, t)}`),
    ),
    ...(sizes.length > 0 ? [fact(t('Volumes', 'ボリューム'), sizes.join(', '))] : []),
    ...(plan.zfsPool
      ? [fact(t('ZFS pool', 'ZFS プール'), `${namesOf('zfs-data')}, ${raidLabel(draft.zfsRaid, t)}`)]
      : []),
    fact(t('Storages', 'ストレージ'), plan.storages.map(({ id }) => id).join(', ')),
  ];
}

function networkFacts({ t }: Context, { network, system }: Plan): Row[] {
  const ports = network.ports
    .map(({ name, currentName, mac }) =>
      t(`${name} (now ${currentName}, ${mac})`, `${name} (現在は ${currentName}, ${mac})`),
    )
    .join('\n');
  const port = network.bondMode ? `bond0 (${network.bondMode})\n${ports}` : ports;
  return [
    fact(t('Host name', 'ホスト名'), system.fqdn),
    fact(t('Bridge vmbr0', 'ブリッジ vmbr0'), port),
    fact(t('IP address', 'IP アドレス'), network.cidr + (network.vlan ? `, VLAN ${network.vlan}` : '')),
    fact(t('Gateway, DNS', 'ゲートウェイ, DNS'), [network.gateway ?? '-', ...network.dns].join(', ')),
  ];
}

export const summary: Step = {
  title: (t) => t('Summary', 'サマリー'),
  rows(context) {
    const { draft, plan, t } = context;
    if (!plan) return [];
    return [
      ...plan.warnings.map(
        ({ text }): Row => ({ ...note(text[draft.language], 'warning'), label: t('Warning', '警告') }),
      ),
      ...storageFacts(context, plan),
      fact(
        t('Country, time zone', '国, タイムゾーン'),
        `${countryName(plan.system.country, draft.language)}, ${plan.system.timezone}`,
      ),
      fact(t('Keyboard layout', 'キーボード配列'), keyboardLabel(draft.keyboard, draft.language)),
      fact(t('Email address', 'メールアドレス'), plan.system.mailto),
      ...networkFacts(context, plan),
    ];
  },
};

export const confirmation: Step = {
  title: (t) => t('Confirm that the disks are erased', 'ディスクの消去の確認'),
  action: (t) => t('Erase and install', '消去してインストール'),
  check: ({ draft, t }) =>
    errorIf(
      draft.confirmation.trim().toLowerCase() !== confirmationWord,
      'confirmation',
      t(
        `Type the word ${confirmationWord} to continue.`,
        `続けるには ${confirmationWord} と入力してください。`,
      ),
    ),
  rows({ draft, inventory, plan, t }) {
    const erased = inventory.disks.filter(({ name }) =>
      plan?.disks.some(({ path }) => path === `/dev/${name}`),
    );
    const kept = inventory.disks.filter((disk) => !erased.includes(disk)).map(({ name }) => name);
    const names = erased.map(({ name }) => name).join(', ');
    return [
      note(
        t(
          `All data on ${erased.length === 1 ? 'this disk' : `these ${erased.length} disks`} will be lost. This cannot be undone.`,
          `次の ${erased.length} 台のディスクのデータはすべて失われます。元に戻すことはできません。`,
        ),
        'error',
      ),
      gap,
      ...erased.flatMap((disk): Row[] => [
        { ...note(diskIdentity(disk, t), 'strong'), indent: 2 },
        { ...note(diskContents(disk, t), disk.contents.length > 0 ? 'warning' : 'good'), indent: 10 },
      ]),
      ...(kept.length > 0
        ? [gap, note(t(`Not changed: ${kept.join(', ')}`, `変更しないディスク: ${kept.join(', ')}`))]
        : []),
      gap,
      textField(
        draft,
        'confirmation',
        t(`Type "${confirmationWord}"`, `${confirmationWord} と入力`),
        t(`Erases ${names}.`, `${names} を消去します。`),
      ),
    ];
  },
};

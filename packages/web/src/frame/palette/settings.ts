/** The settings and sections within pages. Their labels come from all parts of the dictionary. */
import type { PlainKey, Translate } from '../../i18n/index.ts';
import { options, storedOnly } from '../../pages/datacenter/options/option-list.ts';
import { type OptionRow, optionRows } from '../../pages/guest/config/option-list.ts';
import { containerDnsOptions, containerOptions } from '../../pages/guest/container/option-rows.ts';
import type { Destination, Page } from './pages.ts';

interface Setting {
  readonly label: PlainKey;
  /** Opens the section or dialog. */
  readonly query?: string;
  /** Other terms that users search for, in both languages. */
  readonly words?: string;
  /** Labels of the fields in its dialog. */
  readonly fields?: readonly PlainKey[];
}

const guestOptions = (rows: readonly OptionRow[]): Setting[] =>
  rows.map(({ key, label }) => ({ label, words: key }));

const addWords = 'new create 新規 作成';

const settingsByTopic: Readonly<Record<string, readonly Setting[]>> = {
  'datacenter/options': Object.entries(options)
    .filter(([key]) => !storedOnly.some((stored) => stored === key))
    .map(([key, { label, members }]) => ({
      label,
      query: `edit=${key}`,
      words: key,
      fields: Object.values(members ?? {}).map((member) => member.label),
    })),
  'qemu/options': guestOptions(optionRows),
  'lxc/options': guestOptions(containerOptions),
  'lxc/dns': guestOptions(containerDnsOptions),
  'datacenter/acme': [
    { label: 'certs.accounts', query: 'part=accounts', words: 'letsencrypt lets encrypt' },
    { label: 'certs.plugins', query: 'part=plugins' },
  ],
  'datacenter/backups': [
    { label: 'backupJob.jobs', query: 'part=jobs', words: 'vzdump schedule スケジュール' },
    { label: 'retention.title', query: 'part=retention', words: 'prune' },
  ],
  'datacenter/cluster': [{ label: 'cluster.create' }, { label: 'cluster.join' }],
  'datacenter/firewall': [
    { label: 'firewall.groups' },
    { label: 'firewall.aliases' },
    { label: 'firewall.sets', words: 'ipset' },
  ],
  'datacenter/health': [{ label: 'selftest.title', query: 'part=selftest', words: 'selftest' }],
  'datacenter/import': [
    { label: 'assistant.connect', query: 'open=connect' },
    { label: 'adoption.title', query: 'open=adopt' },
    { label: 'settingsImport.title', query: 'open=settings' },
  ],
  'datacenter/metrics': [
    { label: 'metrics.servers', query: 'part=servers', words: 'influxdb graphite prometheus' },
  ],
  'datacenter/notifications': [
    {
      label: 'notification.targets',
      query: 'part=targets',
      words: 'smtp email e-mail webhook gotify メール',
    },
    { label: 'notification.matchers', query: 'part=matchers' },
  ],
  'datacenter/realms': [{ label: 'realms.jobs', query: 'part=jobs' }],
  'datacenter/storage': [
    { label: 'storage.add', query: 'open=add', words: addWords },
    { label: 'storage.connectSan', query: 'open=san', words: 'nvme lun fibre channel ファイバチャネル' },
  ],
  'datacenter/users': [{ label: 'access.addUser', query: 'open=add', words: addWords }],
  'node/network': [
    { label: 'network.interfaces', words: 'bridge bond vlan mtu gateway ブリッジ ボンド ゲートウェイ' },
    { label: 'natBridge.title', words: 'dhcp' },
    { label: 'portForward.title', words: 'nat ポート転送 ポートフォワーディング' },
  ],
  'node/system': [
    { label: 'word.dnsServers' },
    { label: 'system.searchDomain', words: 'dns' },
    { label: 'system.hosts' },
    { label: 'system.timeZone', words: 'timezone' },
    { label: 'system.timeSync', words: 'ntp chrony clock' },
    { label: 'system.services' },
    { label: 'system.ksm' },
    { label: 'system.temperatures' },
    { label: 'system.ups', words: 'nut' },
    { label: 'system.wakeOnLan', words: 'wol' },
    { label: 'system.watchdogName' },
  ],
  'qemu/hardware': [
    { label: 'column.memory', words: 'ram' },
    { label: 'hardware.processors', words: 'cpu cores コア' },
    { label: 'hardware.disk', words: 'add resize 追加 サイズ変更' },
    { label: 'hardware.cdrom', words: 'iso' },
    { label: 'word.networkDevice', words: 'nic vlan' },
    { label: 'hardware.bios', words: 'uefi' },
    { label: 'hardware.display' },
    { label: 'hardware.usb' },
    { label: 'hardware.pci', words: 'gpu passthrough パススルー' },
  ],
  'lxc/resources': [
    { label: 'column.memory', words: 'ram' },
    { label: 'container.cores', words: 'cpu' },
    { label: 'container.swap' },
    { label: 'container.rootfs' },
    { label: 'container.mountPoint' },
  ],
};

const accountTabs: Readonly<Record<string, Setting>> = {
  password: { label: 'account.changePassword' },
  factors: {
    label: 'account.factors',
    words: '2fa tfa mfa totp webauthn passkey パスキー 二段階認証 多要素認証',
  },
  'ssh-keys': { label: 'account.sshKeys', words: 'public key 公開鍵 キー' },
  sessions: { label: 'account.sessions' },
};

export function settingsOf(t: Translate, pages: readonly Page[]): Destination[] {
  const destination = (path: string, hint: string, setting: Setting, pageWords = ''): Destination => {
    const { label, query, words, fields = [] } = setting;
    return {
      key: `${path}:${label}`,
      path: query ? `${path}?${query}` : path,
      title: t(label),
      hint,
      words: [words, pageWords, ...fields.map((field) => t(field))].join(' '),
      rank: 7,
    };
  };
  return [
    ...pages.flatMap(({ topic, path, hint, title, words }) =>
      (settingsByTopic[topic] ?? []).map((setting) =>
        destination(path, `${hint} › ${title}`, setting, words),
      ),
    ),
    ...Object.entries(accountTabs).map(([tab, setting]) =>
      destination(`/account/${tab}`, t('menu.user'), setting),
    ),
  ];
}

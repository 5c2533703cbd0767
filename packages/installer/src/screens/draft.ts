/** The user's input, and its conversion to an answer. */
import type { AlertType } from '@ryokan/api/methods/cluster/alerts.ts';
import type { Answer, DiskSetup } from '../answer/answer.ts';
import type { Keyboard } from '../answer/keyboards.ts';
import type { Inventory } from '../inventory/inventory.ts';
import type { Translated } from '../problem.ts';

export type Language = keyof Translated;
type Bond = NonNullable<Answer['network']['bond']>;

export const sizeKeys = ['hdsize', 'swapsize', 'maxroot', 'maxvz', 'minfree'] as const;

export function newDraft(inventory: Inventory) {
  const usable = inventory.disks.filter(({ unavailable }) => !unavailable);
  return {
    language: 'en' as Language,
    filesystem: 'ext4' as DiskSetup['filesystem'],
    raid: 'single' as 'single' | NonNullable<DiskSetup['btrfs']>['raid'],
    /** A disk is proposed only if there is no other, and nothing on it can be lost. */
    disks: usable.length === 1 && usable[0]?.contents.length === 0 ? [usable[0].name] : [],
    hasSizes: false,
    hdsize: '',
    swapsize: '',
    maxroot: '',
    maxvz: '',
    minfree: '',
    hasZfs: false,
    zfsRaid: 'raid1' as NonNullable<DiskSetup['zfs-data']>['raid'],
    zfsDisks: [] as string[],
    country: '',
    timezone: 'UTC',
    keyboard: 'en-us' as Keyboard,
    password: '',
    passwordAgain: '',
    showsPassword: false,
    mailto: '',
    ...proposeNetwork(inventory),
    vlan: '',
    hasBond: false,
    bondMode: 'active-backup' as Bond['mode'],
    hashPolicy: 'layer2' as NonNullable<Bond['hash-policy']>,
    bondMembers: [] as string[],
    alertType: 'smtp' as AlertType | 'later',
    alertServer: '',
    alertMode: 'tls',
    alertPort: '',
    alertUser: '',
    alertPassword: '',
    alertFrom: '',
    alertUrl: '',
    alertToken: '',
    alertArrived: 'later' as 'yes' | 'later',
    confirmation: '',
  };
}

export type Draft = ReturnType<typeof newDraft>;

/** Without a lease the fields stay empty, because an invented address would look like a working one. */
export function proposeNetwork({ dhcp, interfaces }: Inventory) {
  return {
    fqdn: dhcp?.domain ? `${dhcp.hostname?.split('.')[0] ?? 'ryokan'}.${dhcp.domain}` : '',
    port: dhcp?.interface ?? (interfaces.find(({ carrier }) => carrier) ?? interfaces[0])?.name ?? '',
    cidr: dhcp?.cidr ?? '',
    gateway: dhcp?.gateway ?? '',
    dns: dhcp?.dns?.[0] ?? '',
  };
}

export const usesHashPolicy = ({ bondMode }: Draft): boolean =>
  bondMode === '802.3ad' || bondMode === 'balance-xor';

const entered = (text: string): string | undefined => text.trim() || undefined;

/** Non-numeric input stays a string, so that validation reports it at its key. */
const numberIn = (text: string) => (/^\d+(?:\.\d+)?$/.test(text.trim()) ? Number(text) : entered(text));

function diskSetupOf(draft: Draft) {
  const { filesystem, raid, hasSizes } = draft;
  const size = (key: (typeof sizeKeys)[number]) => (hasSizes ? numberIn(draft[key]) : undefined);
  return {
    filesystem,
    'disk-list': draft.disks,
    ...(filesystem === 'btrfs'
      ? { btrfs: { raid: raid === 'single' ? 'raid0' : raid, hdsize: size('hdsize') } }
      : {
          lvm: hasSizes ? Object.fromEntries(sizeKeys.map((key) => [key, size(key)])) : undefined,
          md: raid === 'single' ? undefined : { raid },
        }),
    'zfs-data': draft.hasZfs ? { raid: draft.zfsRaid, 'disk-list': draft.zfsDisks } : undefined,
  };
}

function networkOf(draft: Draft) {
  const hashPolicy = usesHashPolicy(draft) ? draft.hashPolicy : undefined;
  return {
    source: 'from-answer',
    cidr: entered(draft.cidr),
    gateway: entered(draft.gateway),
    dns: entered(draft.dns),
    ...(draft.hasBond
      ? { bond: { members: draft.bondMembers, mode: draft.bondMode, 'hash-policy': hashPolicy } }
      : { filter: { INTERFACE: draft.port } }),
    vlan: entered(draft.vlan) && { vid: numberIn(draft.vlan) },
    'interface-name-pinning': { enabled: true },
  };
}

function alertsOf(draft: Draft) {
  const { alertType: type } = draft;
  if (type === 'later') return undefined;
  const common = { type, language: draft.language === 'ja' ? 'ja' : undefined };
  if (type !== 'smtp') return { ...common, url: entered(draft.alertUrl), token: entered(draft.alertToken) };
  return {
    ...common,
    server: entered(draft.alertServer),
    mode: draft.alertMode,
    port: numberIn(draft.alertPort),
    username: entered(draft.alertUser),
    password: draft.alertPassword || undefined,
    'from-address': entered(draft.alertFrom),
  };
}

/** The result is unchecked, like the content of an answer file. */
export function answerOf(draft: Draft): unknown {
  const { country, keyboard, timezone, password } = draft;
  const global = {
    country,
    keyboard,
    timezone,
    fqdn: draft.fqdn.trim(),
    mailto: draft.mailto.trim(),
    'root-password': password,
  };
  // The round trip drops undefined members.
  return JSON.parse(
    JSON.stringify({
      global,
      network: networkOf(draft),
      'disk-setup': diskSetupOf(draft),
      alerts: alertsOf(draft),
    }),
  );
}

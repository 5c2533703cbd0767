/**
 * State of the create-container wizard, and the functions that convert it to API parameters and the
 * equivalent command. The module is pure so that it can be tested without a browser. Numbers are stored as
 * the strings that the user typed.
 */

import { switchChanges } from '@ryokan/api/methods/lxc/lxc-switches.ts';
import { readSshKeys } from '@ryokan/api/schema/ssh-keys.ts';
import type { GuestDraft } from '../wizard-state.ts';

export const mountOptions = ['noatime', 'lazytime', 'discard', 'nodev', 'noexec', 'nosuid'] as const;

export interface VolumeDraft {
  readonly storage: string;
  /** Size in GiB. */
  readonly size: string;
  /** '' uses the file system's default. */
  readonly acl: '' | '1' | '0';
  readonly quota: boolean;
  readonly mountoptions: readonly (typeof mountOptions)[number][];
}

export interface MountDraft extends VolumeDraft {
  /** Whether to create a new volume or bind-mount a host directory. */
  readonly source: 'volume' | 'directory';
  readonly directory: string;
  /** Mount path inside the container. */
  readonly path: string;
  readonly backup: boolean;
  readonly ro: boolean;
}

export interface NetDeviceDraft {
  readonly name: string;
  readonly bridge: string;
  readonly hwaddr: string;
  readonly tag: string;
  readonly firewall: boolean;
  /** Rate limit in MB/s. */
  readonly rate: string;
  readonly mtu: string;
  readonly ipMode: 'none' | 'dhcp' | 'static';
  readonly ip: string;
  readonly gw: string;
  readonly ip6Mode: 'none' | 'auto' | 'dhcp' | 'static';
  readonly ip6: string;
  readonly gw6: string;
}

export interface ContainerDraft extends GuestDraft {
  readonly hostname: string;
  readonly unprivileged: boolean;
  readonly nesting: boolean;
  /** Set by the Docker switch for root@pam. It takes effect only with `nesting`. */
  readonly keyctl: boolean;
  readonly vpn: boolean;
  /** Paths of the node's devices. */
  readonly devices: readonly string[];
  readonly password: string;
  readonly passwordAgain: string;
  /** One key per line. */
  readonly sshKeys: string;
  /** Volume ID of the template. */
  readonly template: string;
  readonly rootfs: VolumeDraft;
  readonly mounts: readonly MountDraft[];
  /** '' means all cores of the node. */
  readonly cores: string;
  readonly cpulimit: string;
  readonly cpuunits: string;
  /** Swap size in MiB. */
  readonly swap: string;
  readonly nics: readonly NetDeviceDraft[];
  readonly searchdomain: string;
  readonly nameserver: string;
}

export type ContainerStep = 'general' | 'template' | 'disks' | 'cpu' | 'memory' | 'network' | 'dns';

const emptyVolume: VolumeDraft = { storage: '', size: '8', acl: '', quota: false, mountoptions: [] };

export const emptyMount: MountDraft = {
  ...emptyVolume,
  source: 'volume',
  directory: '',
  path: '',
  backup: true,
  ro: false,
};

export const emptyNetDevice: NetDeviceDraft = {
  name: 'eth0',
  bridge: '',
  hwaddr: '',
  tag: '',
  firewall: false,
  rate: '',
  mtu: '',
  ipMode: 'dhcp',
  ip: '',
  gw: '',
  ip6Mode: 'none',
  ip6: '',
  gw6: '',
};

/**
 * Default draft. The defaults are chosen so that the user can pick a template and click through the remaining
 * steps.
 */
export const emptyContainer: ContainerDraft = {
  node: '',
  vmid: '',
  vmidChosen: false,
  displayName: '',
  tags: '',
  pool: '',
  onboot: false,
  start: true,
  hostname: '',
  unprivileged: true,
  nesting: true,
  keyctl: false,
  vpn: false,
  devices: [],
  password: '',
  passwordAgain: '',
  sshKeys: '',
  template: '',
  rootfs: emptyVolume,
  mounts: [],
  cores: '1',
  cpulimit: '',
  cpuunits: '',
  memory: '512',
  swap: '512',
  nics: [emptyNetDevice],
  bridgeChosen: false,
  searchdomain: '',
  nameserver: '',
};

/** Returns a new network device with an unused name such as eth1 and the same bridge as the last device. */
export function nextNetDevice(nics: readonly NetDeviceDraft[]): NetDeviceDraft {
  const used = new Set(nics.map((nic) => nic.name));
  let index = nics.length;
  while (used.has(`eth${index}`)) index++;
  return { ...emptyNetDevice, bridge: nics.at(-1)?.bridge ?? '', name: `eth${index}` };
}

type Option = readonly [key: string, value: string];

const text = (options: readonly Option[]) =>
  options
    .filter(([, value]) => value !== '')
    .map(([key, value]) => (key === '' ? value : `${key}=${value}`))
    .join(',');

const on = (value: boolean) => (value ? '1' : '');

function volumeOptions({ acl, quota, mountoptions }: VolumeDraft): Option[] {
  return [
    ['acl', acl],
    ['quota', on(quota)],
    ['mountoptions', mountoptions.join(';')],
  ];
}

const newVolume = ({ storage, size }: VolumeDraft) => `${storage}:${size.trim()}`;

const rootText = (root: VolumeDraft): string => text([['', newVolume(root)], ...volumeOptions(root)]);

export function mountText(mount: MountDraft): string {
  const bind = mount.source === 'directory';
  return text([
    ['', bind ? mount.directory.trim() : newVolume(mount)],
    ['mp', mount.path.trim()],
    ['backup', mount.backup || bind ? '' : '0'],
    ['ro', on(mount.ro)],
    // A bind mount inherits its mount options from the host.
    ...(bind ? [] : volumeOptions(mount)),
  ]);
}

export function netDeviceText(nic: NetDeviceDraft): string {
  return text([
    ['name', nic.name.trim()],
    ['bridge', nic.bridge],
    ['hwaddr', nic.hwaddr.trim().toUpperCase()],
    ['ip', nic.ipMode === 'static' ? nic.ip.trim() : nic.ipMode === 'none' ? '' : nic.ipMode],
    ['gw', nic.ipMode === 'static' ? nic.gw.trim() : ''],
    ['ip6', nic.ip6Mode === 'static' ? nic.ip6.trim() : nic.ip6Mode === 'none' ? '' : nic.ip6Mode],
    ['gw6', nic.ip6Mode === 'static' ? nic.gw6.trim() : ''],
    ['firewall', on(nic.firewall)],
    ['tag', nic.tag.trim()],
    ['rate', nic.rate.trim()],
    ['mtu', nic.mtu.trim()],
  ]);
}

/** Returns the key lines, skipping comments and blank lines. */
export function keyLines(keys: string): string[] {
  return (readSshKeys(keys).lines ?? keys.split('\n'))
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('#'));
}

export const hasLogin = ({ password, sshKeys }: ContainerDraft): boolean =>
  password !== '' || keyLines(sshKeys).length > 0;

/**
 * Returns whether the template is an OCI image, which is stored as a plain tar archive. Such images often
 * contain only an application and offer no login.
 */
export const isOciTemplate = (template: string): boolean => template.endsWith('.tar');

export function featuresText({ nesting, keyctl, unprivileged }: ContainerDraft): string {
  if (nesting) return keyctl && unprivileged ? 'nesting=1,keyctl=1' : 'nesting=1';
  // Without an explicit 0, the node would enable nesting for an unprivileged container with systemd.
  return unprivileged ? 'nesting=0' : '';
}

/** Returns the parameters of `POST /nodes/{node}/lxc`, ordered for readability. */
export function createParams(draft: ContainerDraft): Record<string, string> {
  // Quotas require a privileged container.
  const withAllowedQuota = <V extends VolumeDraft>(volume: V): V => ({
    ...volume,
    quota: volume.quota && !draft.unprivileged,
  });
  const options: Option[] = [
    ['node', draft.node],
    ['vmid', draft.vmid.trim()],
    ['ostemplate', draft.template],
    ['hostname', draft.hostname.trim()],
    ['display-name', draft.displayName.trim()],
    ['tags', draft.tags.trim()],
    ['unprivileged', draft.unprivileged ? '1' : '0'],
    ['features', featuresText(draft)],
    ...Object.entries(switchChanges({}, { docker: false, vpn: draft.vpn, devices: draft.devices }, true)),
    ['password', draft.password],
    ['ssh-public-keys', keyLines(draft.sshKeys).join('\n')],
    ['rootfs', rootText(withAllowedQuota(draft.rootfs))],
    ...draft.mounts.map((mount, index): Option => [`mp${index}`, mountText(withAllowedQuota(mount))]),
    ['cores', draft.cores.trim()],
    ['cpulimit', draft.cpulimit.trim()],
    ['cpuunits', draft.cpuunits.trim()],
    ['memory', draft.memory.trim()],
    ['swap', draft.swap.trim()],
    ...draft.nics.map((nic, index): Option => [`net${index}`, netDeviceText(nic)]),
    ['searchdomain', draft.searchdomain.trim()],
    ['nameserver', draft.nameserver.trim()],
    ['pool', draft.pool],
    ['onboot', on(draft.onboot)],
    ['start', on(draft.start)],
  ];
  return Object.fromEntries(options.filter(([, value]) => value !== ''));
}

const stepOfKey: readonly (readonly [RegExp, ContainerStep])[] = [
  [/^(ostemplate|password|passwordAgain|ssh-public-keys)$/, 'template'],
  [/^(rootfs|storage|mp\d+)(\.|$)/, 'disks'],
  [/^(cores|cpulimit|cpuunits)$/, 'cpu'],
  [/^(memory|swap)$/, 'memory'],
  [/^net\d+(\.|$)/, 'network'],
  [/^(nameserver|searchdomain)$/, 'dns'],
];

export function stepOf(key: string): ContainerStep {
  return stepOfKey.find(([pattern]) => pattern.test(key))?.[1] ?? 'general';
}

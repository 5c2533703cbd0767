/** Renders the files that give the installed system its name, keyboard, repositories and SSH keys. */
import { readSshKeys } from '@ryokan/api/schema/ssh-keys.ts';
import type { Answer } from '../answer/answer.ts';
import { xkbSettings } from '../answer/keyboards.ts';
import type { PlannedFile, PlannedNetwork, SystemSettings } from './plan.ts';

export const textFile = (path: string, lines: readonly string[], mode = '0644'): PlannedFile => ({
  path,
  content: `${lines.join('\n')}\n`,
  mode,
});

const aptSource = (archive: string, suites: string): string[] => [
  'Types: deb',
  `URIs: http://deb.debian.org/${archive}`,
  `Suites: ${suites}`,
  // ZFS is in contrib.
  'Components: main contrib non-free-firmware',
  'Signed-By: /usr/share/keyrings/debian-archive-keyring.gpg',
];

export function systemFiles(
  global: Answer['global'],
  { hostname, fqdn }: SystemSettings,
  { address, dns }: PlannedNetwork,
): PlannedFile[] {
  const { layout, variant, option } = xkbSettings(global.keyboard);
  const keys = (global['root-ssh-keys'] ?? []).flatMap((key) => readSshKeys(key).lines ?? []);
  return [
    textFile('/etc/hostname', [hostname]),
    textFile('/etc/hosts', [
      '127.0.0.1 localhost.localdomain localhost',
      `${address} ${fqdn} ${hostname}`,
      '',
      '::1 ip6-localhost ip6-loopback',
      'ff02::1 ip6-allnodes',
      'ff02::2 ip6-allrouters',
    ]),
    textFile('/etc/resolv.conf', [
      `search ${fqdn.slice(hostname.length + 1)}`,
      ...dns.map((server) => `nameserver ${server}`),
    ]),
    textFile('/etc/default/keyboard', [
      'XKBMODEL="pc105"',
      `XKBLAYOUT="${layout}"`,
      `XKBVARIANT="${variant}"`,
      `XKBOPTIONS="${option}"`,
      'BACKSPACE="guess"',
    ]),
    textFile('/etc/apt/sources.list.d/debian.sources', [
      ...aptSource('debian', 'trixie trixie-updates'),
      '',
      ...aptSource('debian-security', 'trixie-security'),
    ]),
    ...(keys.length > 0 ? [textFile('/root/.ssh/authorized_keys', keys, '0600')] : []),
  ];
}

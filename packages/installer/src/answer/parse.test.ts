import { describe, expect, it } from 'vitest';
import { accepted, refusalOf, sampleAnswer } from '../testing/machines.fixture.ts';
import { parseAnswer } from './parse.ts';

const toml = `# 設定
[global]
country = "jp"
keyboard = "jp"
timezone = "Asia/Tokyo"
fqdn = "node1.example.com"
mailto = "admin@example.com"
root-password = "correct horse"

[network]
source = "from-dhcp"

[disk-setup]
filesystem = "ext4"
disk-list = ["sda"]
`;
const parse = (text: string | Buffer) => parseAnswer(Buffer.from(text));
const edited = (from: string, to: string) => toml.replace(from, () => to);
const withStatic = (lines: string) =>
  edited('"from-dhcp"', `"from-answer"\nfilter.INTERFACE = "eno1"\ndns = "192.0.2.1"\n${lines}`);
const shiftJis = '\x90\xdd\x92\xe8';
const asciiToml = edited('設定', 'settings');

describe('parseAnswer', () => {
  it.each<[string, string | Buffer]>([
    ['UTF-8', toml],
    ['a byte order mark and CRLF', `\ufeff${toml.replaceAll('\n', '\r\n')}`],
    ['CR', toml.replaceAll('\n', '\r')],
    ['UTF-16 LE', Buffer.from(`\ufeff${toml}`, 'utf16le')],
    ['UTF-16 BE', Buffer.from(`\ufeff${toml}`, 'utf16le').swap16()],
    ['Shift_JIS in a comment', Buffer.from(edited('設定', shiftJis), 'latin1')],
    [
      'legacy keys with underscores',
      edited('root-password', 'root_password').replace('disk-list', 'disk_list'),
    ],
    ['a choice in upper case', edited('ext4', 'EXT4')],
    ['JSON with null', JSON.stringify({ ...sampleAnswer(), 'first-boot': null })],
  ])('reads %s', (_, text) => expect(accepted(parse(text))).toEqual(sampleAnswer()));

  it.each<[string, string | Buffer, RegExp]>([
    ['an empty file', ' \n', /is empty/],
    ['a web page', '<!doctype html>', /not plain text/],
    ['a copied code block', ['```toml', toml, '```'].join('\n'), /Line 1 .*Markdown/],
    ['rich text', '{\\rtf1 x}', /not plain text/],
    ['typographic quotes', edited('"correct horse"', '“correct horse”'), /Line 8 .*typographic quotes/],
    ['a full-width space', edited('country =', 'country\u3000='), /Line 3 .*full-width, non-breaking/],
    ['a single backslash', edited('correct horse', 'correct\\horse'), /Line 8 .*backslash/],
    ['a backslash that forms an escape', edited('correct horse', 'correct\\there'), /control character/],
    [
      'Shift_JIS in a value',
      Buffer.from(asciiToml.replace('horse', shiftJis), 'latin1'),
      /root-password: .*UTF-8/,
    ],
    ['broken JSON', '{"global": correct horse}', /not valid JSON/],
    ['a misspelled key', edited('disk-list', 'disk-lsit'), /disk-setup.disk-lsit: .*'disk-list'/],
    ['both spellings of a key', `${toml}disk_list = ["sdb"]`, /disk-list: .*twice/],
    ['a number as the password', edited('"correct horse"', '12345678'), /root-password: Expected text/],
    ['a short password', edited('correct horse', 'correct'), /8 to 64/],
    [
      'a truncated hash',
      edited('password = "correct horse"', 'password-hashed = "$6$salt$abc"'),
      /complete password hash/,
    ],
    [
      'a hash that lacks its last character',
      edited('password = "correct horse"', `password-hashed = "$6$salt$${'b'.repeat(85)}"`),
      /complete password hash/,
    ],
    ['a missing table', edited('[network]\nsource = "from-dhcp"', ''), /^network: A value is required/],
    ['a name without a domain', edited('.example.com', ''), /global.fqdn/],
    ['a time zone in the wrong case', edited('Tokyo', 'TOKYO'), /global.timezone/],
    ['a language as the country', edited('"jp"', '"ja"'), /global.country/],
    ['a private SSH key', edited('[network]', 'root-ssh-keys = ["-----BEGIN correct"]\n[network]'), /Key 1/],
    ['root on ZFS', `${edited('ext4', 'zfs')}zfs.raid = "RAID1"`, /btrfs.raid.*md.raid.*zfs-data/],
    ['a mirror on one disk', `${edited('ext4', 'btrfs')}btrfs.raid = "raid1"`, /at least 2 disks, not 1/],
    ['two disks for ext4', edited('"sda"', '"sda", "sdb"'), /takes one disk/],
    ['the same disk twice', `${edited('"sda"', '"sda", "/dev/sda"')}md.raid = "raid1"`, /given twice/],
    ['a list and a filter', `${toml}filter.ID_MODEL = "*"`, /either 'disk-list' or 'filter'/],
    ['too much swap', `${toml}lvm = { hdsize = 20, swapsize = 11 }`, /half of the disk/],
    [
      'an address with DHCP',
      edited('"from-dhcp"', '"from-dhcp"\ncidr = "192.0.2.5/24"'),
      /network.cidr: This needs/,
    ],
    ['a network address', withStatic('cidr = "192.0.2.0/24"\ngateway = "192.0.2.1"'), /^network.cidr/],
    ['a distant gateway', withStatic('cidr = "192.0.2.5/24"\ngateway = "198.51.100.1"'), /^network.gateway/],
    [
      'a bond of one',
      `${toml}[network.bond]\nmode = "802.3ad"\nmembers = ["52:54:00:00:00:a1"]`,
      /at least two/,
    ],
    ['a script without its URL', `${toml}[first-boot]\nsource = "from-url"`, /first-boot.url/],
    [
      'a weak cluster secret',
      `${toml}[cluster]\nname = "a"\naddress = "192.0.2.1"\ntoken = "correct"`,
      /32 random/,
    ],
    [
      'a join without a fingerprint',
      `${toml}[cluster]\naddress = "192.0.2.1"\ntoken = "${'a'.repeat(48)}"`,
      /fingerprint/,
    ],
    [
      'a pinned name that the kernel also assigns',
      `${toml}[network.interface-name-pinning]\nenabled = true\nmapping."52:54:00:00:00:01" = "eth1"`,
      /kernel can give 'eth1' to another interface/,
    ],
  ])('names the cause for %s, without showing a secret', (_, text, cause) => {
    expect(refusalOf(parse(text))).toMatch(cause);
    expect(JSON.stringify(parse(text))).not.toMatch(/correct|12345678/);
  });

  it.each([
    edited('Asia/Tokyo', 'Asia/Kolkata'),
    edited('Asia/Tokyo', 'Etc/UTC'),
    edited('Asia/Tokyo', 'America/Argentina/Buenos_Aires'),
    edited('password = "correct horse"', `password-hashed = "$y$j9T$${'a'.repeat(22)}$${'b/'.repeat(21)}c"`),
    edited('password = "correct horse"', `password-hashed = "$6$rounds=5000$salt$${'b.'.repeat(43)}"`),
    edited(
      '[network]',
      `root-ssh-keys = ["from=\\"192.0.2.9\\" ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl me@pc\\n"]\n[network]`,
    ),
    withStatic('cidr = "2001:db8::5/64"\ngateway = "fe80::1"'),
    withStatic('cidr = "192.0.2.5/32"\ngateway = "198.51.100.1"'),
  ])('accepts the less common form %#', (text) => expect(refusalOf(parse(text))).toBe(''));
});

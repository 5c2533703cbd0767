import { expect, test } from 'vitest';
import { InterfacesFile } from '../interfaces-file.ts';
import { definitionsIn } from './definition.ts';
import { addInterface, changeInterface, keepGuestPorts, removeInterface } from './edit.ts';

const sample = `# Written by hand
source /etc/network/interfaces.d/*

auto lo
iface lo inet loopback

iface eno1 inet manual

# Management
auto vmbr0
iface vmbr0 inet static
	address 192.0.2.10
	netmask 255.255.255.0
	gateway 192.0.2.1
	bridge_ports eno1
	bridge_stp off
	up ip route add 198.51.100.0/24 via 192.0.2.254
#rack 3, port 12

iface eno1.20 inet manual
`;

const edited = (text: string, edit: (file: InterfacesFile) => void): string => {
  const file = InterfacesFile.parse(text);
  edit(file);
  return file.toString();
};
const findDefinition = (text: string, iface: string) =>
  definitionsIn(InterfacesFile.parse(text)).find((definition) => definition.iface === iface);

test('converts interface stanzas to API fields', () => {
  expect(findDefinition(sample, 'vmbr0')).toEqual({
    iface: 'vmbr0',
    type: 'bridge',
    autostart: true,
    families: ['inet'],
    method: 'static',
    method6: 'manual',
    cidr: '192.0.2.10/24',
    gateway: '192.0.2.1',
    bridge_ports: 'eno1',
    bridge_stp: 'off',
    comments: 'rack 3, port 12\n',
    options: ['up ip route add 198.51.100.0/24 via 192.0.2.254'],
  });
  expect(findDefinition(sample, 'eno1.20')).toMatchObject({
    type: 'vlan',
    'vlan-id': 20,
    'vlan-raw-device': 'eno1',
  });
  expect(findDefinition(sample, 'eno1')).toMatchObject({ type: 'eth', autostart: false, method: 'manual' });
});

test('rewrites only the lines of changed fields', () => {
  const text = edited(sample, (file) =>
    changeInterface(
      file,
      'vmbr0',
      { type: 'bridge', bridge_ports: 'eno1,eno2', mtu: 9000 },
      undefined,
      false,
    ),
  );
  expect(text).toBe(
    sample
      .replace('bridge_ports eno1', 'bridge_ports eno1 eno2')
      .replace('192.0.2.254\n', '192.0.2.254\n\tmtu 9000\n'),
  );
});

test('enables and disables IPv6 autoconfiguration with a sysctl instead of the unsupported auto method', () => {
  const change = (text: string, fields: object) =>
    edited(text, (file) => changeInterface(file, 'vmbr0', fields, undefined, false));
  const auto = change(sample, { method6: 'auto' });
  expect(auto).toContain('192.0.2.254\n\tup sysctl -qw net/ipv6/conf/$IFACE/accept_ra=2\n');
  expect(auto).not.toContain('inet6');
  expect(findDefinition(auto, 'vmbr0')).toMatchObject({ method6: 'auto', method: 'static' });
  expect(findDefinition(auto, 'vmbr0')?.options).toEqual(['up ip route add 198.51.100.0/24 via 192.0.2.254']);
  expect(change(auto, { mtu: 9000 })).toContain('accept_ra');
  expect(change(auto, { cidr6: '2001:db8::10/64' })).not.toContain('accept_ra');
  expect(change(auto, { method6: 'manual' })).not.toContain('inet6');
});

test('updates the address method when addresses are added, changed or removed', () => {
  const change = (text: string, fields: object, removed?: string) =>
    edited(text, (file) => changeInterface(file, 'vmbr0', fields, removed, false));
  const dhcp = change(sample, { method: 'dhcp' });
  expect(dhcp).toContain('iface vmbr0 inet dhcp\n\tbridge_ports eno1');
  expect(dhcp).not.toMatch(/address|netmask|gateway/);
  const fixed = change(dhcp, { cidr: '192.0.2.11/25', gateway: '192.0.2.1' });
  expect(findDefinition(fixed, 'vmbr0')).toMatchObject({
    method: 'static',
    cidr: '192.0.2.11/25',
    gateway: '192.0.2.1',
  });
  const both = change(fixed, { cidr6: '2001:db8::2/64', gateway6: '2001:db8::1' });
  expect(both).toContain(
    '\niface vmbr0 inet6 static\n\taddress 2001:db8::2/64\n\tgateway 2001:db8::1\n\niface eno1.20',
  );
  expect(change(both, {}, 'cidr6,gateway6')).toBe(fixed);
  expect(findDefinition(change(fixed, {}, 'address,netmask,gateway'), 'vmbr0')).toMatchObject({
    method: 'manual',
  });
});

test.each([
  ['iface eno2', {}],
  ['iface eno2 inet manual', {}],
  ['iface eno2 inet dhcp', { method: 'dhcp' }],
  ['iface eno2 inet tunnel', { cidr: '192.0.2.10/24' }],
] as const)("keeps the method and addresses of '%s' when its comment changes", (head, resent) => {
  const before = `${head}\n\taddress 192.0.2.10/24\n\tgateway 192.0.2.1\n`;
  const fields = { ...resent, comments: 'storage' };
  const after = edited(before, (file) => changeInterface(file, 'eno2', fields, undefined, true));
  expect(after).toBe(`${before}#storage\n`);
});

test('keeps further addresses with their netmasks and gateways when the first address is saved', () => {
  const before = `iface eno2 inet static
\taddress 192.0.2.10
\tnetmask 255.255.255.0
\taddress 10.0.0.2
\tnetmask 255.255.0.0
\taddress 2001:db8::2/64
\tgateway 192.0.2.1
\tgateway 2001:db8::1
`;
  const fields = { cidr: '192.0.2.11/24', gateway: '192.0.2.254' };
  expect(edited(before, (file) => changeInterface(file, 'eno2', fields, undefined, true))).toBe(
    `iface eno2 inet static
\taddress 192.0.2.11/24
\taddress 10.0.0.2/16
\taddress 2001:db8::2/64
\tgateway 192.0.2.254
\tgateway 2001:db8::1
`,
  );
});

test('creates bonds, bridges, VLANs and Open vSwitch interfaces', () => {
  const text = edited('', (file) => {
    addInterface(file, 'bond0', { type: 'bond', slaves: 'eno1,eno2', bond_mode: '802.3ad', autostart: true });
    addInterface(file, 'vmbr0', {
      type: 'bridge',
      bridge_ports: 'bond0',
      bridge_vlan_aware: true,
      address: '192.0.2.2',
      netmask: '255.255.255.0',
      comments: 'guests\nand more\\',
    });
    addInterface(file, 'vmbr0.7', { type: 'vlan', 'vlan-raw-device': 'vmbr0', 'vlan-id': 7 });
    addInterface(file, 'storage', { type: 'vlan', 'vlan-raw-device': 'bond0', 'vlan-id': 30 });
    addInterface(file, 'vmbr1', { type: 'OVSBridge' });
    addInterface(file, 'mgmt', { type: 'OVSIntPort', ovs_bridge: 'vmbr1', ovs_tag: 5, cidr: '10.0.0.2/24' });
    keepGuestPorts(file);
  });
  expect(text).toBe(`auto bond0
iface bond0 inet manual
	bond-slaves eno1 eno2
	bond-miimon 100
	bond-mode 802.3ad

iface vmbr0 inet static
	bridge-ports bond0
	bridge-stp off
	bridge-fd 0
	address 192.0.2.2/24
	bridge-vlan-aware yes
	bridge-vids 2-4094
	bridge-ports-condone-regex ^(tap|veth|fwpr)
#guests
#and more\\ .

iface vmbr0.7 inet manual

iface storage inet manual
	vlan-raw-device bond0
	vlan-id 30

iface vmbr1 inet manual
	ovs_type OVSBridge
	ovs_ports mgmt
	ovs_ports_condone_regex ^(tap|veth|fwpr)

iface mgmt inet static
	ovs_type OVSIntPort
	address 10.0.0.2/24
	ovs_bridge vmbr1
	ovs_options tag=5
`);
  const vlan = { type: 'vlan', 'vlan-id': 7, 'vlan-raw-device': 'vmbr0' };
  expect(findDefinition(text, 'vmbr0.7')).toMatchObject(vlan);
  expect(findDefinition(text, 'mgmt')).toMatchObject({ type: 'OVSIntPort', ovs_tag: 5 });
  expect(edited(text, keepGuestPorts)).toBe(text);
  expect(edited(text, (file) => removeInterface(file, 'mgmt'))).not.toContain('mgmt');
});

test('rejects duplicate interfaces, missing interfaces and type changes', () => {
  const attempt = (edit: (file: InterfacesFile) => void) => () => edited(sample, edit);
  const errors = (edit: (file: InterfacesFile) => void) => {
    try {
      attempt(edit)();
    } catch (error) {
      return (error as { errors: object }).errors;
    }
    return undefined;
  };
  expect(errors((file) => addInterface(file, 'vmbr0', { type: 'bridge' }))).toEqual({
    iface: 'interface already exists',
  });
  expect(errors((file) => changeInterface(file, 'eno9', {}, undefined, false))).toEqual({
    iface: 'interface does not exist',
  });
  expect(errors((file) => removeInterface(file, 'eno9'))).toEqual({ iface: 'interface does not exist' });
  expect(errors((file) => changeInterface(file, 'vmbr0', { type: 'bond' }, undefined, false))).toHaveProperty(
    'type',
  );
  expect(errors((file) => changeInterface(file, 'eno2', { mtu: 9000 }, undefined, true))).toBeUndefined();
});

/** Returns a seeded pseudorandom generator, so that failures are reproducible. */
function random(seed: number): (below: number) => number {
  let state = seed;
  return (below) => {
    state = (Math.imul(state, 1_103_515_245) + 12_345) & 0x7fffffff;
    return (state >>> 8) % below;
  };
}

test('preserves handwritten content through a change and its reversal', () => {
  const pieces = [
    '# a comment\n',
    '\n',
    'source /etc/network/interfaces.d/*\n',
    'auto eno1 eno2\n',
    'iface eno1 inet manual\n',
    'iface eno3 inet static\n\taddress 203.0.113.4/24\n    x-own  value # not a comment\n',
    'allow-hotplug usb0\n',
    'mapping eth0\n  script /x\n',
    'iface vmbr7 inet static\n  address 192.0.2.7/24\n  bridge_ports eno1 \\\n     eno2\n#note\n  post-up echo "a  b"\n\n',
    'nonsense\n',
    '   # indented\n',
  ];
  for (let seed = 1; seed <= 300; seed++) {
    const pick = random(seed);
    const parts = Array.from({ length: pick(12) }, () => pieces[pick(pieces.length)] ?? '');
    const text = parts.filter((part, at) => !part.includes('iface') || parts.indexOf(part) === at).join('');
    const changed = edited(text, (file) => {
      addInterface(file, 'vmbr9', { type: 'bridge', cidr: '10.9.0.1/24', autostart: true, comments: 'mine' });
      if (file.ifaces('vmbr7').length > 0) changeInterface(file, 'vmbr7', { mtu: 1400 }, undefined, false);
    });
    for (const line of text.split('\n')) expect(changed.split('\n'), `seed ${seed}`).toContain(line);
    const reverted = edited(changed, (file) => {
      removeInterface(file, 'vmbr9');
      if (file.ifaces('vmbr7').length > 0) changeInterface(file, 'vmbr7', {}, 'mtu', false);
    });
    expect(reverted.replace(/\n+$/, ''), `seed ${seed}`).toBe(text.replace(/\n+$/, ''));
  }
});

test('marks the ports of an Open vSwitch bridge as OVSPort and unmarks them on removal', () => {
  const withBridge = edited(sample, (file) =>
    addInterface(file, 'vmbr1', { type: 'OVSBridge', ovs_ports: 'eno1 eno2' }),
  );
  for (const port of ['eno1', 'eno2'])
    expect(findDefinition(withBridge, port)).toMatchObject({
      type: 'OVSPort',
      ovs_bridge: 'vmbr1',
      autostart: true,
    });
  const left = edited(withBridge, (file) =>
    changeInterface(file, 'vmbr1', { ovs_ports: 'eno2' }, undefined, false),
  );
  expect(findDefinition(left, 'eno1')).toMatchObject({ type: 'eth' });
  expect(findDefinition(left, 'eno2')).toMatchObject({ type: 'OVSPort' });
});

test('rejects a VLAN ID that contradicts the name, unless the file already has it', () => {
  const fields = { type: 'vlan', 'vlan-id': 8 } as const;
  const refusal = expect.objectContaining({ errors: { 'vlan-id': expect.stringContaining('VLAN ID 7') } });
  const change = (text: string) =>
    edited(text, (file) => changeInterface(file, 'eno1.7', fields, undefined, false));
  const stanza = 'iface eno1.7 inet manual\n';
  expect(() => edited(sample, (file) => addInterface(file, 'eno1.7', fields))).toThrow(refusal);
  expect(() => change(stanza)).toThrow(refusal);
  expect(change(`${stanza}\tvlan-raw-device eno1\n\tvlan-id 8\n`)).toContain('vlan-id 8');
});

test('rejects incomplete VLANs and overlong interface names', () => {
  const add = (iface: string, fields: object) => () =>
    edited(sample, (file) => addInterface(file, iface, fields));
  expect(add('vlan7', { type: 'vlan' })).toThrow(
    expect.objectContaining({ errors: { 'vlan-raw-device': expect.any(String) } }),
  );
  expect(add('storage', { type: 'vlan', 'vlan-raw-device': 'eno1' })).toThrow(
    expect.objectContaining({ errors: { 'vlan-id': expect.any(String) } }),
  );
  expect(add('storage', { type: 'vlan', 'vlan-raw-device': 'eno1', 'vlan-id': 7 })()).toContain('vlan-id 7');
  expect(add('a_name_too_long1', { type: 'bridge' })).toThrow(
    expect.objectContaining({ errors: { iface: expect.stringContaining('15 characters') } }),
  );
});

test('treats an address option without a value as no address', () => {
  expect(findDefinition(sample.replace('address 192.0.2.10\n', 'address\n'), 'vmbr0')?.cidr).toBeUndefined();
});

test('sets and removes vrf and ip-forward', () => {
  const fields = { vrf: 'mgmt', 'ip-forward': 'off' } as const;
  const text = edited(sample, (file) => changeInterface(file, 'vmbr0', fields, undefined, false));
  expect(findDefinition(text, 'vmbr0')).toMatchObject(fields);
  expect(edited(text, (file) => changeInterface(file, 'vmbr0', {}, 'vrf,ip-forward', false))).toBe(sample);
});

test('lists and edits the addresses of a stanza without a family by their own family', () => {
  const text = 'iface eno1\n\taddress 2001:db8::2/64\n\taddress 192.0.2.2/24\n\tgateway 2001:db8::1\n';
  const v6 = { cidr6: '2001:db8::2/64', gateway6: '2001:db8::1' };
  expect(findDefinition(text, 'eno1')).toMatchObject({ cidr: '192.0.2.2/24', ...v6 });
  expect(findDefinition(text, 'eno1')).not.toHaveProperty('gateway');
  const after = (fields: object, removed: string[] = []) =>
    edited(text, (file) => changeInterface(file, 'eno1', fields, removed.join() || undefined, true));
  expect(after({ cidr6: '2001:db8::3/64' })).toBe(text.replace('::2', '::3'));
  expect(findDefinition(after({ cidr: '192.0.2.3/24' }), 'eno1')).toMatchObject({
    cidr: '192.0.2.3/24',
    ...v6,
  });
  expect(after({}, ['cidr6'])).toBe('iface eno1\n\taddress 192.0.2.2/24\n');
  expect(after({}, ['cidr'])).toBe(text.replace('\taddress 192.0.2.2/24\n', ''));
});

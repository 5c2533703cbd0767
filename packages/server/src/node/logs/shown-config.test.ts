import { expect, test } from 'vitest';
import { maySeeDocument, shownLine, shownText } from './shown-config.ts';
import { shownChanges } from './timeline-config.ts';

const vm = 'nodes/pve1/qemu-server/100.conf';

test.each([
  [vm, '#SECRET'],
  [vm, 'cipassword: SECRET'],
  [vm, 'args: -object x,data=SECRET'],
  [vm, 'description: SECRET'],
  [vm, 'scsi0: rbd:pool/x:id=admin:key=SECRET,size=1G'],
  ['nodes/pve1/lxc/101.conf', 'env: A=SECRET'],
  ['nodes/pve1/lxc/101.conf', 'lxc.environment = A=SECRET'],
  ['datacenter.cfg', 'http_proxy: http://user:x@SECRET@proxy:3128'],
  ['datacenter.cfg', 'http_proxy: http://user:SECRET#x@proxy:3128'],
  ['storage.cfg', '\toptions vers=3,pass=SECRET'],
  ['storage.cfg', '\tsecret-access-key SECRET'],
  ['storage.cfg', '\tendpoint https://example.org/?signature=SECRET'],
  ['notifications.cfg', '\turl https://example.org/hooks/SECRET'],
  ['firewall/cluster.fw', 'IN ACCEPT -p tcp # SECRET'],
  ['user.cfg', 'user:a@pve:1:0:::::SECRET:'],
  ['mapping/usb.cfg', '\tmap description=SECRET,id=1234:5678,node=pve1'],
  ['user.cfg', 'pool:p:SECRET:100::'],
  ['/etc/network/interfaces', '  wpa-psk SECRET'],
  ['/etc/network/interfaces', '  post-up curl -u a:SECRET example.org'],
  ['/etc/apt/sources.list', 'deb https://a:SECRET@example.org/debian trixie main'],
  ['/etc/apt/sources.list', 'deb [arch=amd64] https://example.org/SECRET/org/deb/debian trixie main'],
  ['/etc/apt/sources.list.d/a.sources', 'URIs: https://example.org/debian https://example.org/priv/SECRET'],
  ['/etc/apt/sources.list.d/a.sources', ' https://example.org/SECRET/'],
])('hides the secret in %s: %s', (path, line) => {
  expect(shownLine(path, line)).not.toContain('SECRET');
});

test.each(['memory: 512', 'keyboard: ja', 'net0: virtio=BC:24:11:00:00:01,bridge=vmbr0'])(
  'shows %s',
  (line) => {
    expect(shownLine(vm, line)).toBe(line);
  },
);

test.each(['priv/shadow.cfg', 'priv/storage/a.pw', 'nodes/pve1/script.sh', `${vm}.bak`])(
  'never shows %s',
  (path) => {
    expect(maySeeDocument({ user: 'root@pam', can: () => true, canEverywhere: () => true }, path)).toBe(
      false,
    );
  },
);

test('lists a changed password without its values', () => {
  expect(shownChanges(vm, 'cipassword: a\n', 'cipassword: b\n')).toEqual([
    '-cipassword: ***',
    '+cipassword: ***',
  ]);
});

test('omits locks and the content of snapshots, and names the section of other lines', () => {
  const after = 'lock: backup\nmemory: 1\nparent: s\n\n[PENDING]\ncores: 2\n\n[s]\nmemory: 1\n';
  expect(shownChanges(vm, 'memory: 1\n', after)).toEqual(['+[PENDING] cores: 2', '+[s]']);
  const pending = shownChanges('nodes/a/lxc/101.conf', 'swap: 1\n', 'swap: 1\n[pve:pending]\nswap: 2\n');
  expect(pending).toEqual(['+[pve:pending] swap: 2']);
  expect(shownChanges('storage.cfg', 'dir: a\n\tpath /a\n', 'dir: a\n\tpath /a\n\tdisable\n')).toEqual([
    '+[dir: a] disable',
  ]);
});

test('hides the continuation lines of an interface hook', () => {
  const text = 'iface a\n  post-up curl \\\n    -u a:SECRET \\ \n    SECRET\n  mtu 9000';
  expect(shownText('/etc/network/interfaces.d/a', text)).toBe('iface a\n  post-up ***\n  mtu 9000');
});

test('shows the repositories of Debian', () => {
  const line = 'deb http://security.debian.org/debian-security trixie-security main';
  expect(shownText('/etc/apt/sources.list', line)).toBe(line);
});

test('hides the iSCSI login on the kernel command line', () => {
  const shown = shownText(
    '/proc/cmdline',
    'ro netroot=iscsi:node:hush@192.0.2.1::::iqn.2020-01.org.example:a',
  );
  expect(shown).not.toContain('hush');
  expect(shown).toContain('192.0.2.1');
});

import { existsSync } from 'node:fs';
import { appendFile, lstat, readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import type { ContainerSetup } from '../../../packages/server/src/guests/lxc/setup/container-setup.ts';
import type { SetUpOptions } from '../../../packages/server/src/guests/lxc/setup/options.ts';
import { setUpContainer } from '../../../packages/server/src/guests/lxc/setup/setup.ts';
import { nodeNameService } from '../../../packages/server/src/host/net/resolv-conf.ts';
import { systems } from '../../fixtures/container-setup/systems.ts';
import { makeTree, readTree, treeChanges } from '../../support/containers/file-tree.ts';
import {
  base,
  createRootfs,
  ids,
  nets,
  root,
  setUp,
  text,
  useSetupRoot,
} from '../../support/containers/setup-root.ts';

vi.mock('../../../packages/server/src/host/net/resolv-conf.ts', { spy: true });

beforeEach(() => void vi.mocked(nodeNameService).mockReset());
useSetupRoot();

describe('user edits', () => {
  it('keeps lines outside the managed sections', async () => {
    await createRootfs(systems.debian ?? {});
    await setUp();
    for (const path of ['/etc/hosts', '/etc/network/interfaces', '/etc/resolv.conf']) {
      await writeFile(join(root, path), `# above\n${await text(path)}# below\n`);
    }
    const interfaces = (await text('/etc/network/interfaces')).replace(
      'gateway 192.0.2.1\n',
      '$&\tpre-up /my/own\n',
    );
    await writeFile(join(root, '/etc/network/interfaces'), interfaces);
    await setUp(
      { hostname: 'db.example.org', nets: nets.slice(0, 1), nameserver: '192.0.2.54' },
      { origin: undefined },
    );
    expect(await text('/etc/hosts')).toBe(
      '# above\n127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost\n# --- BEGIN PVE ---\n192.0.2.10 db.example.org db\n# --- END PVE ---\n# below\n',
    );
    expect(await text('/etc/resolv.conf')).toBe(
      '# above\n# --- BEGIN PVE ---\nsearch example.com\nnameserver 192.0.2.54\n# --- END PVE ---\noptions edns0\n# below\n',
    );
    const after = await text('/etc/network/interfaces');
    for (const own of ['# above', '\tpost-up /usr/local/sbin/mine', '\tpre-up /my/own', '# below']) {
      expect(after.split('\n')).toContain(own);
    }
    expect(after).toMatch(/^iface br0 inet manual$/m);
    expect(after).not.toMatch(/eth[123]/);
  });

  it('leaves files that have a .pve-ignore marker unchanged', async () => {
    await createRootfs(systems.debian ?? {});
    const ignoredPaths = [
      '/etc/hosts',
      '/etc/hostname',
      '/etc/resolv.conf',
      '/etc/network/interfaces',
      '/etc/shadow',
      '/etc/localtime',
    ];
    for (const path of ignoredPaths)
      await writeFile(join(root, path.replace(/([^/]+)$/, '.pve-ignore.$1')), '');
    const before = await readTree(root, base);
    await setUp({}, { password: 'secret' });
    const config = { hostname: 'web', nets: [] };
    await expect(setUpContainer({ root, ids, config, password: 'other', log() {} })).rejects.toThrow(
      'the password of root was not replaced',
    );
    const after = await readTree(root, base);
    for (const path of ignoredPaths) expect(after.get(path)).toBe(before.get(path));
  });

  it("does not overwrite a resolv.conf symlink with the host's settings when no DNS is configured", async () => {
    await createRootfs(systems.ubuntu ?? {});
    await setUpContainer({ root, ids, origin: 'new', log: () => {}, config: { hostname: 'web', nets: [] } });
    expect((await lstat(join(root, '/etc/resolv.conf'))).isSymbolicLink()).toBe(true);
  });
});

describe("the owner's later changes", () => {
  const restart = (change: Partial<ContainerSetup> = {}) => setUp(change, { origin: undefined });
  const units = '/etc/systemd/system';

  it.each(Object.keys(systems))('stay on %s while the config is unchanged', async (name) => {
    await createRootfs(systems[name] ?? {});
    const template = await readTree(root, base);
    await setUp();
    for (const [path, content] of await readTree(root, base)) {
      const stats = await lstat(join(root, path));
      if (template.get(path) === content || /ryokan-written|machine-id/.test(path)) continue;
      if (stats.isFile()) await writeFile(join(root, path), 'NETWORKING=edited\n');
      else if (path.includes('.wants/') && stats.isSymbolicLink()) await rm(join(root, path));
    }
    const edited = await readTree(root, base);
    await restart();
    expect(treeChanges(edited, await readTree(root, base))).toBe('');
  });

  it('are saved when a changed setting replaces their file', async () => {
    await createRootfs(systems.archlinux ?? {});
    await setUp();
    await makeTree(root, { '/etc/systemd/network/eth0.network': 'edited' });
    await writeFile(
      join(root, '/etc/resolv.conf'),
      `${await text('/etc/resolv.conf')}nameserver 192.0.2.99\n`,
    );
    await restart({ nets: [{ name: 'eth0', ip: '192.0.2.11/24' }], nameserver: '192.0.2.54' });
    expect(await text('/etc/systemd/network/eth0.network')).toContain('192.0.2.11/24');
    expect(await text('/etc/systemd/network/.eth0.network.changed')).toBe('edited');
    expect((await text('/etc/resolv.conf')).match(/192[\d.]+/g)).toEqual(['192.0.2.54', '192.0.2.99']);
  });

  it('to the Netplan configuration take effect', async () => {
    await createRootfs({ ...systems.ubuntu, '/etc/netplan/50-cloud-init.yaml': 'eth0: {dhcp4: true}' });
    const isMasked = () => existsSync(join(root, '/etc/systemd/network/10-netplan-eth0.network'));
    await setUp();
    await restart();
    expect(isMasked()).toBe(true);
    await makeTree(root, { '/etc/netplan/99-own.yaml': 'eth0: {mtu: 1400}' });
    await restart();
    await restart();
    expect(isMasked()).toBe(false);
    await restart({ nets: [{ name: 'eth0', ip: '192.0.2.11/24' }] });
    expect(isMasked()).toBe(true);
  });

  it("to the DNS servers stay when the node's servers change, while untouched files follow", async () => {
    const keyfiles = '/etc/NetworkManager/system-connections';
    const setUpWith = (server: string, more: Partial<SetUpOptions> = {}) => {
      vi.mocked(nodeNameService).mockReturnValue({ servers: [server], search: [] });
      return setUpContainer({ root, ids, log: () => {}, config: { hostname: 'web', nets }, ...more });
    };
    await createRootfs(systems['rocky-image'] ?? {});
    await setUpWith('192.0.2.1', { origin: 'new' });
    await appendFile(join(root, '/etc/resolv.conf'), 'options edns0\n');
    await setUpWith('192.0.2.2');
    expect(await text('/etc/resolv.conf')).toMatch(/nameserver 192.0.2.2\n.*\noptions edns0/);
    await makeTree(root, {
      '/etc/resolv.conf': 'nameserver 192.0.2.99\n',
      [`${keyfiles}/eth0.nmconnection`]: 'edited',
    });
    await setUpWith('192.0.2.3');
    expect(await text('/etc/resolv.conf')).toBe('nameserver 192.0.2.99\n');
    expect(await text(`${keyfiles}/eth0.nmconnection`)).toBe('edited');
    expect(await text(`${keyfiles}/eth1.nmconnection`)).toContain('dns=192.0.2.3;');
  });

  it('inside a marked section are saved when a changed setting replaces them', async () => {
    const path = '/etc/network/interfaces';
    await createRootfs(systems.debian ?? {});
    await setUp();
    await restart({ nets: nets.slice(0, 3) });
    expect(existsSync(join(root, '/etc/network/.interfaces.changed'))).toBe(false);
    await writeFile(join(root, path), (await text(path)).replace('192.0.2.10', '192.0.2.77'));
    await restart();
    expect(await text('/etc/network/.interfaces.changed')).toContain('192.0.2.77');
  });

  it('do not include the DNS servers of a former DHCP lease', async () => {
    await createRootfs(systems.debian ?? {});
    await setUp({ nets: [{ name: 'eth0', ip: 'dhcp', ip6: 'auto' }] });
    await writeFile(join(root, '/etc/resolv.conf'), 'nameserver 198.51.100.1\n');
    await restart({ nets: nets.slice(0, 1) });
    expect(await text('/etc/resolv.conf')).not.toContain('198.51.100.1');
  });

  it('can make /etc/hosts a large block list', async () => {
    await createRootfs(systems.debian ?? {});
    await setUp();
    const list = (await text('/etc/hosts')) + '0.0.0.0 ads.example\n'.repeat(100_000);
    await writeFile(join(root, '/etc/hosts'), list);
    await restart();
    await makeTree(root, { '/etc/.pve-ignore.hosts': '' });
    await restart({ hostname: 'other' });
    expect((await text('/etc/hosts')) === list).toBe(true);
  });

  it('to the login command win over the drop-in of an earlier release', async () => {
    await createRootfs({
      ...systems.debian,
      [`${units}/container-getty@1.service`]: '[Service]\nExecStart=-/sbin/agetty -a root pts/%I\n',
      [`${units}/container-getty@.service.d/terminals.conf`]:
        '# Terminals of a container: LXC gives it /dev/tty1 and so on.\n[Unit]\nConditionPathExists=\n' +
        'ConditionPathExists=/dev/tty%I\n\n[Service]\nExecStart=\n' +
        'ExecStart=-/sbin/agetty --noclear --keep-baud tty%I 115200,38400,9600 $TERM\n' +
        'TTYPath=/dev/tty%I\nUtmpIdentifier=tty%I\n',
    });
    await restart();
    expect(await readdir(join(root, units, 'container-getty@.service.d'))).toEqual(['00-terminals.conf']);
    // systemd would ignore the template's drop-in if the instance had one of the same name.
    expect(await readdir(join(root, units, 'container-getty@1.service.d'))).toEqual(['00-command.conf']);
    expect(await text(`${units}/container-getty@1.service.d/00-command.conf`)).toContain('-a root tty%I');
  });
});

describe('container migrated from Proxmox VE', () => {
  const setUpExisting = (change: Partial<ContainerSetup> = {}) => setUp(change, { origin: undefined });
  const lines = async (path: string) => (await text(path)).split('\n').map((line) => line.trim());

  it('keeps localhost entries that exist only in the managed section', async () => {
    const section = (names: string) =>
      `# --- BEGIN PVE ---\n127.0.0.1 localhost.localnet localhost\n::1 localhost.localnet localhost\n${names}\n# --- END PVE ---\n`;
    await createRootfs({ ...systems.debian, '/etc/hosts': section('192.0.2.10 web.example.com web') });
    await setUpExisting();
    expect(await text('/etc/hosts')).toBe(section('192.0.2.10 web.example.com web'));
    await setUpExisting({
      hostname: 'db.example.org',
      nets: [
        { name: 'eth0', ip: 'dhcp' },
        { name: 'eth1', ip: '192.0.2.9/24' },
      ],
    });
    expect(await text('/etc/hosts')).toBe(section('127.0.1.1 db.example.org db'));
    await setUpExisting({ searchdomain: 'a.example b.example', nets: [] });
    expect(await text('/etc/hosts')).toBe(section('127.0.1.1 web.a.example web.b.example web'));
  });

  it.each([
    ['centos', 'db.example.org\n'],
    ['fedora', 'db.example.org\n'],
    ['debian', 'db\n'],
  ])('on %s, writes %j to /etc/hostname', async (system, name) => {
    await createRootfs(systems[system] ?? {});
    await setUpExisting({ hostname: 'db.example.org' });
    expect(await text('/etc/hostname')).toBe(name);
  });

  it('keeps routes added by the user in the stanza of their device', async () => {
    await createRootfs({
      ...systems.debian,
      '/etc/network/interfaces': `auto lo
iface lo inet loopback

auto eth2
iface eth2 inet static
\taddress 198.51.100.7/32
# --- BEGIN PVE ---
\tpost-up ip route add 203.0.113.1 dev eth2
\tpost-up ip route add default via 203.0.113.1 dev eth2
\tpre-down ip route del default via 203.0.113.1 dev eth2
\tpre-down ip route del 203.0.113.1 dev eth2
# --- END PVE ---
\tpost-up ip route add 10.2.0.0/16 via 203.0.113.2 dev eth2

auto eth0
iface eth0 inet static
\taddress 192.0.2.10/24
\tgateway 192.0.2.1
\tpost-up ip route add 10.0.0.0/8 via 192.0.2.254
\tpre-down ip route del 10.0.0.0/8 via 192.0.2.254
`,
    });
    const expectRoutesKept = async () => {
      const all = await text('/etc/network/interfaces');
      const stanza = (head: string) =>
        all.split(/^(?=auto|iface)/m).find((block) => block.startsWith(head)) ?? '';
      expect(stanza('iface eth0 inet ')).toContain(
        '\tpost-up ip route add 10.0.0.0/8 via 192.0.2.254\n\tpre-down ip route del 10.0.0.0/8 via 192.0.2.254\n',
      );
      expect(stanza('iface eth2 inet ')).toContain(
        '\tpost-up ip route add 10.2.0.0/16 via 203.0.113.2 dev eth2\n',
      );
      expect(all.match(/route add default via 203\.0\.113\.1/g)).toHaveLength(1);
      expect(all.match(/# --- /g)).toHaveLength(2);
    };
    await setUpExisting();
    await expectRoutesKept();
    await setUpExisting();
    await expectRoutesKept();
  });

  it('keeps user routes in separate route files', async () => {
    const folder = '/etc/sysconfig/network-scripts';
    await createRootfs({ ...systems['centos-7'], [`${folder}/route-eth2`]: '10.0.0.0/8 via 198.51.100.8\n' });
    await setUpExisting();
    const managedSection =
      '# --- BEGIN PVE ---\n203.0.113.1 dev eth2\ndefault via 203.0.113.1 dev eth2\n# --- END PVE ---\n';
    expect(await text(`${folder}/route-eth2`)).toBe(`${managedSection}10.0.0.0/8 via 198.51.100.8\n`);
    await setUpExisting({ nets: [] });
    expect(await text(`${folder}/route-eth2`)).toBe('10.0.0.0/8 via 198.51.100.8\n');
  });

  it('writes resolv.conf when no network device obtains DNS servers automatically', async () => {
    await createRootfs(systems.ubuntu ?? {});
    await setUpContainer({ root, ids, log: () => {}, config: { hostname: 'web', nets: nets.slice(2, 3) } });
    expect((await lstat(join(root, '/etc/resolv.conf'))).isFile()).toBe(true);
  });

  it("installs SSH keys in root's home directory from /etc/passwd", async () => {
    await createRootfs({ ...systems.debian, '/etc/passwd': 'root:x:0:0:root:/home/admin:/bin/sh\n' });
    await setUp({}, { sshKeys: 'ssh-ed25519 AAAA one' });
    expect(await lines('/home/admin/.ssh/authorized_keys')).toContain('ssh-ed25519 AAAA one');
    expect(existsSync(join(root, 'root'))).toBe(false);
  });
});

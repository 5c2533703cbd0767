/** Operates services, time, the SPICE shell and power on Debian 13 with systemd, in a network of its own. */
import { rm } from 'node:fs/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Debian13 } from '../support/debian13/system.ts';
import { waitFor } from '../support/node/wait.ts';
import { buildPackages } from '../support/package/debian-packages.ts';
import { installPackages, pvesh } from '../support/package/installed-node.ts';
import type { SpiceFields } from '../support/vm/spice-client.ts';

const node = '/nodes/debian13';
let packages = '';
let system: Debian13;

beforeAll(async () => {
  packages = await buildPackages();
  system = await Debian13.start({ root: 'node', systemd: true, mounts: { '/packages': packages } });
  const install = 'apt-get install -y --no-install-recommends chrony python3-gi gir1.2-spiceclientglib-2.0';
  await system.shell(`apt-get update; ${install} --download-only`, { hostNetwork: true });
  await system.shell(`${install} --no-download; ${installPackages}`);
  // The system shares this machine's clock and lacks the capability to set it, so chrony must only measure.
  await system.shell(`
    echo 'DAEMON_OPTS="-x"' >/etc/default/chrony
    mkdir /etc/systemd/system/chrony.service.d
    printf '[Unit]\\nConditionCapability=\\n' >/etc/systemd/system/chrony.service.d/test.conf
    systemctl daemon-reload`);
}, 3_600_000);

afterAll(async () => {
  await system?.stop();
  if (packages) await rm(packages, { recursive: true });
});

const stateOf = (service: string) => pvesh(system, 'get', `${node}/services/${service}/state`);

test('starts, reloads and stops a service of the host', async () => {
  await system.shell('pvenode service start chrony; pvenode service reload chrony');
  expect(await stateOf('chrony')).toMatchObject({ state: 'running', 'unit-state': 'enabled' });
  await system.shell('pvenode service stop chrony');
  expect(await stateOf('chrony')).toMatchObject({ state: 'dead', 'active-state': 'inactive' });
  expect(await stateOf('ksmtuned')).toMatchObject({ 'unit-state': 'not-found' });
  await expect(system.shell('pvenode service start ksmtuned')).rejects.toThrow('is not installed');
});

test('chrony uses the configured time servers until they are reset', async () => {
  await system.shell('pvenode time-sync set --enable 1 --ntp-servers 127.0.0.2');
  const sync = () => pvesh(system, 'get', `${node}/time-sync`);
  expect(await sync()).toMatchObject({ service: 'chrony', active: 1, servers: ['127.0.0.2'] });
  await waitFor(async () => (await system.shell('chronyc -n sources')).includes('127.0.0.2'), {
    timeout: 30,
    what: 'the source in chrony',
  });
  await system.shell("pvenode time-sync set --ntp-servers ''");
  expect(await system.shell('chronyc -n sources')).not.toContain('127.0.0.2');
  await system.shell('pvenode time-sync set --enable 0');
  expect(await sync()).toMatchObject({ active: 0, servers: [] });
});

test('the node and timedatectl see the zone that the other has set', async () => {
  await system.shell('pvenode time set Asia/Tokyo');
  expect(await system.shell('date +%z; timedatectl show -P Timezone')).toBe('+0900\nAsia/Tokyo');
  await system.shell('timedatectl set-timezone America/Lima');
  const noon = ['--schedule', '12:00', '--starttime', '86400', '--iterations', '1'];
  const nextNoon = async () =>
    (await pvesh<{ timestamp: number }[]>(system, 'get', '/cluster/jobs/schedule-analyze', ...noon))[0];
  await waitFor(async () => (await nextNoon())?.timestamp === 86_400 + 17 * 3600, {
    timeout: 60,
    every: 1000,
    what: 'schedules in the new zone',
  });
});

test('the task that restarts the node outlives the restart', async () => {
  const pid = () => system.shell('systemctl show -P MainPID ryokan');
  const before = await pid();
  await system.shell('pvenode service restart pveproxy');
  expect(await pid()).not.toBe(before);
  expect(await pvesh(system, 'get', `${node}/tasks`, '--typefilter', 'srvrestart')).toMatchObject([
    { id: 'pveproxy', status: 'OK' },
  ]);
});

/** A viewer based on spice-gtk's library. It types `>Ok` and Enter after the prompt, and prints what it has drawn. */
const spiceViewer = `
import gi, json, os, sys
gi.require_version('SpiceClientGLib', '2.0')
from gi.repository import GLib, GObject, SpiceClientGLib as Spice
fields = json.load(sys.stdin)
open('/tmp/ca.pem', 'w').write(fields['ca'])
session = Spice.Session(host=fields['host'], tls_port=str(fields['tls-port']), password=fields['password'],
  proxy=fields['proxy'], ca_file='/tmp/ca.pem', cert_subject=fields['host-subject'])
loop = GLib.MainLoop()
seen = {'updates': 0}
def type_command(inputs):
  if seen['updates'] == 0: return True
  if os.path.exists('/root/Ok'): return loop.quit()
  inputs.key_press(0x2a)
  for code in (0x34, 0x18): inputs.key_press_and_release(code)
  inputs.key_release(0x2a)
  for code in (0x25, 0x1c): inputs.key_press_and_release(code)
  return True
def on_event(channel, event):
  if event == Spice.ChannelEvent.OPENED: return
  print(channel, event, channel.get_error(), file=sys.stderr)
  loop.quit()
def on_channel(_, channel):
  GObject.Object.connect(channel, 'channel-event', on_event)
  if isinstance(channel, Spice.DisplayChannel):
    GObject.Object.connect(channel, 'display-primary-create', lambda _, __, *size: seen.update(size=size[:2]))
    GObject.Object.connect(channel, 'display-invalidate', lambda *_: seen.update(updates=seen['updates'] + 1))
  if isinstance(channel, Spice.InputsChannel): GLib.timeout_add(1000, type_command, channel)
  if not isinstance(channel, Spice.MainChannel): Spice.Channel.connect(channel)
GObject.Object.connect(session, 'channel-new', on_channel)
GLib.timeout_add_seconds(60, loop.quit)
Spice.Session.connect(session)
loop.run()
print(json.dumps(seen))`;

test('a SPICE viewer shows the shell and types into it', async () => {
  const fields = await pvesh<SpiceFields>(system, 'create', `${node}/spiceshell`, '--proxy', '127.0.0.1');
  const viewer = await system.run(['python3', '-c', spiceViewer], { input: JSON.stringify(fields) });
  expect(JSON.parse(viewer.stdout), viewer.stderr).toMatchObject({ size: [800, 480] });
  await system.run(['test', '-f', '/root/Ok']);
});

test('pvenode reboots the machine, and the zone stays', async () => {
  const bootId = () => system.shell('cat /proc/sys/kernel/random/boot_id');
  const before = await bootId();
  await system.reboot(300, ['pvenode', 'power', 'reboot']);
  expect(await bootId()).not.toBe(before);
  expect(await pvesh(system, 'get', `${node}/time`)).toMatchObject({ timezone: 'America/Lima' });
});

const receivePacket = `
import socket, subprocess, sys
receiver = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
receiver.bind(('', 9))
receiver.settimeout(30)
subprocess.run(sys.argv[1:], check=True)
print(receiver.recv(200).hex())`;

test('a node sends the wake-on-LAN packet for a member that is down', async () => {
  const on = (name: string, ...command: string[]) =>
    system.run(command, { env: { RYOKAN_DATA: `/srv/${name}` } });
  await system.shell(`
    systemctl stop ryokan
    ip link add near up type veth peer name far; ip link set far up; ip address add 192.0.2.1/24 dev near
    ryokan up --data /srv/one --node one --listen 127.0.1.11 --detach
    ryokan up --data /srv/two --node two --listen 127.0.1.12 --detach`);
  await on('one', 'pvecm', 'create', 'lab');
  const invitation = await on('one', 'pvecm', 'token', '--output-format', 'json');
  const { hostname, fingerprint, token } = JSON.parse(invitation.stdout);
  await on('two', 'pvecm', 'add', hostname, '--fingerprint', fingerprint, '--join-token', token);
  await on('one', 'pvenode', 'config', 'set', '--wakeonlan', '02:00:00:00:00:01,bind-interface=near');
  await on('one', 'pvenode', 'config', 'set', '--node', 'two', '--wakeonlan', '02:00:00:00:00:02');
  const batch = ['--commands', '[{"method":"GET","path":"config"}]', '--output-format', 'json'];
  const forwarded = await on('one', 'pvesh', 'create', '/nodes/two/execute', ...batch);
  expect(JSON.parse(forwarded.stdout)).toMatchObject([{ data: { wakeonlan: '02:00:00:00:00:02' } }]);
  await system.shell('ryokan down --data /srv/two');
  const { stdout } = await on('one', 'python3', '-c', receivePacket, 'pvenode', 'wakeonlan', 'two');
  expect(stdout).toBe(`02:00:00:00:00:02\n${'ff'.repeat(6)}${'020000000002'.repeat(16)}\n`);
}, 300_000);

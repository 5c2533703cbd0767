import { readdirSync, readFileSync } from 'node:fs';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import { textOfBytes } from '../config-store/documents/file-content.ts';
import { MemoryStore } from '../config-store/memory-store.ts';
import { nextVmid } from '../guests/core/next-vmid.ts';
import { readScheduling, readShutdownPolicy } from '../ha/configuration.ts';
import { withDatacenterDefaults } from '../migration/migrate.ts';
import { configFilesCheck } from './health.ts';
import { sampleFiles } from './testing/sample-files.fixture.ts';
import { assertValidDocument, describeProblems, fileProblems, hasReader } from './validate.ts';

const vm = 'nodes/one/qemu-server/100.conf';
const container = 'nodes/one/lxc/101.conf';
const job = 'vzdump: nightly\n\tall 1\n';
const dailyJob = `${job}\tschedule daily\n`;

async function warningsOf(path: string, text: string): Promise<string[]> {
  const store = new MemoryStore();
  await store.commit([], [{ path, text }]);
  return (await configFilesCheck(store, 'one').run()).map((finding) => finding.text);
}

test.each(Object.entries(sampleFiles))('finds no problem in a valid %s', (path, text) => {
  expect(hasReader(path)).toBe(true);
  expect(String(describeProblems(fileProblems(path, text)))).toBe('');
});

test('accepts a CIFS share with spaces in its name', () => {
  expect(fileProblems('storage.cfg', 'cifs: nas\n\tserver nas\n\tshare VM Backups\n')).toEqual([]);
});

test('only warns of a LINSTOR storage, although its type resembles rbd', () => {
  expect(fileProblems('storage.cfg', 'drbd: linstor\n\tcontent images\n')).toMatchObject([
    { isTolerated: true },
  ]);
});

test('accepts the VM configs of Proxmox VE', () => {
  const folder = new URL('../../../../test/fixtures/pve-config/', import.meta.url);
  for (const name of readdirSync(folder).filter((file) => file.endsWith('.conf')))
    assertValidDocument(vm, readFileSync(new URL(name, folder), 'utf8'));
});

test.each([
  ['jobs.cfg', `${job}\tschedule 0 2 * * *\n`, "line 3: invalid value of 'schedule'"],
  ['jobs.cfg', `${dailyJob}\tcompress zst\n`, "line 4: invalid value of 'compress'"],
  ['jobs.cfg', `${dailyJob}\tprune-backups keep-dayly=3\n`, 'keep-dayly'],
  ['jobs.cfg', `${dailyJob}\tenabeld 0\n`, "line 4: 'enabeld' is unknown; did you mean 'enabled'?"],
  ['jobs.cfg', `${dailyJob}\tstorage: nas\n`, "did you mean 'storage'?"],
  ['jobs.cfg', `${dailyJob}storage: nas\n`, 'line 4: the line is neither'],
  ['jobs.cfg', `${dailyJob}\n\tenabled 0\n`, 'line 5: the line is neither'],
  ['jobs.cfg', `${dailyJob}\tschedule weekly\n`, "line 4: duplicate key 'schedule'"],
  ['jobs.cfg', `${dailyJob}\n${dailyJob}`, "line 5: 'nightly' is defined twice"],
  ['jobs.cfg', 'vzdmup: nightly\n', "did you mean 'vzdump'?"],
  ['storage.cfg', 'dir: nas\n\tpath /nas\n\tshared maybe\n', "line 3: invalid value of 'shared'"],
  ['domains.cfg', 'pam: pam\n\tdefault 1 # here\n', 'a comment must be on a line of its own'],
  ['replication.cfg', 'local: 100\n\ttarget pve2\n', "line 1: '100' is not a valid ID"],
  ['ha/resources.cfg', 'vm: 100\n\tstate stoped\n', "line 2: invalid value of 'state'"],
  ['notifications.cfg', 'matcher: all\n\tmatch-severity eror\n', "line 2: invalid value of 'match-severity'"],
  ['mapping/usb.cfg', 'one\n\tmap id=1a86:7523,node=pve1\n two\n', 'line 3: the line is neither'],
  ['mapping/pci.cfg', 'gpu\n\tmap node=pve1,path=01:00\n', "line 2: invalid value of 'map'"],
  ['datacenter.cfg', 'crs: ha=statik\n', "line 1: invalid value of 'crs'"],
  ['nodes/one/config', '\nballooning-target 50\n', "line 2: not 'option: value'"],
  ['user.cfg', '\npool:web::100,1o1::\n', "line 2: pool 'web': '1o1' is not a VMID"],
  ['firewall/cluster.fw', '[OPTIONS]\nenable: 1 # on\n', "line 2: invalid value of 'enable': a comment must"],
  ['firewall/cluster.fw', 'enable: 1\n', 'line 1: a section header such as [OPTIONS] must come first'],
  ['firewall/100.fw', '[OPTIONS\n', "line 1: '[OPTIONS' is not a valid section header"],
  ['nodes/one/host.fw', '[OPTIONS]\nenable:\n', "line 2: invalid value of 'enable'"],
  [vm, 'memory: 64\nmemory: 4G\n\n[old]\nmemory: 32\n', "line 2: invalid value of 'memory'"],
  [vm, 'cores: 1\n\n[PENDING]\ncores: two\n', "line 4: invalid value of 'cores'"],
  [vm, 'memroy: 64\n', "did you mean 'memory'?"],
  [
    container,
    'lxc.idmap: u 0 100000 65536\nlxc.idmap: g 0 100000 65536\nlxc.idmap = u 1000 1000 1\n',
    "line 3: the ID mapping of CT 101 is invalid: 'lxc.idmap: u 0 100000 65536' and 'lxc.idmap = u 1000 1000 1' overlap: both map ID 1000 of the container",
  ],
  [
    container,
    'lxc.idmap: b 0 100000 1000\nlxc.idmap: g 1000 100999 1\n',
    'both map to ID 100999 of the node',
  ],
  [container, 'lxc.idmap: u 0 100000\n', "'lxc.idmap: u 0 100000' must consist of"],
  ['virtual-guest/used-guest-ids', '100\n102-105\n500 - 600\n', "line 3: write it as 'VMID[-VMID]'"],
  ...['osd_memory_target 4G', '[osd', '[osd] a', 'a = "b', 'a = "b" c'].map((line) => [
    'ceph.conf',
    `[global]\nmon_host = a \\\n b\n${line}\n`,
    "line 4: write it as '[section]'",
  ]),
])('refuses %s with %j, and warns if it is stored already', async (path, text, reason) => {
  expect(() => assertValidDocument(path, text)).toThrow(reason);
  expect(await warningsOf(path, text)).toEqual([expect.stringContaining(reason)]);
});

test.each([
  ['jobs.cfg', job, "without the option 'schedule'"],
  ['jobs.cfg', `${dailyJob}\tfrom-the-future 1\n`, "does not know the option 'from-the-future'"],
  [
    'notifications.cfg',
    'pager: phone\n\tserver https://push.example.com\n',
    "does not know the type 'pager'",
  ],
  ['user.cfg', 'acl:1:/sdn/vnets/vmbr0:ann@pve:PVEAuditor:\n', 'does not know the path'],
  ['user.cfg', 'role:Old:VM.Audit,VM.Fly:\n', 'unknown privilege VM.Fly'],
  [vm, 'from-the-future: 1\n', "line 1: this version does not know the option 'from-the-future'"],
])('accepts %s with %j, but warns', async (path, text, reason) => {
  assertValidDocument(path, text);
  expect(await warningsOf(path, text)).toEqual([expect.stringContaining(reason)]);
});

test.each([
  ['priv/shadow.cfg', 'ann:$5$a$b:\n', 'bob hunter2', 2],
  ['priv/token.cfg', 'ann@pve!ci 1111-2222\r\n', 'ann@pve!cd=hunter2', 2],
  ['priv/tfa.cfg', '{"users":{}}\n', 'hunter2', 2],
  [
    'priv/notifications.cfg',
    'webhook: chat\n\tsecret name=a\n\tsecret name=b\n\nsmtp: mail\n',
    '\tpassword=hunter2',
    6,
  ],
  ['priv/acme/plugins.cfg', 'standalone: standalone\n\ndns: cf\n\tapi cf\n', 'data hunter2', 5],
  ['ceph.conf', '; a\n[global] # b\r\nmon host = [v2:a,v1:b]\nc = "d;" # e\nf =\n', 'key hunter2', 6],
])('reports a damaged line of %s without quoting it', async (path, valid, damaged, line) => {
  expect(fileProblems(path, valid)).toEqual([]);
  expect(() => assertValidDocument(path, valid + damaged)).toThrow(`line ${line}:`);
  expect(await warningsOf(path, valid + damaged)).toEqual([expect.not.stringContaining('hunter2')]);
});

test('accepts a notification matcher with the name of a target, but not two such targets', async () => {
  const text = 'sendmail: ops\n\tmailto root\n\nmatcher: ops\n\ttarget ops\n';
  expect(await warningsOf('notifications.cfg', text)).toEqual([]);
  expect(() => assertValidDocument('notifications.cfg', `${text}\nsmtp: ops\n\tserver mail\n`)).toThrow(
    'defined twice',
  );
});

test('refuses a config that is not UTF-8 and names the line', () => {
  const text = textOfBytes(Buffer.from('memory: 64\n#Büro\n', 'latin1'));
  expect(() => assertValidDocument(vm, text)).toThrow('line 2: the file must be saved as UTF-8');
});

test('accepts an edit that keeps an earlier error but adds none', () => {
  const before = `${dailyJob}\tcompress zst\n`;
  assertValidDocument('jobs.cfg', `# note\n${before}\tenabled 0\n`, before);
  expect(() =>
    assertValidDocument('jobs.cfg', `${before}\n${before.replace('nightly', 'copy')}`, before),
  ).toThrow('line 9');
});

test('withdraws the warning when the file is corrected', async () => {
  const store = new MemoryStore();
  const check = configFilesCheck(store, 'one');
  await store.commit([], [{ path: 'jobs.cfg', text: job }]);
  expect(await check.run()).toHaveLength(1);
  await store.commit([], [{ path: 'jobs.cfg', text: dailyJob }]);
  expect(await check.run()).toEqual([]);
});

test('keeps HA running with the valid parts of a mistyped crs option', () => {
  expect(readScheduling('ha=statik,ha-rebalance-on-start=yes')).toMatchObject({
    mode: 'basic',
    rebalanceOnStart: true,
  });
});

test('keeps an unknown member of the migration option, but rejects a misspelled one', async () => {
  const text = 'migration: secure,network=192.0.2.0/24,parallel=4\n';
  expect(fileProblems('datacenter.cfg', text)).toMatchObject([{ isTolerated: true }]);
  expect(fileProblems('datacenter.cfg', 'migration: netwrk=192.0.2.0/24\n')[0]?.isTolerated).toBeUndefined();
  const store = new MemoryStore();
  await store.commit([], [{ path: 'datacenter.cfg', text }]);
  expect(withDatacenterDefaults({ store }, partial({}))).toEqual({
    channel: 'secure',
    network: '192.0.2.0/24',
  });
});

test.each([
  'bwlimit: default=100',
  'crs: ha=static',
  'ha: shutdown_policy=migrate',
  'location: latitude=1,longitude=2',
  'notify: package-updates=never',
  'replication: secure',
  'tag-style: shape=full',
  'template-catalogue: https://example.com/index',
  'token-policy: require-expiry=1',
  'u2f: appid=a',
  'user-tag-access: user-allow=none',
  'webauthn: rp=a',
])('tolerates an unknown member after %j', (line) => {
  expect(fileProblems('datacenter.cfg', `${line},future=1\n`)).toMatchObject([{ isTolerated: true }]);
});

test('reads the known members of a datacenter option that follow an unknown one', () => {
  expect(readShutdownPolicy('grace-time=5,shutdown_policy=migrate')).toBe('migrate');
  expect(nextVmid(new Set(), 'ct-lower=500,lower=200')).toBe(200);
});

test('tolerates a new kind of line in user.cfg, but not a misspelled or malformed one', () => {
  const problems = fileProblems('user.cfg', 'quota:ann@pve:5:\nusr:ann@pve:1:\nUser:ann@pve:1:\nquota\n');
  expect(problems.map(({ isTolerated }) => isTolerated)).toEqual([true, false, false, false]);
});

test('refuses a notification template in Shift JIS', () => {
  const path = 'notification-templates/default/test-subject.txt.hbs';
  assertValidDocument(path, '失敗');
  expect(() => assertValidDocument(path, textOfBytes(Buffer.from('8eb89473', 'hex')))).toThrow('UTF-8');
});

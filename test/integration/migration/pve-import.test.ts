import { randomBytes } from 'node:crypto';
import { chmod, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type {
  ImportGuestPlan,
  ImportQueueEntry,
} from '../../../packages/api/src/methods/migration/import-assistant.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';
import { testCacheDir } from '../../support/images/asset-cache.ts';
import { buildTinyGuest } from '../../support/images/tiny-guest.ts';
import { type PveStandIn, startPveStandIn } from '../../support/import/pve-source.ts';
import type { Parameters } from '../../support/node/http-client.ts';
import { waitFor } from '../../support/node/wait.ts';
import { CephCluster } from '../../support/storage/ceph-cluster.ts';
import { inGuest } from '../../support/vm/serial-shell.ts';

const mib = 1024 ** 2;

describe('import from a stand-in for Proxmox VE', { timeout: 400_000 }, () => {
  const base = '/nodes/pveto/import-assistant';
  let pve: PveStandIn;
  let source: ContainerLab;
  let target: ContainerLab;

  const vm = ({ node }: ContainerLab, vmid: number) => `${node.path}/qemu/${vmid}`;
  const configOf = (lab: ContainerLab, vmid: number) =>
    lab.admin.get<Record<string, string>>(`${vm(lab, vmid)}/config`);
  const statusOf = async (lab: ContainerLab, vmid: number) =>
    (await lab.admin.get<{ status: string }>(`${vm(lab, vmid)}/status/current`)).status;
  const diskOf = async (lab: ContainerLab, vmid: number, key: string) =>
    join(lab.node.dataDir, 'storage/images', (await configOf(lab, vmid))[key]?.split(/[:,]/)[1] ?? '');

  /** The guest ignores a shutdown request until acpid has opened the power button. */
  function waitForBoot({ node }: ContainerLab, vmid = 100) {
    const openFiles = () =>
      inGuest(node.guestSocket(vmid, 'serial0'), 'ls -l /proc/$(pidof acpid)/fd', 10).catch(() => '');
    return waitFor(async () => (await openFiles()).includes('event'), { timeout: 200, what: 'the boot' });
  }
  async function waitUntilDone(id: string): Promise<ImportQueueEntry> {
    let entry: ImportQueueEntry | undefined;
    const check = async () => {
      entry = (await target.admin.get<ImportQueueEntry[]>(`${base}/queue`)).find((row) => row.id === id);
      if (entry?.state === 'failed') throw new Error(`${entry.step}: ${entry.problem}`);
      return entry?.state === 'done' && entry;
    };
    return waitFor(check, { timeout: 300, every: 500, what: () => JSON.stringify(entry) });
  }
  async function runImport(
    action: string,
    guest: number,
    options: Parameters = {},
  ): Promise<ImportQueueEntry> {
    const [id = ''] = await target.admin.call<string[]>('POST', `${base}/queue`, {
      source: 'old',
      guest,
      action,
      ...options,
    });
    return waitUntilDone(id);
  }
  async function revert({ id }: ImportQueueEntry): Promise<void> {
    await target.admin.call('POST', `${base}/queue/${id}/revert`, { confirm: 1 });
    await waitUntilDone(id);
  }

  beforeAll(async () => {
    pve = await startPveStandIn('pvefrom');
    source = pve.lab;
    target = await openContainerLab('pveto', {});
    for (const { admin } of [source, target])
      await admin.call('PUT', '/storage/local', { content: 'images,rootdir,vztmpl,snippets,backup' });
    await target.admin.call('PUT', `${base}/sources/old`, pve.settings);
  }, 400_000);
  afterAll(async () => {
    await Promise.all([target?.close(), pve?.stop()]);
  }, 120_000);

  test('shows both fingerprints and refuses a wrong password', async () => {
    const { type, server, port, fingerprint, 'ssh-port': sshPort, 'host-key': hostKey } = pve.settings;
    expect(await target.admin.get(`${base}/identify`, { type, server, port, 'ssh-port': sshPort })).toEqual({
      fingerprint,
      'host-key': hostKey,
    });
    await expect(
      target.admin.call('PUT', `${base}/sources/other`, { ...pve.settings, password: 'wrong' }),
    ).rejects.toThrow('rejected the login');
  });

  test('moves a running container through a broken connection, and reverts it', async () => {
    await source.create(200, { unprivileged: 1, onboot: 1, mp0: 'local:0.1,mp=/data,backup=0' });
    await source.admin.call('POST', '/cluster/backup', { id: 'nightly', schedule: '2099-01-01', all: 1 });
    const nightly = () => source.admin.get('/cluster/backup/nightly');
    await source.power(200, 'start');
    await source.inside(
      200,
      'dd if=/dev/urandom of=/data/file bs=1M count=60 && busybox chown 33:34 /data/file; touch /old',
    );
    const inspect = 'busybox md5sum /data/file; stat -c %u:%g /data/file; ls /old 2>&1 || true';
    const { pid } = await source.admin.get<{ pid: number }>(`${source.node.path}/lxc/200/status/current`);
    const ofHost = `/proc/${pid}/root/data/of-host`;
    await writeFile(ofHost, '', { mode: 0o600 });
    await expect(runImport('cutover', 200)).rejects.toThrow("cannot read its file '/data/of-host'");
    expect(await source.status(200)).toMatchObject({ status: 'running' });
    const [refused] = await target.admin.get<ImportQueueEntry[]>(`${base}/queue`);
    await target.admin.call('DELETE', `${base}/queue/${refused?.id}`);
    await rm(ofHost);
    // The checks before the copy read up to 32 MiB of each volume.
    pve.ssh.link.cutAt = 80 * mib;
    expect(await runImport('precopy', 200)).toMatchObject({ kept: 1, vmid: 200 });
    expect(pve.ssh.link.cutAt).toBe(Infinity);
    expect(await source.status(200)).toMatchObject({ status: 'running', pid });
    // Neither the size nor the time of the file reveals this change.
    await source.inside(
      200,
      'cd /data; touch -r file time; echo new | dd of=file conv=notrunc; touch -r time file; rm time /old',
    );
    const expected = await source.inside(200, inspect);
    const [before, logins] = [pve.ssh.link.received, pve.ssh.link.connections];
    const entry = await runImport('cutover', 200);
    // One for the request, and one for its task.
    expect(pve.ssh.link.connections - logins).toBe(2);
    const log = await target.admin.get(
      `${target.node.path}/tasks/${encodeURIComponent(entry.upid ?? '')}/log`,
    );
    expect(JSON.stringify(log)).toContain('mp0: copying the remaining files');
    expect(JSON.stringify(log)).not.toContain('could be checked');
    // The checks read up to 32 MiB of the volume twice.
    expect(pve.ssh.link.received - before).toBeLessThan((64 + 16) * mib);
    expect(await target.inside(200, inspect)).toBe(expected);
    expect(await target.config(200)).toMatchObject({ onboot: 1, unprivileged: 1 });
    expect(await source.config(200)).toMatchObject({ onboot: 0, lock: 'migrate' });
    expect(await nightly()).toMatchObject({ exclude: '200' });
    expect(await source.status(200)).toMatchObject({ status: 'stopped' });

    await writeFile(join(pve.configFolder, 'user.cfg'), 'pool:moved::200,201::\n', { flag: 'a' });
    await target.node.cli('ryokan', 'import', 'settings', '--source', 'old', '--only', 'pools');
    expect(await target.admin.get('/pools/moved')).toMatchObject({ members: [{ vmid: 200 }] });

    await revert(entry);
    expect(await target.status(200)).toMatchObject({ status: 'stopped' });
    expect(await source.config(200)).toMatchObject({ onboot: 1 });
    expect(await nightly()).not.toHaveProperty('exclude');
    expect(await source.inside(200, inspect)).toBe(expected);
    await target.node.cli('pct', 'unlock', '200');
  });

  test('reads only the changed files of a container after its shutdown, and misses none', async () => {
    await source.create(220, { unprivileged: 1, mp0: 'local:0.1,mp=/data' });
    await source.power(220, 'start');
    const { pid } = await source.admin.get<{ pid: number }>(`${source.node.path}/lxc/220/status/current`);
    const data = `/proc/${pid}/root/data`;
    const odd = '#宿 [*]\\#101\n';
    const prepare = `cd "$1"; mkdir a b; echo aaa >a/file; echo bbb >b/file; echo old >"$2"; echo old >mapped
      echo same >"same$2"; echo same >same; ln same same-link; touch -d @1000 a/file b/file "$2"; chown -R 100000:100000 a b "$2" mapped same*`;
    await run('sh', ['-ec', prepare, 'sh', data, odd]);
    // The source runs this in place of rsync. It records the files whose content the last pass compares, and changes
    // files without a trace in their size or mtime as soon as the comparison of the running container has ended.
    const shared = await mkdtemp('/tmp/rysync-');
    await chmod(shared, 0o777);
    await chmod(pve.ssh.etc, 0o755);
    const wrapper = join(pve.ssh.etc, 'home/rsync');
    await writeFile(join(shared, 'odd'), `${odd}.`, { mode: 0o644 });
    await writeFile(
      wrapper,
      `#!/bin/bash
      [[ $3 =~ ^-[a-zA-Z]*c[a-zA-Z]*\\. ]] || exec /usr/bin/rsync "$@"
      [[ $* = *--one-file-system* ]] || exec /usr/bin/rsync "$@" < <(tee -a ${shared}/requests)
      /usr/bin/rsync "$@" || exit
      [[ \${!#} = */data/ ]] || exit 0
      cd ${data}; odd=$(<${shared}/odd); odd=\${odd%.}
      mv a c; mv b a; mv c b; echo new >"$odd"; touch -d @1000 "$odd"; touch ${shared}/compared
      until [ -e ${shared}/written ]; do sleep 0.1; done`,
      { mode: 0o755 },
    );
    // Only the first write to a mapped page updates the times of its file.
    const writer = `import mmap, os, sys, time
with open(sys.argv[1], 'r+b') as file, mmap.mmap(file.fileno(), 0) as page:
    page[:3] = b'one'
    os.utime(sys.argv[1], (1000, 1000))
    while not os.path.exists(sys.argv[2] + '/compared'): time.sleep(0.1)
    page[:3] = b'two'
os.utime(sys.argv[1], (1000, 1000)) if os.stat(sys.argv[1]).st_mtime != 1000 else None
open(sys.argv[2] + '/written', 'w')`;
    try {
      const writing = run('/usr/bin/python3', ['-c', writer, join(data, 'mapped'), shared], {
        timeout: 200_000,
      });
      // A file is compared again if it has changed just before the comparison.
      await sleep(3000);
      await Promise.all([runImport('cutover', 220), writing]);
      expect(await target.inside(220, 'cd /data; cat a/file b/file ?宿* mapped; stat -c %h same')).toBe(
        'bbb\naaa\nnew\ntwo\n2',
      );
      const requests = await readFile(join(shared, 'requests'), 'utf8');
      expect(requests).toContain('a/file\0');
      expect(requests).not.toMatch(/same|busybox/);
    } finally {
      await rm(wrapper);
      await rm(shared, { recursive: true });
      await source.node.cli('pct', 'unlock', '220');
    }
  });

  test('starts a container only with the data of its bind mounts, which it copies or attaches', async () => {
    await source.create(210, { unprivileged: 1 });
    await writeFile(join(source.folder, 'file'), 'copied\n');
    await writeFile(join(target.folder, 'file'), 'attached\n');
    const mounts = ['--mp0', `${source.folder},mp=/one`, '--mp1', `${source.folder},mp=/two`];
    await source.node.cli('pct', 'set', '210', ...mounts);
    await source.power(210, 'start');
    await expect(runImport('cutover', 210)).rejects.toThrow('without some of its data');
    expect(await source.status(210)).toMatchObject({ status: 'running' });
    const edits = ['--copy', 'mp0', '--set', 'mp0=local:0.1', '--set', `210:mp1=${target.folder}`];
    await target.node.cli('ryokan', 'import', 'cutover', 'old', '210', ...edits);
    expect(await target.inside(210, 'cat /one/file /two/file')).toBe('copied\nattached');
    expect((await target.config(210)).mp0).toMatch(/^local:210\/.*backup=1/);
    await source.node.cli('pct', 'unlock', '210');
  });

  test('copies a VM with its EFI and TPM state, firewall and snippet through a broken connection', async () => {
    const snippets = (lab: ContainerLab) => join(lab.node.dataDir, 'storage/snippets');
    await mkdir(snippets(source), { recursive: true });
    await writeFile(join(snippets(source), 'user.yml'), '#cloud-config\n');
    await source.admin.run('POST', `${source.node.path}/qemu`, {
      vmid: 101,
      bios: 'ovmf',
      efidisk0: 'local:1,efitype=4m',
      tpmstate0: 'local:1,version=v2.0,format=raw',
      scsi0: 'local:0.125,format=raw',
      ide2: 'local:cloudinit',
      cicustom: 'user=local:snippets/user.yml',
    });
    await writeFile(await diskOf(source, 101, 'scsi0'), randomBytes(96 * mib), { flag: 'r+' });
    await writeFile(await diskOf(source, 101, 'tpmstate0'), randomBytes(4096), { flag: 'r+' });
    await writeFile(
      join(pve.configFolder, 'firewall/cluster.fw'),
      '[ALIASES]\noffice 192.0.2.0/24\n[group web]\nIN ACCEPT -source office\n',
    );
    await writeFile(join(pve.configFolder, 'firewall/101.fw'), '[RULES]\nGROUP web\n');
    const [plan] = await target.admin.call<ImportGuestPlan[]>('POST', `${base}/sources/old/plan`, {
      guest: 101,
    });
    expect(plan?.notes.filter(({ level }) => level === 'blocker' || level === 'omitted')).toEqual([]);

    pve.ssh.link.cutAt = 80 * mib;
    const { upid = '' } = await runImport('cutover', 101);
    const log = await target.admin.get(`${target.node.path}/tasks/${encodeURIComponent(upid)}/log`);
    expect(JSON.stringify(log)).toMatch(/scsi0: resuming after [1-9]/);
    for (const key of ['scsi0', 'efidisk0', 'tpmstate0'])
      await run('qemu-img', ['compare', await diskOf(source, 101, key), await diskOf(target, 101, key)]);
    const { smbios1, cicustom = '' } = await configOf(target, 101);
    expect(await configOf(source, 101)).toMatchObject({ smbios1 });
    expect(await readFile(join(snippets(target), cicustom.replace(/.*\//, '')), 'utf8')).toBe(
      '#cloud-config\n',
    );
    expect(await target.admin.get(`${vm(target, 101)}/firewall/rules`)).toMatchObject([
      { action: 'ACCEPT', source: 'guest/dc-office' },
    ]);
  });

  test('keeps the cloud-init instance ID and the autostart of an unnamed VM under a new VMID', async () => {
    const drives = { scsi0: 'local:0.01', ide2: 'local:cloudinit' };
    await source.admin.run('POST', `${source.node.path}/qemu`, { vmid: 102, onboot: 1, ...drives });
    await source.admin.call('PUT', `${vm(source, 102)}/cloudinit`);
    const metaData = (lab: ContainerLab, vmid: number) =>
      lab.admin.get<string>(`${vm(lab, vmid)}/cloudinit/dump`, { type: 'meta' });
    const [original = ''] = (await metaData(source, 102)).split('\n');
    await runImport('cutover', 102, { 'vmid-map': '102=152' });
    expect(await configOf(target, 152)).toMatchObject({ onboot: 1, 'ci-instance': expect.any(String) });
    await target.admin.call('PUT', `${vm(target, 152)}/cloudinit`);
    expect((await readFile(await diskOf(target, 152, 'ide2'))).includes(original)).toBe(true);
    await target.admin.call('PUT', `${vm(target, 152)}/config`, { ciuser: 'admin' });
    expect(await metaData(target, 152)).not.toContain(original);
  });

  test('rehearses a VM while it runs, moves it on top of that copy, and reverts it', async () => {
    const { disk } = await buildTinyGuest(testCacheDir());
    const drive = `local:0,import-from=${disk},format=qcow2`;
    await source.node.cli(
      'qm',
      'create',
      '100',
      '--memory',
      '256',
      '--serial0',
      'socket',
      '--virtio0',
      drive,
      '--boot',
      'order=virtio0',
    );
    await source.admin.run('POST', `${vm(source, 100)}/status/start`);
    const pid = await source.node.guestPid(100);
    expect(await runImport('rehearsal', 100, { marker: 'ryokan-guest: ready', timeout: 240 })).toMatchObject({
      booted: 1,
      screenshot: 1,
    });
    expect(await source.node.guestPid(100)).toBe(pid);
    expect(await source.admin.get(`${vm(source, 100)}/snapshot`)).toMatchObject([{ name: 'current' }]);

    await waitForBoot(source);
    const entry = await runImport('cutover', 100, { start: 0 });
    const log = await target.admin.get(
      `${target.node.path}/tasks/${encodeURIComponent(entry.upid ?? '')}/log`,
    );
    expect(JSON.stringify(log)).toMatch(
      /while it is running.*virtio0: comparing.*shutting down.*virtio0: comparing/,
    );
    await run('qemu-img', [
      'compare',
      await diskOf(source, 100, 'virtio0'),
      await diskOf(target, 100, 'virtio0'),
    ]);
    await target.admin.run('POST', `${vm(target, 100)}/status/start`);
    await waitForBoot(target);
    expect(await statusOf(source, 100)).toBe('stopped');
    await revert(entry);
    expect([await statusOf(source, 100), await statusOf(target, 100)]).toEqual(['running', 'stopped']);
  });

  test('moves a writing VM within one Ceph pool through a snapshot, and leaves no snapshot behind', async () => {
    const ceph = await CephCluster.start('ceph');
    try {
      const [config, keyring] = [join(pve.ssh.etc, 'ceph.conf'), join(pve.ssh.etc, 'keyring')];
      await writeFile(keyring, ceph.keyring);
      await writeFile(config, `[global]\nmon_host = v2:${ceph.monitor}\nkeyring = ${keyring}\n`);
      const storage = { storage: 'ceph', type: 'rbd', pool: 'ceph', content: 'images' };
      for (const { node } of [source, target])
        await node.addStorage({ ...storage, monhost: ceph.monitor, keyring: ceph.keyring });
      const { disk } = await buildTinyGuest(testCacheDir());
      await source.node.cli(
        ...['qm', 'create', '130', '--memory', '256', '--serial0', 'socket', '--boot', 'order=virtio0'],
        ...['--virtio0', `ceph:0,import-from=${disk}`, '--virtio1', 'ceph:0.0625'],
      );
      await source.admin.run('POST', `${vm(source, 130)}/status/start`);
      await waitForBoot(source, 130);
      const write = 'dd if=/dev/urandom of=/dev/vdb bs=4k count=1 seek=$((RANDOM % 16384)) conv=fsync';
      await inGuest(
        source.node.guestSocket(130, 'serial0'),
        `${write} && (while ${write}; do sleep 1; done >/dev/null 2>&1 &)`,
        30,
      );
      const entry = await runImport('cutover', 130, { start: 0 });
      const log = await target.admin.get(
        `${target.node.path}/tasks/${encodeURIComponent(entry.upid ?? '')}/log`,
      );
      expect(JSON.stringify(log)).toMatch(
        /shutting down.*virtio1: copying the changes.*virtio1: [1-9].* updated.*is now guest.*virtio1: comparing/,
      );
      const imageOf = async (lab: ContainerLab, vmid: number, key: string) =>
        `ceph/${(await configOf(lab, vmid))[key]?.split(/[:,]/)[1]}`;
      for (const key of ['virtio0', 'virtio1']) {
        const images = [await imageOf(source, 130, key), await imageOf(target, entry.vmid, key)];
        expect(new Set(images).size).toBe(2);
        await run('qemu-img', ['compare', ...images.map((image) => `rbd:${image}:conf=${config}`)]);
        const { stdout } = await run('rbd', ['-c', config, 'snap', 'ls', images[0] ?? '']);
        expect(stdout).toBe('');
        // A lock that the copy has left behind would stall the first write of the new guest.
        expect((await run('rbd', ['-c', config, 'lock', 'ls', images[1] ?? ''])).stdout).toBe('');
      }
      expect(await configOf(source, 130)).toMatchObject({ lock: 'migrate' });
      await source.node.cli('qm', 'unlock', '130');
      await source.admin.run('DELETE', vm(source, 130));
      await target.admin.run('DELETE', vm(target, entry.vmid));
    } finally {
      await source.node.cli('qm', 'stop', '130', '--skiplock').catch(() => {});
      await ceph.stop();
    }
  });
});

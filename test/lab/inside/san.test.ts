/**
 * Runs in the node of test/lab/san.test.ts. The tests build on each other. Each protocol gets a storage and a volume
 * group of its own name. The second node is san-peer.ts.
 */

import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import type { SanReport } from '@ryokan/api/methods/storage/san.ts';
import { beforeAll, describe, expect, it } from 'vitest';
import { membersPath } from '../../../packages/server/src/cluster/members-document.ts';
import { GuestWatch } from '../../../packages/server/src/guests/qemu/monitor/guest-watch.ts';
import { connectQmp } from '../../../packages/server/src/guests/qemu/qmp/client.ts';
import {
  assertCanDisconnect,
  listControllers,
  listIscsiTargets,
} from '../../../packages/server/src/procedures/san/connections.ts';
import { growStorage } from '../../../packages/server/src/procedures/san/grow.ts';
import { probe } from '../../../packages/server/src/procedures/san/probe.ts';
import { rescan } from '../../../packages/server/src/procedures/san/rescan.ts';
import { setUpSan } from '../../../packages/server/src/procedures/san/setup.ts';
import {
  createDefinition,
  updateDefinition,
} from '../../../packages/server/src/storage/core/config/definitions.ts';
import { volumeGroups } from '../../../packages/server/src/storage/core/config/scan.ts';
import { ensureVolumeGroupOnLun } from '../../../packages/server/src/storage/hardware/disks/group-on-lun.ts';
import { applyMultipath } from '../../../packages/server/src/storage/hardware/san/apply.ts';
import { sanPathsCheck } from '../../../packages/server/src/storage/hardware/san/health.ts';
import { updateEntry } from '../../../packages/server/src/storage/hardware/san/multipath-config.ts';
import { assertNoQueuedWrites } from '../../../packages/server/src/storage/hardware/san/outage.ts';
import { readReport } from '../../../packages/server/src/storage/hardware/san/report.ts';
import { twoNodeChecks } from '../../../packages/server/src/storage/testing/conformance-two-nodes.ts';
import { driverConformance } from '../../../packages/server/src/storage/testing/driver-conformance.ts';
import { lvm } from '../../../packages/server/src/storage/tools/lvm.ts';
import { retryWhile } from '../../../packages/server/src/util/wait-until.ts';
import { sleep } from '../../support/node/wait.ts';
import { context, openStore, services, sh, storage, store, subjectOf, task } from './san-node.ts';
import { client, onArray, onPeer, peer, peerAccess } from './san-remote.ts';

const { node } = context;
const protocols = ['iscsi', 'nvmeof'] as const;
const wwids = {
  iscsi: (lun: number) => `36001405${lun}`.padEnd(33, '0'),
  nvmeof: (lun: number) => `uuid.00000000-0000-4000-8000-00000000000${lun}`,
};
const targets = { iscsi: 'iqn.2003-01.org.example:disks', nvmeof: 'nqn.2014-08.org.example:disks' };
const portals = { iscsi: '192.0.2.11', nvmeof: '192.0.2.11,192.0.2.12' };
const disk = 'vm-200-disk-0';

const eventually = (check: () => Promise<unknown>) =>
  retryWhile(() => true, check, { timeoutMs: 180_000, intervalMs: 2000 });
const forBoth = (script: string) => `for p in ${protocols.join(' ')}; do\n${script}\ndone`;
const setUp = (transport: (typeof protocols)[number], lun: number, options = {}) =>
  setUpSan(
    services,
    {
      node,
      storage: transport,
      transport,
      portal: portals[transport],
      target: targets[transport],
      wwid: wwids[transport](lun),
      ...options,
    },
    client,
    task,
  );

/** Drops this node's packets to these portals, and restores the others. */
const cut = (...hosts: number[]) =>
  onArray(
    `nft 'destroy table ip cut; table ip cut { chain input { type filter hook input priority 0; ${hosts.map((host) => `ip saddr 192.0.2.2 ip daddr 192.0.2.${host} drop;`).join(' ')} }; }'`,
  );

const waitForState = (state: string) =>
  eventually(async () => {
    const used = (await readReport(services)).luns.filter((lun) => lun['used-by-storage']);
    expect(used.map((lun) => lun.state)).toEqual([state, state]);
  });

const lunsOfPeer = async () =>
  (await onPeer<SanReport>('report')).luns.filter((lun) => lun['used-by-storage']);

async function setTimeouts(retry: string, seconds: number): Promise<void> {
  await updateEntry(store, { wwid: wwids.iscsi(2), 'no-path-retry': retry }, [], context);
  await updateDefinition(context, 'nvmeof-base', { values: { 'fast-io-fail-tmo': seconds }, remove: [] });
  await applyMultipath(services);
}

/** Runs a command on the array for the backing store of each disk, in which the disk starts at `$start`. */
async function onBackingStores(command: string): Promise<string> {
  const tables = await sh(forBoth('dmsetup table $p-vm--200--disk--0'));
  const [iscsi, nvme] = tables.split('\n').map((table) => Number(table.split(' ').at(-1)) * 512);
  return onArray(`disk=/dev/loop2 start=${iscsi}; ${command}; disk=/srv/nvmeof2 start=${nvme}; ${command}`);
}

async function prepareDisks(): Promise<void> {
  await applyMultipath(services);
  for (const group of protocols) {
    if ((await storage.list(group)).length > 0) await storage.path(`${group}:${disk}`);
    else await storage.allocate(group, { vmid: 200, format: 'raw', size: 8 * 1024 ** 2 });
  }
}

const readDisks = () => onBackingStores('dd if=$disk bs=1 skip=$start count=3 status=none');

/** Cuts all paths and kills a guest that has written "ooo". Its new instance on the second node then writes "nnn". */
async function queueWrites(): Promise<void> {
  await waitForState('optimal');
  await sh(
    forBoth(`mkdir -p /sys/fs/cgroup/200; rm -f /run/$p.{in,out}; mkfifo /run/$p.in
    qemu-io -f raw --nocache --aio=native /dev/$p/${disk} <>/run/$p.in &>/run/$p.out &
    echo $! >/sys/fs/cgroup/200/cgroup.procs
    until grep -qs 'qemu-io>' /run/$p.out; do kill -0 $!; sleep 1; done`),
  );
  await cut(11, 12);
  await waitForState('failed');
  await sh(forBoth("echo 'write -P 111 0 4k' >/run/$p.in"));
  await eventually(() =>
    sh(forBoth(`grep ' 1$' /sys/block/$(basename $(realpath /dev/$p/${disk}))/inflight`)),
  );
  await sh('echo 1 >/sys/fs/cgroup/200/cgroup.kill');
  for (const group of protocols) await peerAccess(group).poke(disk, 0, 'n'.charCodeAt(0));
}

beforeAll(async () => {
  await openStore();
  const nodes = { [node]: { id: 1 }, [peer]: { id: 2 } };
  await store.commit([], [{ path: membersPath, text: JSON.stringify({ name: 'san', version: 1, nodes }) }]);
});

describe('setup:', () => {
  it('recognizes VMFS, refuses it without a confirmation and leaves no connection behind', async () => {
    const { luns = [] } = await probe(services, { node, portal: portals.nvmeof, transport: 'nvmeof' });
    expect(luns.map(({ usage, detail }) => detail ?? usage).sort()).toEqual(['VMFS, gpt, PMBR', 'unused']);
    await expect(setUp('iscsi', 2)).rejects.toThrow('VMware datastore');
    expect([...listIscsiTargets(services), ...listControllers(services)]).toEqual([]);
  });

  it('erases a confirmed LUN and adds shared LVM on it to both nodes', async () => {
    await sh("echo '# of the administrator' >/etc/multipath.conf");
    await setUp('iscsi', 2, { erase: wwids.iscsi(2) });
    await setUp('nvmeof', 2, { erase: wwids.nvmeof(2), 'snapshot-as-volume-chain': true });
    await waitForState('optimal');
    expect(await lunsOfPeer()).toMatchObject([{ state: 'optimal' }, { state: 'optimal' }]);
    expect(listIscsiTargets(services)).toMatchObject([{ state: 'logged-in' }, { state: 'logged-in' }]);
    expect(listControllers(services)).toMatchObject([{ namespaces: 2 }, { namespaces: 2 }]);
    expect(await sh('cat /etc/multipath.conf')).toBe('# of the administrator');
  });

  it('finds a volume group on a LUN with two paths and no multipath device', async () => {
    await ensureVolumeGroupOnLun(storage, `iscsi-base:0.0.1.scsi-${wwids.iscsi(1)}`, 'plain');
    await expect(sh('vgs plain')).rejects.toThrow('not found');
    await createDefinition(context, 'lvm', 'plain', { vgname: 'plain', nodes: node });
  });

  it('still finds that group if its LUN gets a multipath entry while a volume is active', async () => {
    await lvm('lvcreate', ['--yes', '--size', '4M', '--name', 'busy', 'plain']);
    await sh(`multipath -a ${wwids.iscsi(1)} || grep -q ${wwids.iscsi(1)} /etc/multipath/wwids`);
    expect(await lvm('vgs', ['--noheadings', '--options', 'vg_name', 'plain'])).toContain('plain');
    await lvm('lvremove', ['--yes', 'plain/busy']);
    await sh(`sed -i /${wwids.iscsi(1)}/d /etc/multipath/wwids`);
  });

  it('extends the storages after their LUNs have grown', async () => {
    await onArray(`truncate --size 512M /srv/{iscsi,nvmeof}2; losetup --set-capacity /dev/loop2
      echo 1 | tee /sys/kernel/config/nvmet/subsystems/*/namespaces/2/revalidate_size`);
    for (const protocol of protocols) await growStorage(services, protocol, client, task);
    expect(await sh('vgs --noheadings --options vg_size iscsi nvmeof')).toMatch(/^50\d.00m\s+50\d.00m$/);
    expect((await lunsOfPeer()).map(({ size }) => size)).toEqual([2 ** 29, 2 ** 29]);
  });
});

describe('conformance:', () => {
  for (const group of protocols)
    driverConformance(
      group,
      async () => ({ ...subjectOf(group), onOtherNode: (work) => work(peerAccess(group)) }),
      [twoNodeChecks],
    );
});

describe('outage:', () => {
  beforeAll(prepareDisks);

  it('loses no write while each path is cut in turn, and reports the lost path', async () => {
    const flags = constants.O_WRONLY | constants.O_SYNC;
    const files = await Promise.all(protocols.map((group) => open(`/dev/${group}/${disk}`, flags)));
    let [written, isWriting] = ['', true];
    const writer = (async () => {
      for (; isWriting; await sleep(500)) {
        const block = `${written.length}\n`.padStart(4096, '.');
        await Promise.all(files.map((file) => file.write(block, written.length)));
        written += block;
      }
    })();
    for (const host of [11, 12]) {
      await cut(host);
      await waitForState('degraded');
      const before = written.length;
      await eventually(async () => expect(written.length).toBeGreaterThan(before + 4096));
      expect(JSON.stringify(await sanPathsCheck(services).run())).toContain('has 1 of 2 paths');
      const controller = listControllers(services).find(({ state }) => state === 'live')?.controller ?? '';
      await expect(assertCanDisconnect({ node, controller })).rejects.toThrow('no other working path');
      await cut();
      await waitForState('optimal');
    }
    isWriting = false;
    await writer;
    for (const file of files) await file.close();
    const stored = await onBackingStores(
      `dd if=$disk bs=4096 skip=$((start / 4096)) count=${written.length / 4096} status=none`,
    );
    expect(stored === written + written).toBe(true);
  });

  it('pauses a VM while all paths are down, and continues it afterwards', async () => {
    // Writes itself to the second sector of both disks with the BIOS, and halts.
    const write = (drive: string) => `b80103bb007cb90200ba${drive}00cd13`;
    const bootSector = `${`31c08ec0${write('80')}${write('81')}faf4`.padEnd(1020, '0')}55aa`;
    const text = protocols.map((group, index) => `virtio${index}: ${group}:${disk}\n`).join('');
    await store.commit([], [{ path: `nodes/${node}/qemu-server/200.conf`, text }]);
    await setTimeouts('fail', 1);
    const drives = protocols.flatMap((group, index) => [
      `-blockdev host_device,node-name=drive-virtio${index},filename=/dev/${group}/${disk},cache.direct=on,aio=native`,
      `-device virtio-blk-pci,id=virtio${index},drive=drive-virtio${index},werror=stop,rerror=stop`,
    ]);
    await sh(`echo ${bootSector} | busybox xxd -r -p | dd of=/dev/iscsi/${disk} conv=fsync
      qemu-system-x86_64 -nodefaults -display none -m 16 -S -daemonize -qmp unix:/run/qmp,server=on,wait=off ${drives.join(' ')}`);
    const qmp = await connectQmp('/run/qmp', { timeout: 120_000 });
    const watch = new GuestWatch(services, 200, qmp, () => {});
    try {
      await cut(11, 12);
      await qmp.execute('cont');
      await waitForState('failed');
      await eventually(async () => {
        await watch.refresh();
        expect(`${watch.qmpstatus} ${watch.warning}`).toMatch(/^io-error .*continues automatically/);
      });
      await cut();
      await eventually(async () => {
        await watch.refresh();
        const stored = await onBackingStores('od -An -v -tx1 -j $((start + 512)) -N 512 $disk');
        expect([watch.qmpstatus, stored.replace(/\s/g, '')]).toEqual(['running', bootSector.repeat(2)]);
      });
    } finally {
      await qmp.execute('quit').catch(() => {});
      await cut();
    }
  });

  it('stays responsive and keeps a killed guest while its writes are queued', async () => {
    const handOver = (group: string) => assertNoQueuedWrites(services, [{ volid: `${group}:${disk}` }]);
    await sh(
      'vgs local || { truncate --size 64M /srv/local; vgcreate local $(losetup --find --show /srv/local); }',
    );
    await setTimeouts('queue', -1);
    await queueWrites();
    try {
      const refusals = protocols.map((group) =>
        expect(handOver(group)).rejects.toThrow('may still hold writes'),
      );
      expect(await volumeGroups()).toEqual([{ vg: 'local' }]);
      await Promise.all(refusals);
      for (const group of protocols)
        await expect(subjectOf(group).driver.release?.(200)).rejects.toThrow('no working path');
      expect(await sh('cat /sys/fs/cgroup/200/cgroup.events')).toContain('populated 1');
      expect(await readDisks()).toBe('nnnnnn');
    } finally {
      await cut();
    }
    for (const group of protocols) await eventually(() => handOver(group));
    await eventually(async () => expect(await readDisks()).toBe('oooooo'));
  });
});

describe('fencing:', () => {
  it('queues the writes of a guest under HA', async () => {
    await prepareDisks();
    await setTimeouts('queue', -1);
    const query = (request: string) =>
      sh(
        `perl -e 'socket(S, 1, 1, 0) && connect(S, pack("S Z*", 1, "/run/guard")) or die; syswrite(S, "${request}\\n"); print <S>'`,
      );
    // The test plays the heartbeat process. `!` is the method `reset`.
    await sh(`modprobe softdog; mkfifo /run/heartbeat; sync
      /checkout/dist/ryokan-guard serve /run/guard /dev/watchdog 600000 15 /sys/fs/cgroup -- sh -c 'cat 3<&0 <> /run/heartbeat' &>/run/guard.log &`);
    await eventually(() => query('guests 200!'));
    await sh('echo sent $(cut -d. -f1 /proc/uptime)000000000 >/run/heartbeat');
    await eventually(async () => expect(await query('status')).toContain('"alive"'));
    await queueWrites();
  });
});

describe('reset:', () => {
  it('reconnects, and has discarded the queued writes', async () => {
    await cut();
    await prepareDisks();
    await waitForState('optimal');
    expect(await sh(forBoth(`head --bytes 3 /dev/$p/${disk}`))).toBe('nnnnnn');
  });

  it('creates a multipath device for every LUN with managed-multipath', async () => {
    await updateDefinition(context, 'iscsi-base', { values: { 'managed-multipath': true }, remove: [] });
    const volid = `iscsi-base:0.0.1.dm-uuid-mpath-${wwids.iscsi(1)}`;
    expect((await storage.list('iscsi-base')).map((volume) => volume.volid)).toContain(volid);
    await rescan(services, task);
    expect(await sh(`pvs ${await storage.path(volid)}`)).toContain('plain');
  });
});

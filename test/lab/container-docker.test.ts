/**
 * Runs Debian 13's Docker in an unprivileged container, on Debian 13's kernel, LXC and AppArmor. The emulated machine has
 * no node, whose start would take most of the time. It gets the LXC config and seccomp policy that a node generates.
 */

import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { noSwitches, switchChanges } from '@ryokan/api/methods/lxc/lxc-switches.ts';
import { stackScript, stagingFolder } from '@ryokan/api/schema/images/stack.ts';
import { afterAll, beforeAll, expect, onTestFailed, test } from 'vitest';
import { featuresOf, requireLxcConfig } from '../../packages/server/src/guests/lxc/config.ts';
import { stagingDir } from '../../packages/server/src/guests/lxc/host-input.ts';
import { idRanges } from '../../packages/server/src/guests/lxc/ids.ts';
import { lxcText } from '../../packages/server/src/guests/lxc/lxc-config.ts';
import { seccompText } from '../../packages/server/src/guests/lxc/seccomp.ts';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { withStagedFiles } from '../../packages/server/src/launch/stack/staging.ts';
import { composeUp } from '../../packages/server/src/launch/stack/start.ts';
import { ensureDockerImage } from '../support/images/docker-image.ts';
import { dockerMachineImage } from '../support/lab/docker/image.ts';
import { waitFor } from '../support/node/wait.ts';
import { runInGuest } from '../support/vm/guest-agent.ts';
import { type RawQemu, startRawQemu } from '../support/vm/raw-qemu.ts';

let directory: string;
let qemu: RawQemu;
const stepSeconds = 600;
const testTimeoutMs = 1_500_000;
const container = '--name 100 --lxcpath /run/lxc-lab';

const onMachine = (script: string) => runInGuest(qemu.agentPath, `set -e\n${script}`, stepSeconds, 1000);
const inside = (script: string) =>
  onMachine(`lxc-attach ${container} -- sh -ec "$(cat <<'END'\n${script}\nEND\n)" </dev/null`);

beforeAll(async () => {
  const image = await dockerMachineImage();
  directory = await mkdtemp('/tmp/ryokan-docker-');
  const disk = `file=${join(image, 'root.ext4')},format=raw,snapshot=on,cache=unsafe`;
  const [stackRoot, stackDisk] = [join(directory, 'stack'), join(directory, 'stack.ext4')];
  await mkdir(stackRoot);
  await run('tar', ['-xf', await ensureDockerImage(), '--numeric-owner', '-C', stackRoot]);
  await run('mke2fs', ['-q', '-t', 'ext4', '-d', stackRoot, stackDisk, '2G']);
  qemu = await startRawQemu({
    directory,
    memory: 1536,
    args: [
      // See debian-machine.ts for the CPU features.
      ...['-cpu', 'max,-cx16,-la57,-erms,-smap,-mpx,-pku', '-smp', '1', '-kernel', join(image, 'kernel')],
      '-append',
      'console=ttyS0 root=/dev/nvme0n1 rootwait rw quiet mitigations=off init_on_alloc=0 norandmaps init=/lab-init',
      ...['-drive', `if=none,id=root,${disk}`, '-device', 'nvme,serial=root,drive=root'],
      ...['-drive', `if=virtio,${disk}`, '-drive', `if=virtio,file=${stackDisk},format=raw,cache=unsafe`],
    ],
  });
  const responds = () => {
    qemu.assertRunning();
    return onMachine('echo up').catch(() => undefined);
  };
  await waitFor(responds, { timeout: 300, every: 2000, what: 'the machine' }).catch(
    async (error: unknown) => {
      throw new Error(`${String(error)}\n${await qemu.serialLog()}`);
    },
  );
  await onMachine(`apparmor_parser --replace /etc/apparmor.d/usr.bin.lxc-start
    mkdir -p ${stagingDir}/root /run/lxc-lab/100
    mount -o X-mount.idmap=b:0:100000:65536 /dev/vda ${stagingDir}/root`);
}, 2_400_000);

afterAll(async () => {
  await qemu?.kill();
  if (directory) await rm(directory, { recursive: true });
});

async function start(options: Readonly<Record<string, string>>): Promise<void> {
  const config = requireLxcConfig({ unprivileged: '1', memory: '1024', ...options }, 100);
  const text = lxcText(config, {
    vmid: 100,
    cgroup: 'ryokan/100',
    cgroupVersion: 2,
    countsSwap: true,
    ids: idRanges(config),
    mounts: [],
    netDevices: [],
    devices: [],
    lxcfs: ['/proc/meminfo', '/proc/cpuinfo', '/proc/uptime'],
    seccomp: '/run/lxc-lab/100/seccomp',
    apparmor: true,
  });
  const policy = seccompText({ keyctl: featuresOf(config).keyctl === true, isPrivileged: false });
  onTestFailed(async () => {
    const journal = `lxc-attach ${container} -- journalctl --no-pager --lines 15 </dev/null`;
    console.log(await onMachine(`dmesg | tail -n 30; tail /run/lxc.log; ${journal} || true`));
  }, 120_000);
  await onMachine(`lxc-stop ${container} --kill || true
    while pgrep -f '^.lxc monitor'; do sleep 1; done
    cat >/run/lxc-lab/100/config <<'END'\n${text}END
    cat >/run/lxc-lab/100/seccomp <<'END'\n${policy}END
    lxc-start ${container} --rcfile /run/lxc-lab/100/config --daemon --logfile /run/lxc.log >/dev/null 2>&1`);
}

const withDocker = (isRoot: boolean) =>
  switchChanges({ unprivileged: '1' }, { ...noSwitches, docker: true }, isRoot);

async function startDocker(): Promise<void> {
  await inside(`until systemctl is-active --quiet basic.target; do sleep 5; done
    systemctl start docker
    docker import /srv/image.tar busybox`);
}

test(
  'the Docker switch runs a confined Docker container with a sysctl and a published port',
  async () => {
    await start(withDocker(true));
    await startDocker();
    // runc reopens /proc to write a sysctl, which the AppArmor profile of older LXC versions denies.
    await inside(`docker run --detach --name web --publish 127.0.0.1:8080:80 --memory 64m \
      --sysctl net.ipv4.ip_unprivileged_port_start=0 busybox /bin/busybox httpd -f -h /`);
    expect(await inside('sleep 3; busybox wget -qO- http://127.0.0.1:8080/')).toBe('served');
    // Inside its own AppArmor namespace, the container sees itself as unconfined.
    const server = 'pid=$(pidof -s busybox); stat -c %u /proc/$pid; cat /proc/$pid/attr/current';
    expect(await onMachine(server)).toMatch(/^100000\nlxc-100_.*\((?:enforce|mixed)\)$/);
    expect(await inside("docker inspect --format '{{.Driver}}' web; docker rm --force web")).toBe(
      'overlay2\nweb',
    );
  },
  testTimeoutMs,
);

test(
  'Docker also runs with the features that users other than root@pam may set',
  async () => {
    await start(withDocker(false));
    await startDocker();
    expect(await inside('docker run --rm busybox /bin/busybox echo ran')).toBe('ran');
  },
  testTimeoutMs,
);

test(
  'a container without nesting can neither mount /sys again nor open an AF_ALG socket',
  async () => {
    await start({ entrypoint: '/usr/bin/sleep 3600' });
    expect(
      await inside('busybox mount -t tmpfs none /mnt; busybox mount -t tmpfs none /sys 2>&- || echo denied'),
    ).toBe('denied');
    const openSocket = `perl -e 'print socket(S, 38, 5, 0) ? "opened" : $! + 0'`;
    expect([await onMachine(openSocket), await inside(openSocket)]).toEqual(['opened', '97']);
  },
  testTimeoutMs,
);

const compose = `services:
  web:
    image: busybox
    command: /bin/busybox httpd -f -h /www
    init: true
    ports: ["8080:80"]
    volumes: [./www:/www:ro]
    healthcheck: { test: [CMD, /bin/busybox, wget, -qO-, "http://127.0.0.1/"], interval: 10s, retries: 30 }
`;

// This replaces the root file system, so it comes last.
test(
  "a stack of the product's image checks staged files, starts, and returns after a boot",
  async () => {
    await onMachine(`lxc-stop ${container} --kill || true
      umount ${stagingDir}/root
      mount /dev/vdb /mnt; cp /srv/image.tar /mnt/srv; umount /mnt
      mount -o X-mount.idmap=b:0:100000:65536 /dev/vdb ${stagingDir}/root`);
    await start(withDocker(false));
    await startDocker();
    const inStack = (script: string) => inside(stackScript(script)[2] ?? '');
    const folder = `${stagingFolder}/new`;
    await inStack(
      `mkdir -p ${folder}/www; cd ${folder}; echo stack >www/index.html; printf %s '${compose}' >compose.yaml`,
    );
    expect(await inStack(withStagedFiles({ folder }, 'docker compose config'))).toContain(
      'source: /srv/stack/www',
    );
    await inStack(`mv ${folder}/* .; ${composeUp} --wait 2>&1`);
    const fetchPage = 'until curl -fs http://127.0.0.1:8080/; do sleep 5; done';
    expect(await inside(fetchPage)).toBe('stack');
    expect(await onMachine('cat /proc/$(pidof -s busybox)/attr/current')).toMatch(
      /^lxc-100_.*\((?:enforce|mixed)\)$/,
    );
    await inside('sync');
    await start(withDocker(false));
    expect(await inside(fetchPage)).toBe('stack');
  },
  testTimeoutMs,
);

/**
 * Repeats the journey of a stack on Debian 13's kernel, where AppArmor confines the guest and cgroup v2 limits it.
 * The nodes are installed from the package. The test host is the registry, and the other computer in their network.
 */
import { cp } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, test, vi } from 'vitest';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { type DockerRegistry, startDockerRegistry } from '../support/containers/docker-registry.ts';
import { notesCompose, notesFiles, writeFiles } from '../support/containers/stack-project.ts';
import { nginxImage, postgresImage } from '../support/images/application-images.ts';
import { ensureDockerImage } from '../support/images/docker-image.ts';
import { KvmMachine, outsideAddress } from '../support/lab/kvm/machine.ts';
import { waitFor } from '../support/node/wait.ts';

vi.setConfig({ testTimeout: 7_200_000, hookTimeout: 3_600_000 });

let machine: KvmMachine;
let registry: DockerRegistry;
const [firstAddress, otherAddress] = ['192.0.2.2', '192.0.2.4'];
const onOther = '--data /var/lib/other';
const addNas = 'pvesm add dir nas --path /srv/nas --content backup';

/** Checks that run every second would take the whole emulated CPU. */
const compose = notesCompose.replaceAll('interval: 1s', 'interval: 20s, start_interval: 10s');
const writeProject = (files: Record<string, string>) => writeFiles(join(machine.shared, 'wiki'), files);

async function notes(address: string, text = ''): Promise<string> {
  const [program, ...prefix] = machine.networkPrefix;
  const curl = ['curl', '-fsS', '--noproxy', '*', '--max-time', '300'];
  return (
    await run(program, [...prefix, ...curl, `http://${address}:8080/notes?${text}`], { timeout: 310_000 })
  ).stdout;
}

async function expectConfinedDatabase(): Promise<void> {
  const database =
    'pid=$(pgrep --oldest --exact postgres); stat -c %u /proc/$pid; cat /proc/$pid/attr/current';
  expect(await machine.run(database)).toMatch(/^1\d{5}\nlxc-\d+_.*\((?:enforce|mixed)\)$/);
}

beforeAll(async () => {
  const image = dirname(await ensureDockerImage());
  machine = await KvmMachine.start();
  registry = await startDockerRegistry({ enter: machine.networkPrefix, onAllAddresses: true });
  await registry.push(await nginxImage(), 'nginx:stable');
  await registry.push(await postgresImage(1), 'postgres:17');
  const host = registry.host.replace('127.0.0.1', outsideAddress);
  await writeProject({
    ...notesFiles,
    'compose.yaml': compose,
    '.env': `REGISTRY=${host}\nDB_REGISTRY=${host}\nDB_PASSWORD=secret\n`,
  });
  await cp(image, join(machine.shared, 'stack-image'), { recursive: true });
  if ((await machine.run('command -v ryokan || true')) === '') await machine.installPackages();
  await machine.run(`mkdir -p ${image} /srv/nas
    cp /shared/stack-image/* ${image}
    ip route replace default via ${outsideAddress}
    ryokan registry set ${host} --insecure`);
});

afterAll(async () => {
  await registry?.stop();
  await machine?.release();
});

beforeEach(({ onTestFailed }) =>
  onTestFailed(async () => {
    const logs = 'dmesg | grep DENIED | tail; journalctl -n 12; tail -n 10 /var/lib/ryokan/log/lxc/*.log';
    console.error(await machine.run(`${logs} || true`).catch(String));
  }),
);

test('a stack starts with one command, and takes a row from another computer', async () => {
  expect(await machine.run('ryokan launch /shared/wiki/compose.yaml wiki --nat --disk 3')).toMatch(
    /^web +running .* 192\.0\.2\.2:8080 -> 80/m,
  );
  expect(await notes(firstAddress, 'first')).toBe('first\n');
});

test('its database runs confined, as an unprivileged user of the node', async () => {
  await expectConfinedDatabase();
});

test('it goes back from a broken update, with its data', async () => {
  const migration = "psql -h db -U postgres -c ''drop table notes''; echo the migration has failed; exit 3";
  await writeProject({ 'compose.yaml': compose.replace('trap exit TERM', migration) });
  const output = await machine.run('ryokan apply wiki /shared/wiki/compose.yaml || echo refused');
  expect(output).toMatch(/previous state again: the service 'app' has exited \(exit code 3\)/);
  expect(output).toMatch(/DROP TABLE\n {2}the migration has failed.*refused$/s);
  expect(await notes(firstAddress)).toBe('first\n');
});

test('its backup is restored on another node', async () => {
  await machine.run(`${addNas}
    ryokan backup wiki --storage nas
    ryokan stop wiki --force
    ip netns add other
    ip link add other type veth peer name eth0 netns other
    ip link set other master vmbr0 up
    ip -n other link set lo up
    ip -n other link set eth0 up
    ip -n other address add ${otherAddress}/24 dev eth0
    ip -n other route add default via ${outsideAddress}
    ip netns exec other sh -ec 'mount -t cgroup2 cgroup2 /sys/fs/cgroup
      mount -t securityfs securityfs /sys/kernel/security
      ryokan up --detach --with-nat-bridge --node other ${onOther} >/dev/null'`);
  await machine.run(`${addNas} ${onOther}
    pct restore 300 nas:backup/$(basename /srv/nas/dump/*.tar.zst) ${onOther}`);
  expect(await machine.run(`pct config 300 ${onOther}`)).toMatch(/^stack: /m);
});

test('the restored stack starts there, with the row', async () => {
  await machine.run(`pct set 300 --net0 name=eth0,bridge=vmbr0,ip=dhcp ${onOther}
    ryokan start wiki ${onOther}`);
  const isHealthy = async () =>
    /"service": ?"healthy"/.test(await machine.run(`ryokan list --output-format json ${onOther}`));
  await waitFor(isHealthy, { timeout: 3600, every: 60_000, what: 'the services' });
  await machine.run(`ryokan apply wiki --forward ${onOther}`);
  expect(await notes(otherAddress)).toBe('first\n');
  await expectConfinedDatabase();
  await machine.run(`ryokan stop wiki --force ${onOther}; ryokan down ${onOther}`);
});

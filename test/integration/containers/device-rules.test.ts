/** Raw device rules on cgroup v2, where LXC enforces them with a BPF program. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';

let lab: ContainerLab;

beforeAll(async () => {
  lab = await openContainerLab('ctdev', { natBridge: true, onlyCgroup2: true });
});
afterAll(() => lab?.close());

const tun = 'lxc.mount.entry: /dev/net/tun dev/net/tun none bind,create=file';
const devices = 'net/tun null zero urandom ptmx';

test.each([
  [100, 1, 'allow', devices],
  [101, 0, 'allow', devices],
  [102, 1, 'deny', 'null zero urandom ptmx'],
])(
  'CT %i (unprivileged: %i) keeps its standard devices with a rule to %s a device',
  async (vmid, unprivileged, rule, open) => {
    await lab.create(vmid, { unprivileged });
    const path = `/nodes/${lab.node.name}/lxc/${vmid}/document`;
    const { text } = JSON.parse((await lab.node.cli('pvesh', 'get', path, '--output-format', 'json')).stdout);
    await lab.node.cli(
      'pvesh',
      'set',
      path,
      '--text',
      `${text}lxc.cgroup2.devices.${rule}: c 10:200 rwm\n${tun}\n`,
    );
    await lab.power(vmid, 'start');
    const script = `for name in ${devices}; do (: </dev/$name) 2>&- && printf '%s ' $name; done; true`;
    expect(await lab.inside(vmid, script)).toBe(open);
  },
);

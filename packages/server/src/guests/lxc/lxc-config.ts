/**
 * Generates the LXC config of a container from its guest config and the resources that the host has prepared.
 * There are no other inputs, so golden tests cover the result. See lxc.container.conf(5) for the keys.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { type LxcConfig, type LxcNet, lxcNetFields } from '@ryokan/api/schema/lxc-config.ts';
import { msg } from '@ryokan/api/text.ts';
import { defaultHostname, featuresOf, fieldsOfKey } from './config.ts';
import { innerCgroup, type LxcHost, lxcfsRoot, stagingDir } from './host-input.ts';
import { cgroupLimits } from './limits.ts';
import { type Line, parseRawLines, translateRawLines } from './raw-lines.ts';

/**
 * Post-stop hook that records how the container exited. On a reboot, it fails on purpose so that LXC does not
 * restart the container. The node restarts it instead, with pending changes applied and new network devices.
 */
const endHook = `sh -c 'echo "$LXC_TARGET" > "\${LXC_CONFIG_FILE%/config}.ended"; test "$LXC_TARGET" != reboot'`;

/** Device numbers that every container may use: tty, null and random devices, pseudoterminals and FUSE. */
const defaultDevices = '1:3 1:5 1:7 1:8 1:9 5:0 5:1 5:2 136:* 10:229'.split(' ');

const nodeConsole = '5:1';

/** Capabilities dropped from privileged containers to protect the host. */
const droppedCapabilities = 'mac_admin mac_override sys_time sys_module sys_rawio';

/** Returns the LXC config, with one `lxc.key = value` line per setting. */
export function lxcText(config: LxcConfig, host: LxcHost): string {
  const lines: Line[] = [
    ...basics(config, host),
    ...identity(config, host),
    ...limits(config, host),
    ...terminals(config),
    ...mounts(config, host),
    ...netDevices(config, host),
  ];
  // On Proxmox VE, a raw line cannot clear the volumes, the devices or the files of lxcfs.
  const essential = lines.filter(([key]) => key === 'mount.entry' || key === 'hook.post-stop');
  return [...lines, ...translateRawLines(config.lxc, host, essential)]
    .map(([key, value]) => `lxc.${key} = ${requireSingleLine(key, String(value))}\n`)
    .join('');
}

function basics(config: LxcConfig, host: LxcHost): Line[] {
  return [
    ['arch', config.arch ?? 'amd64'],
    ['uts.name', config.hostname ?? defaultHostname(host.vmid)],
    ['rootfs.path', `${stagingDir}/root`],
    ['init.cmd', config.entrypoint ?? '/sbin/init'],
    ...(config.env?.split('\0') ?? []).map((variable): Line => ['environment', variable]),
    ['hook.post-stop', endHook],
    ['cgroup.relative', 0],
    ['cgroup.dir.monitor', `${host.cgroup}-monitor`],
    ['cgroup.dir.container', host.cgroup],
    ['cgroup.dir.container.inner', innerCgroup],
    ...(config.debug ? ([['log.level', 'TRACE']] as const) : []),
  ];
}

/** Returns the ID mapping and the security settings. */
function identity(config: LxcConfig, host: LxcHost): Line[] {
  const unprivileged = host.ids.length > 0;
  return [
    ...host.ids.flatMap(({ container, host: first, count, kind }): Line[] => [
      ...(kind === 'group' ? [] : ([['idmap', `u ${container} ${first} ${count}`]] as const)),
      ...(kind === 'user' ? [] : ([['idmap', `g ${container} ${first} ${count}`]] as const)),
    ]),
    ['seccomp.profile', host.seccomp],
    ...(host.apparmor ? appArmor(config) : []),
    ...(unprivileged ? [] : ([['cap.drop', droppedCapabilities]] as const)),
    ...deviceRules(config, host),
  ];
}

/**
 * Returns the device cgroup rules. Root in a user namespace cannot create device nodes, so an unprivileged
 * container has only the configured devices. Such a container needs rules only if one of its devices is
 * read-only, because a device node's owner and mode do not prevent root from writing.
 */
function deviceRules(config: LxcConfig, { ids, devices, cgroupVersion }: LxcHost): Line[] {
  const numbersOf = (rule: string) => rule.split(' ')[1];
  const readOnly = devices.filter((rule) => !rule.endsWith('rwm')).map(numbersOf);
  const omitted = [...readOnly, ...(config.console === false ? [nodeConsole] : [])];
  // On cgroup v2, LXC denies every device that has no rule as soon as one rule exists. Without this default, a raw line
  // that allows /dev/net/tun would therefore block /dev/null.
  if (ids.length > 0 && readOnly.length === 0)
    return cgroupVersion === 1 ? [] : [['cgroup2.devices.allow', 'a']];
  const cgroup = cgroupVersion === 1 ? 'cgroup.devices' : 'cgroup2.devices';
  return [
    [`${cgroup}.deny`, 'a'],
    [`${cgroup}.allow`, 'c *:* m'],
    [`${cgroup}.allow`, 'b *:* m'],
    ...defaultDevices
      .filter((numbers) => !omitted.includes(numbers))
      .map((numbers): Line => [`${cgroup}.allow`, `c ${numbers} rwm`]),
    ...devices.map((rule): Line => [`${cgroup}.allow`, rule]),
  ];
}

/** Returns the AppArmor settings. LXC generates a separate profile for each container. */
function appArmor(config: LxcConfig): Line[] {
  const { nesting, mount } = featuresOf(config);
  // No rule can override a denial, so it is omitted if raw lines choose the profile or allow nesting.
  const isOwnChoice = parseRawLines(config.lxc).some(
    ([key, value]) => key === 'apparmor.profile' || (key === 'apparmor.allow_nesting' && value === '1'),
  );
  // A writable instance of /proc or /sys would let the container change the owners and modes of the node's files.
  const deniedMounts = nesting || isOwnChoice ? [] : ['/proc/', '/sys/'];
  return [
    ['apparmor.profile', 'generated'],
    ...(nesting ? ([['apparmor.allow_nesting', 1]] as const) : []),
    ...deniedMounts.map((path): Line => ['apparmor.raw', `deny mount -> ${path},`]),
    ...(mount?.split(';').filter(Boolean) ?? []).map(
      (type): Line => ['apparmor.raw', `mount fstype=${type.trim()},`],
    ),
  ];
}

function limits(config: LxcConfig, host: LxcHost): Line[] {
  const prefix = host.cgroupVersion === 1 ? 'cgroup' : 'cgroup2';
  return cgroupLimits(config, host).map(([file, value]) => [`${prefix}.${file}`, value]);
}

function terminals(config: LxcConfig): Line[] {
  return [
    ['tty.max', config.tty ?? 2],
    ['pty.max', 1024],
    ...(config.console === false ? ([['console.path', 'none']] as const) : []),
  ];
}

function mounts(config: LxcConfig, host: LxcHost): Line[] {
  const features = featuresOf(config);
  const sys = features.force_rw_sys ? 'sys:rw' : 'sys:mixed';
  const entries: string[] = [
    '/sys/fs/fuse/connections sys/fs/fuse/connections none bind,optional',
    // Bind-mount debugfs, because systemd would otherwise try to mount it, which fails without host root
    // privileges. The container cannot read this bind mount.
    ...(host.ids.length > 0 ? ['/sys/kernel/debug sys/kernel/debug none bind,optional'] : []),
    ...host.lxcfs.map((path) => `${lxcfsRoot}${path} ${path.slice(1)} none bind,optional`),
    // A nested runtime can mount /proc and /sys only if a fully visible instance of each already exists. With
    // AppArmor's allow_nesting, LXC adds these mounts itself.
    ...(features.nesting && !host.apparmor
      ? ['proc dev/.lxc/proc proc create=dir,optional', 'sys dev/.lxc/sys sysfs create=dir,optional']
      : []),
    // Programs expect /dev/shm, and there is no init system to mount it.
    ...(config.entrypoint === undefined || config.entrypoint === '/sbin/init'
      ? []
      : ['shm dev/shm tmpfs rw,nosuid,nodev,create=dir']),
    ...(features.fuse ? ['/dev/fuse dev/fuse none bind,create=file,optional'] : []),
    ...host.mounts.map(({ source, target, options, kind }) => {
      const bind = kind === 'dir' ? 'rbind' : 'bind';
      const all = [bind, ...options, `create=${kind}`].join(',');
      return `${escaped(source)} ${escaped(target.replace(/^\/+/, ''))} none ${all}`;
    }),
  ];
  return [
    ['mount.auto', `cgroup:mixed proc:mixed ${sys}`],
    ...entries.map((entry): Line => ['mount.entry', `${entry} 0 0`]),
  ];
}

/** Escapes whitespace and backslashes as octal sequences, as fstab(5) requires. */
const escaped = (path: string): string =>
  path.replace(/[\s\\]/g, (char) => `\\${char.charCodeAt(0).toString(8).padStart(3, '0')}`);

function netDevices(config: LxcConfig, host: LxcHost): Line[] {
  // The flag brings up the loopback device, which an application does not do itself.
  if (host.netDevices.length === 0)
    return [
      ['net.0.type', 'empty'],
      ['net.0.flags', 'up'],
    ];
  return host.netDevices.flatMap(({ index, device, mtu }): Line[] => {
    const key = `net${index}` as 'net0';
    const netDevice = fieldsOfKey(lxcNetFields, key, config[key] ?? '');
    return [
      [`net.${index}.type`, 'phys'],
      [`net.${index}.link`, device],
      [`net.${index}.name`, netDevice.name],
      ...(netDevice.hwaddr ? ([[`net.${index}.hwaddr`, netDevice.hwaddr]] as const) : []),
      [`net.${index}.mtu`, mtu],
      ...(netDevice['host-managed'] ? addresses(index, netDevice) : []),
      // `link_down` takes down only the host end of the veth pair, so the container end loses its carrier.
      // The container end must stay up so that it can have a gateway.
      [`net.${index}.flags`, 'up'],
    ];
  });
}

/**
 * Returns the static addresses of a host-managed device. LXC must set them, because nothing inside the
 * container configures such a device.
 */
function addresses(index: number, { ip, gw, ip6, gw6 }: LxcNet): Line[] {
  const isStatic = (text: string | undefined): text is string => text?.includes('/') === true;
  return [
    ...(isStatic(ip) ? ([[`net.${index}.ipv4.address`, ip]] as const) : []),
    ...(isStatic(ip) && gw ? ([[`net.${index}.ipv4.gateway`, gw]] as const) : []),
    ...(isStatic(ip6) ? ([[`net.${index}.ipv6.address`, ip6]] as const) : []),
    ...(isStatic(ip6) && gw6 ? ([[`net.${index}.ipv6.gateway`, gw6]] as const) : []),
  ];
}

/** Throws if a value contains a line break, which would inject a config line. */
function requireSingleLine(key: string, value: string): string {
  if (!/[\n\r\0]/.test(value)) return value;
  throw new RyokanError('parameter', msg`[lxc.lineBreak] ${key}: the value must not contain a line break`, {
    context: { key },
  });
}

/** Host name, name servers and time zone, which most systems keep in the same places. */

import { realpathSync } from 'node:fs';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { readTextIfPresent } from '../../../host/files.ts';
import { type NameService, nodeNameService } from '../../../host/net/resolv-conf.ts';
import { aroundSection, outsideSection, withSection } from './marked-section.ts';
import type { ContainerSetup } from './setup.ts';
import type { Step } from './step.ts';

/** The first label of the host name, which the kernel and hostname(5) have. */
export const shortName = ({ hostname }: ContainerSetup): string => hostname.split('.')[0] || 'localhost';

/** DNS servers and search domains: the container's own settings, else those of the node. */
export function nameServiceOf({ nameserver, searchdomain }: ContainerSetup): NameService {
  const node = nodeNameService();
  return {
    servers: nameserver === undefined ? node.servers : splitList(nameserver),
    search: searchdomain === undefined ? node.search : splitList(searchdomain),
  };
}

/** Every name by which the container finds itself, the full ones first. */
function hostNames(config: ContainerSetup): string[] {
  const { hostname } = config;
  if (hostname.includes('.')) return [hostname, shortName(config)];
  return [...nameServiceOf(config).search.map((domain) => `${hostname}.${domain}`), shortName(config)];
}

/** /etc/hostname, hostname(5). The Red Hat family stores the full name there, the others its first label. */
export const hostnameFile: Step = ({ files, config, ostype }) => {
  const full = ostype === 'centos' || ostype === 'fedora';
  files.write('/etc/hostname', `${full ? config.hostname : shortName(config)}\n`);
  if (full && files.has('/etc/sysconfig/network')) {
    files.edit('/etc/sysconfig/network', (text) => withVariable(text, 'HOSTNAME', config.hostname));
  }
};

/** Sets a variable of a shell file, in its place when it is there already. */
export function withVariable(text: string, name: string, value: string): string {
  const line = new RegExp(`^${name}=.*$`, 'm');
  if (line.test(text)) return text.replace(line, () => `${name}=${value}`);
  return `${text}${text === '' || text.endsWith('\n') ? '' : '\n'}${name}=${value}\n`;
}

/**
 * /etc/hosts, hosts(5): the container resolves its own name to the static address of its first network device.
 * `localhost` belongs to our section unless somebody defined it outside: Proxmox VE stores it there, too, so that a
 * container from there has it nowhere else.
 */
export const hostsFile: Step = ({ files, config }) => {
  const [first] = config.nets;
  const [address = '127.0.1.1'] = [first?.ip, first?.ip6].flatMap((one) =>
    one?.includes('/') ? [one.slice(0, one.indexOf('/'))] : [],
  );
  files.edit('/etc/hosts', (text) => {
    const own = outsideSection(text);
    const local = ['127.0.0.1', '::1'].filter(
      (loopback) => !own.split('\n').some((line) => line.trim().split(/\s+/)[0] === loopback),
    );
    const lines = [
      ...local.map((loopback) => `${loopback} localhost.localnet localhost\n`),
      `${address} ${hostNames(config).join(' ')}\n`,
    ];
    return withSection(text, lines.join(''), 'bottom');
  });
};

/** /etc/resolv.conf, resolv.conf(5). */
export const resolvConf: Step = ({ files, config }) => {
  const own = config.nameserver !== undefined || config.searchdomain !== undefined;
  const { servers, search } = nameServiceOf(config);
  const content = [
    ...(search.length > 0 ? [`search ${search.join(' ')}\n`] : []),
    ...servers.map((server) => `nameserver ${server}\n`),
  ].join('');
  const path = '/etc/resolv.conf';
  if (files.tree.kind(path, false) === 'link') {
    // A link into /run belongs to a resolver in the container. It uses the servers that DHCP or routers announce, so it
    // stays unless nothing announces any, or the configuration names some.
    const announced =
      config.nets.length === 0 ||
      config.nets.some(({ ip, ip6 }) => ip === 'dhcp' || /^(dhcp|auto)$/.test(ip6 ?? ''));
    if (!own && announced) return;
    if (!files.isIgnored(path)) files.tree.write(path, files.tree.read(path) ?? '', { replaceLink: true });
  }
  files.edit(path, withoutSettings);
  files.setSection(path, content, 'top');
};

/** The template's own servers go: resolv.conf(5) asks in order, and the first three only. */
const withoutSettings = (text: string): string =>
  aroundSection(text, (part) => part.replace(/^[ \t]*(nameserver|search|domain)\b.*\n?/gm, ''));

const zones = '/usr/share/zoneinfo';

/** /etc/localtime, localtime(5), and Debian's /etc/timezone where there is one. */
export const timezone: Step = ({ files, config, log }) => {
  if (config.timezone === undefined) return;
  const zone = config.timezone === 'host' ? hostZone() : config.timezone;
  if (zone === undefined) return;
  if (!files.has(`${zones}/${zone}`)) {
    log(
      msg(
        'lxc.timeZoneMissing',
      )`the container does not have the time zone '${zone}' (is its package tzdata missing?); its time zone is not changed`,
    );
    return;
  }
  if (!files.isIgnored('/etc/localtime')) files.tree.link('/etc/localtime', `${zones}/${zone}`);
  if (files.has('/etc/timezone')) files.write('/etc/timezone', `${zone}\n`);
};

function hostZone(): string | undefined {
  const named = readTextIfPresent('/etc/timezone')?.trim();
  if (named) return named;
  try {
    return /\/zoneinfo\/(?:posix\/|right\/)?(.+)$/.exec(realpathSync('/etc/localtime'))?.[1];
  } catch {
    return 'UTC';
  }
}

/** Formats that are specific to container configs. Importing this module registers them. */
import { msg } from '../text.ts';
import { checkFormat, defineFormat, notValid, splitList } from './formats.ts';
import './qemu-formats.ts';
import { isIp, isIpv6 } from '../ip-syntax.ts';

defineFormat('pve-lxc-mp-string', (text) => {
  // With `..`, a mount could escape the container, or a bind mount could escape an allowed directory.
  if (/(^|\/)\.\.(\/|$)/.test(text)) return msg`[format.parentInPath] '..' is not allowed in a path`;
  return /[\s\\]/.test(text) && !text.startsWith('/')
    ? msg`[format.blankInVolume] only an absolute path may contain spaces`
    : undefined;
});
defineFormat('pve-lxc-dev-string', (text) => {
  if (/(^|\/)\.\.?(\/|$)/.test(text))
    return msg`[format.dotsInDevice] '.' and '..' are not allowed in a device path`;
  return /^\/dev\/\S+$/.test(text) ? undefined : msg`[format.devicePath] a device path starts with /dev/`;
});
defineFormat('lxc-ip-with-ll-iface', (text) => {
  const [address = '', zone] = text.split('%');
  if (zone !== undefined)
    return isIpv6(address) && /^fe80:/i.test(address) && /^[\w.-]{1,15}$/.test(zone)
      ? undefined
      : msg`[format.zone] only a link-local IPv6 address can name an interface`;
  return isIp(address) ? undefined : notValid(msg`[format.ipAddress] IP address`);
});
defineFormat('lxc-ip-with-ll-iface-list', (text) => {
  if (text === 'host') return undefined;
  return splitList(text)
    .map((address) => checkFormat('lxc-ip-with-ll-iface', address))
    .find((problem) => problem !== undefined);
});
defineFormat('pve-ct-timezone', (text) =>
  text === 'host' || /^[A-Za-z0-9_+-]+(?:\/[A-Za-z0-9_+-]+)*$/.test(text)
    ? undefined
    : notValid(msg`[format.timeZone] time zone such as Asia/Tokyo, or 'host'`),
);

/** The name in `NAME=value` in a container. Images such as Elasticsearch take settings from names with dots and hyphens. */
export const variableNamePattern = '\\w[\\w.-]*';
export const variablePattern = `${variableNamePattern}=[^\\x00-\\x08\\x0b\\x0c\\x0e-\\x1F\\x7F]*`;

export const variableName = (variable: string): string => variable.split('=', 1)[0] ?? '';

/** Returns one variable per name. As in Docker, the last value counts. */
export const distinctVariables = (variables: readonly string[]): string[] => [
  ...new Map(variables.map((variable) => [variableName(variable), variable])).values(),
];

export const hasLineBreak = (variable: string): boolean => /[\n\r]/.test(variable);

export const isVariable = (text: string): boolean => new RegExp(`^${variablePattern}$`).test(text);

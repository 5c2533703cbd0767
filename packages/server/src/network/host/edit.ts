/**
 * Edits individual interfaces in /etc/network/interfaces using API fields. Lines unrelated to a changed field
 * are preserved as written.
 */
import { ParameterError } from '@ryokan/api/errors.ts';
import { prefixOf } from '@ryokan/api/ip-address.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { nodeNetworkCreate } from '@ryokan/api/methods/network/node-network.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import type { AddressMethod, InterfaceType } from '@ryokan/api/schema/network.ts';
import { msg } from '@ryokan/api/text.ts';
import escapeStringRegexp from 'escape-string-regexp';
import type { IfaceStanza, InterfacesFile } from '../interfaces-file.ts';
import {
  acceptRaCommand,
  definitionsIn,
  type InterfaceDefinition,
  isOfFamily,
  type OptionField,
  optionKeys,
  portsOf,
  stanzasOf,
} from './definition.ts';

/** Fields that callers can set. Interface lists may be separated by spaces or commas. */
export type InterfaceFields = Partial<Omit<ParamsOf<typeof nodeNetworkCreate>, 'node' | 'iface'>>;

/**
 * Pattern for the ports of running guests. ifupdown2 removes every bridge port that is neither listed nor
 * matched by this pattern.
 */
export const guestPortPattern = '^(tap|veth|fwpr)';

const exists = () => new ParameterError({ iface: msg`[network.ifaceExists] interface already exists` });
const missing = () => new ParameterError({ iface: msg`[network.ifaceMissing] interface does not exist` });

/** Returns `type`, or throws if it is a type that only SDN can create. */
function requireDefinableType(type: NonNullable<InterfaceFields['type']>): InterfaceType {
  if (type === 'vnet' || type === 'fabric' || type === 'unknown')
    throw new ParameterError({
      type: msg`[network.typeUnsupported] interfaces of type '${type}' cannot be defined here`,
    });
  return type;
}

const isDefined = (file: InterfacesFile, iface: string): boolean => file.ifaces(iface).length > 0;

/** Maximum interface name length that the kernel accepts. */
const maxNameLength = 15;

/** Adds an interface. Throws ParameterError if it is already defined or the fields are invalid. */
export function addInterface(file: InterfacesFile, iface: string, fields: InterfaceFields): void {
  if (isDefined(file, iface)) throw exists();
  if (iface.length > maxNameLength)
    throw new ParameterError({
      iface: msg`[network.nameTooLong] names of network interfaces have at most ${maxNameLength} characters`,
    });
  const type = requireDefinableType(fields.type ?? 'eth');
  file.addIface({ name: iface, family: 'inet', method: 'manual' }, defaultOptions(type));
  setFields(file, iface, type, fields);
  if (type === 'vlan') assertVlanComplete(file, iface, fields);
  joinBridge(file, iface, type, fields.ovs_bridge);
  if (type === 'OVSBridge') definePorts(file, iface);
}

/**
 * Throws if the VLAN's parent device or ID is missing. The name can supply both (`eno1.5`) or only the ID
 * (`vlan5`).
 */
function assertVlanComplete(file: InterfacesFile, iface: string, fields: InterfaceFields): void {
  if (definitionsIn(file).some((definition) => definition.iface === iface && definition.type === 'vlan'))
    return;
  throw new ParameterError(
    fields['vlan-raw-device'] === undefined
      ? { 'vlan-raw-device': msg`[network.vlanNoDevice] specify the interface that carries the VLAN` }
      : { 'vlan-id': msg`[network.vlanNoId] specify the VLAN ID` },
  );
}

/**
 * Updates an interface. If it is a physical interface that the file does not define yet, the definition is
 * created first. `removed` lists the fields to reset to their defaults.
 */
export function changeInterface(
  file: InterfacesFile,
  iface: string,
  fields: InterfaceFields,
  removed: string | undefined,
  isPhysical: boolean,
): void {
  if (!isDefined(file, iface)) {
    if (!isPhysical) throw missing();
    return addInterface(file, iface, { ...fields, type: 'eth' });
  }
  const type = definitionsIn(file).find((definition) => definition.iface === iface)?.type ?? 'eth';
  if (fields.type !== undefined && fields.type !== type)
    throw new ParameterError({
      type: msg`[network.otherType] '${iface}' is of type ${type}, which cannot be changed. Remove it and create it again`,
    });
  setFields(file, iface, type, { ...cleared(removed), ...definedFields(fields) });
  if (type === 'OVSBridge') definePorts(file, iface);
}

/**
 * Removes an interface's definition. Interfaces that refer to it remain, and validation reports them before
 * the config is applied.
 */
export function removeInterface(file: InterfacesFile, iface: string): void {
  if (!isDefined(file, iface)) throw missing();
  file.setAuto(iface, false);
  for (const stanza of file.ifaces(iface)) file.removeIface(stanza);
  for (const bridge of definitionsIn(file).filter((definition) =>
    portsOf(definition.ovs_ports).includes(iface),
  ))
    setOption(
      file,
      bridge.iface,
      'ovs_ports',
      portsOf(bridge.ovs_ports)
        .filter((port) => port !== iface)
        .join(' '),
    );
}

/**
 * Adds the guest port pattern to every bridge as ifupdown2's "condone" regex. ifupdown2 then keeps the ports
 * of running guests on reload.
 */
export function keepGuestPorts(file: InterfacesFile): void {
  for (const { iface, type } of definitionsIn(file)) {
    const key = type === 'OVSBridge' ? 'ovs_ports_condone_regex' : 'bridge-ports-condone-regex';
    if (type !== 'bridge' && type !== 'OVSBridge') continue;
    if (file.ifaces(iface).every((stanza) => file.values(stanza, key).length === 0))
      setOption(file, iface, key, guestPortPattern);
  }
}

type Values = { [K in keyof InterfaceFields]: InterfaceFields[K] | null };

const definedFields = (fields: InterfaceFields): Values =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));

/**
 * Returns an object in which each field listed in `removed` is null. `address` is treated as `cidr`, which
 * also covers the netmask.
 */
function cleared(removed: string | undefined): Values {
  const names = splitList(removed ?? '').map((name) =>
    name.replace(/^address(6?)$/, 'cidr$1').replace(/^netmask6?$/, ''),
  );
  return Object.fromEntries(names.filter((name) => name !== '').map((name) => [name, null]));
}

/** Returns the default options for a new interface of a type, in their conventional order. */
function defaultOptions(type: InterfaceType): (readonly [string, string])[] {
  switch (type) {
    case 'bridge':
      return [
        ['bridge-ports', 'none'],
        ['bridge-stp', 'off'],
        ['bridge-fd', '0'],
      ];
    case 'bond':
      return [
        ['bond-slaves', 'none'],
        ['bond-miimon', '100'],
        ['bond-mode', 'balance-rr'],
      ];
    case 'OVSBridge':
    case 'OVSBond':
    case 'OVSPort':
    case 'OVSIntPort':
      return [['ovs_type', type]];
    default:
      return [];
  }
}

/**
 * Adds or removes the accept_ra command in the interface's first stanza. A separate inet6 stanza is avoided,
 * because ifupdown2 would then also wait for DHCPv6 whenever IPv4 uses DHCP.
 */
function setAcceptRouters(file: InterfacesFile, iface: string, on: boolean): void {
  for (const [at, stanza] of file.ifaces(iface).entries()) {
    const others = file.values(stanza, 'up').filter((command) => command !== acceptRaCommand);
    file.setValues(stanza, 'up', on && at === 0 ? [...others, acceptRaCommand] : others);
  }
}

function setFields(file: InterfacesFile, iface: string, type: InterfaceType, fields: Values): void {
  const isAuto = fields.method6 === 'auto';
  setFamily(file, iface, 'inet', {
    cidr: cidrOf(fields.cidr, fields.address, fields.netmask),
    gateway: fields.gateway,
    method: fields.method,
    comments: fields.comments,
  });
  setIpv6(file, iface, {
    cidr: cidrOf(fields.cidr6, fields.address6, fields.netmask6),
    gateway: fields.gateway6,
    method: isAuto ? 'manual' : fields.method6,
    comments: fields.comments6,
  });
  if (fields.method6 !== undefined || fields.cidr6) setAcceptRouters(file, iface, isAuto);
  const options: Partial<Record<OptionField, string | null>> = fields;
  for (const [field, key] of Object.entries(optionKeys) as [OptionField, string][]) {
    const value = options[field];
    if (value === undefined || (field === 'vlan-raw-device' && isNamedByParent(iface, value))) continue;
    setOption(file, iface, key, textOf(field, type, value));
  }
  if (fields.mtu !== undefined)
    setOption(file, iface, type.startsWith('OVS') ? 'ovs_mtu' : 'mtu', fields.mtu?.toString() ?? '');
  if (fields['vlan-id'] !== undefined) setVlanId(file, iface, fields['vlan-id']);
  setVlanAware(file, iface, fields);
  setOvsOptions(file, iface, fields);
  if (fields.autostart !== undefined) file.setAuto(iface, fields.autostart === true);
}

/** A name such as `eno1.5` implies the ID, so the file needs no option for it. */
function setVlanId(file: InterfacesFile, iface: string, id: number | null): void {
  const idInName = /\.(\d+)$/.exec(iface)?.[1];
  if (idInName === undefined) return setOption(file, iface, 'vlan-id', id?.toString() ?? '');
  if (id === null || id === Number(idInName)) return;
  // A handwritten stanza can override the name, and clients send back the ID that they have read.
  if (definitionsIn(file).some((other) => other.iface === iface && other['vlan-id'] === id)) return;
  throw new ParameterError({
    'vlan-id': msg`[network.vlanIdInName] the name '${iface}' implies the VLAN ID ${idInName}. Use another name for VLAN ${id}`,
  });
}

const listFields = new Set<OptionField>(['bridge_ports', 'slaves', 'ovs_ports', 'ovs_bonds', 'bridge_vids']);

/**
 * Formats a field value for the file. Lists are space-separated, and an empty bridge or bond port list
 * becomes `none`.
 */
function textOf(field: OptionField, type: InterfaceType, value: string | null): string {
  if (value !== null && !listFields.has(field)) return value;
  const list = splitList(value ?? '').join(' ');
  const empty = (field === 'bridge_ports' && type === 'bridge') || (field === 'slaves' && type === 'bond');
  return list === '' && empty ? 'none' : list;
}

/** Returns true if the name already implies the parent device, as in `eno1.5`. */
const isNamedByParent = (iface: string, parent: string | null): boolean =>
  parent !== null && new RegExp(`^${escapeStringRegexp(parent)}\\.\\d+$`).test(iface);

function cidrOf(
  cidr: string | null | undefined,
  address: string | null | undefined,
  netmask: string | number | null | undefined,
): string | null | undefined {
  if (cidr !== undefined || address === undefined || address === null) return cidr;
  if (address.includes('/') || netmask === undefined || netmask === null) return address;
  return `${address}/${prefixOf(String(netmask))}`;
}

interface FamilyValues {
  readonly cidr?: string | null | undefined;
  readonly gateway?: string | null | undefined;
  readonly method?: AddressMethod | null | undefined;
  readonly comments?: string | null | undefined;
}

/** Changes IPv6 values where they are, which may be an `inet` stanza or one without a family. */
function setIpv6(file: InterfacesFile, iface: string, values: FamilyValues): void {
  const { cidr, gateway, method, comments } = values;
  const [own, others] = [stanzasOf(file, iface, 'inet6'), stanzasOf(file, iface, 'inet')];
  const hasAddress = (stanza: IfaceStanza) => valuesOf(file, stanza, 'inet6', 'address').length > 0;
  const mixed = own.some(hasAddress) ? undefined : others.find(hasAddress);
  for (const stanza of gateway === undefined ? [] : others)
    if (stanza !== mixed) replaceValues(file, stanza, 'inet6', 'gateway', []);
  if (mixed) {
    const endsStatic = method === 'manual' || (method && method !== 'static' && method !== own[0]?.method);
    setAddressing(file, mixed, 'inet6', values, cidr === undefined ? !endsStatic : cidr !== null);
  }
  setFamily(
    file,
    iface,
    'inet6',
    mixed ? { method: method === 'static' ? 'manual' : method, comments } : values,
  );
}

function setFamily(
  file: InterfacesFile,
  iface: string,
  family: 'inet' | 'inet6',
  values: FamilyValues,
): void {
  const { cidr, gateway, comments } = values;
  if (Object.values(values).every((value) => value === undefined)) return;
  const found = stanzasOf(file, iface, family)[0];
  const others = file.ifaces(iface);
  if (!found && !cidr && !gateway && !comments && (values.method ?? 'manual') === 'manual') return;
  let stanza =
    found ?? file.addIface({ name: iface, family, method: values.method ?? 'manual' }, [], others.at(-1));
  const method = values.method ?? impliedMethod(stanza, cidr);
  // ifupdown2 also assigns the addresses of a stanza with another method, or with none.
  const keepsAddresses =
    method === stanza.method &&
    valuesOf(file, stanza, family, 'address').length > 0 &&
    (cidr === undefined ? values.method !== 'manual' : cidr !== null);
  const addressed = method === 'static' || keepsAddresses;
  if (method !== stanza.method) stanza = file.setMethod(stanza, method);
  setAddressing(file, stanza, family, values, addressed);
  if (comments !== undefined) file.setComments(stanza, withoutContinuation(comments ?? ''));
  const isEmpty = file.options(stanza).length === 0 && file.comments(stanza) === '';
  if (family === 'inet6' && method === 'manual' && isEmpty && others.some((other) => other.family === 'inet'))
    file.removeIface(stanza);
}

type Family = 'inet' | 'inet6';
type AddressKey = 'address' | 'gateway';

/** Sets the first address and gateway of one family, or removes all of them if `addressed` is false. */
function setAddressing(
  file: InterfacesFile,
  stanza: IfaceStanza,
  family: Family,
  { cidr, gateway }: FamilyValues,
  addressed: boolean,
): void {
  if (cidr !== undefined || !addressed) {
    file.setValues(stanza, 'address', addressesWithPrefix(file, stanza));
    file.setValues(stanza, 'netmask', []);
    const more = valuesOf(file, stanza, family, 'address').slice(1);
    replaceValues(file, stanza, family, 'address', cidr && addressed ? [cidr, ...more] : []);
  }
  if (gateway !== undefined || !addressed) {
    const more = valuesOf(file, stanza, family, 'gateway').slice(1);
    replaceValues(file, stanza, family, 'gateway', addressed ? [...(gateway ? [gateway] : []), ...more] : []);
  }
}

const valuesOf = (file: InterfacesFile, stanza: IfaceStanza, family: Family, key: AddressKey): string[] =>
  file.values(stanza, key).filter((value) => stanza.family === 'inet6' || isOfFamily(value, family));

/** Replaces the values of one family. Those of the other family keep their place. */
function replaceValues(
  file: InterfacesFile,
  stanza: IfaceStanza,
  family: Family,
  key: AddressKey,
  values: readonly string[],
): void {
  const [old, rest] = [valuesOf(file, stanza, family, key), [...values]];
  const replaced = file
    .values(stanza, key)
    .flatMap((value) => (old.includes(value) ? rest.splice(0, 1) : value));
  file.setValues(stanza, key, [...replaced, ...rest]);
}

/** Returns the method after a change that names none. The API reports a tunnel as `static`. */
function impliedMethod({ method }: IfaceStanza, cidr: FamilyValues['cidr']): string {
  if (cidr === undefined || method === 'tunnel') return method;
  return cidr === null ? 'manual' : 'static';
}

/** ifupdown2 pairs the `address` and `netmask` lines of a stanza by their position. */
function addressesWithPrefix(file: InterfacesFile, stanza: IfaceStanza): string[] {
  const netmasks = file.values(stanza, 'netmask');
  return file
    .values(stanza, 'address')
    .map((address, at) => cidrOf(undefined, address, netmasks[at]) ?? address);
}

/** Neutralizes trailing backslashes in a comment, which would otherwise continue it onto the next line. */
const withoutContinuation = (text: string): string =>
  text
    .split('\n')
    .map((line) => (line.endsWith('\\') ? `${line} .` : line))
    .join('\n');

/**
 * Sets an option in the stanzas that already have it, or else in the first stanza. An empty string removes the
 * option.
 */
function setOption(file: InterfacesFile, iface: string, key: string, value: string): void {
  const stanzas = file.ifaces(iface);
  const has = (stanza: IfaceStanza) => file.values(stanza, key).length > 0;
  const targets = stanzas.some(has) ? stanzas.filter(has) : stanzas.slice(0, 1);
  for (const stanza of targets) file.setValues(stanza, key, value === '' ? [] : [value]);
}

/** Sets VLAN awareness. A VLAN-aware bridge allows all VLANs unless `bridge_vids` is given. */
function setVlanAware(file: InterfacesFile, iface: string, fields: Values): void {
  const { bridge_vlan_aware: aware, bridge_vids: vids } = fields;
  if (aware === undefined) return;
  setOption(file, iface, 'bridge-vlan-aware', aware ? 'yes' : '');
  const present = definitionsIn(file).find((definition) => definition.iface === iface)?.bridge_vids;
  if (!aware) setOption(file, iface, 'bridge-vids', '');
  else if (!vids && present === undefined) setOption(file, iface, 'bridge-vids', '2-4094');
}

/** Writes `ovs_options`, which also holds the port's VLAN tag. */
function setOvsOptions(file: InterfacesFile, iface: string, fields: Values): void {
  if (fields.ovs_tag === undefined && fields.ovs_options === undefined) return;
  const present: Partial<InterfaceDefinition> =
    definitionsIn(file).find((definition) => definition.iface === iface) ?? {};
  const tag = fields.ovs_tag === undefined ? present.ovs_tag : fields.ovs_tag;
  const others = fields.ovs_options === undefined ? present.ovs_options : fields.ovs_options;
  const words = [...(tag ? [`tag=${tag}`] : []), ...(others ? [others] : [])];
  setOption(file, iface, 'ovs_options', words.join(' '));
}

/**
 * Updates the stanzas of an Open vSwitch bridge's ports. ifupdown2 attaches only ports whose own stanza
 * declares them as OVS ports.
 */
function definePorts(file: InterfacesFile, bridge: string): void {
  const all = definitionsIn(file);
  const ports = portsOf(all.find(({ iface }) => iface === bridge)?.ovs_ports);
  for (const port of ports) {
    const found = all.find(({ iface }) => iface === port);
    if (found && found.type !== 'eth') continue;
    if (!found) file.addIface({ name: port, family: 'inet', method: 'manual' }, []);
    setOption(file, port, 'ovs_type', 'OVSPort');
    setOption(file, port, 'ovs_bridge', bridge);
    file.setAuto(port, true);
  }
  const left = all.filter((definition) => definition.type === 'OVSPort' && definition.ovs_bridge === bridge);
  for (const { iface } of left.filter((definition) => !ports.includes(definition.iface))) {
    setOption(file, iface, 'ovs_type', '');
    setOption(file, iface, 'ovs_bridge', '');
  }
}

/** Adds a port to its Open vSwitch bridge's `ovs_ports`, because the bridge must list it too. */
function joinBridge(
  file: InterfacesFile,
  iface: string,
  type: InterfaceType,
  bridge: string | undefined,
): void {
  if (bridge === undefined || !type.startsWith('OVS')) return;
  const ports = portsOf(definitionsIn(file).find((definition) => definition.iface === bridge)?.ovs_ports);
  if (!ports.includes(iface)) setOption(file, bridge, 'ovs_ports', [...ports, iface].join(' '));
}

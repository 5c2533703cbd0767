/** Checks the table `network` of an answer. */
import { contains, isIpv6LinkLocal, parseIp, parseNetwork, scopeOf } from '@ryokan/api/ip-address.ts';
import { addressBits, isCidr, isIp } from '@ryokan/api/ip-syntax.ts';
import { missing, type Problem, problem } from '../problem.ts';
import type { Answer } from './answer.ts';

type Network = Answer['network'];

/** Windows writes MAC addresses in upper case and with hyphens. */
export const canonicalMac = (mac: string): string => mac.toLowerCase().replaceAll('-', ':');

export function* networkProblems(network: Network): Iterable<Problem> {
  if (network.source === 'from-answer') yield* staticProblems(network);
  else
    for (const key of ['cidr', 'gateway', 'dns', 'filter', 'vlan'] as const)
      if (network[key] !== undefined)
        yield problem(
          `network.${key}`,
          'This needs source = "from-answer".',
          'この設定には source = "from-answer" が必要です。',
        );
  if (network.bond) yield* bondProblems(network.bond);
  yield* pinningProblems(network['interface-name-pinning']?.mapping ?? {});
}

function* staticProblems(network: Network): Iterable<Problem> {
  const { cidr, gateway = '', filter = {}, bond } = network;
  if (!bond && Object.keys(filter).length === 0)
    yield problem(
      'network.filter',
      'Select an interface, for example with filter.INTERFACE = "eno1".',
      'filter.INTERFACE = "eno1" のように、インターフェースを選択してください。',
    );
  for (const key of ['gateway', 'dns'] as const) {
    const value = network[key];
    if (!value) yield missing(`network.${key}`);
    else if (!isIp(value) || parseIp(value)?.value === 0n)
      yield problem(
        `network.${key}`,
        `'${value}' is not an IP address.`,
        `「${value}」は IP アドレスではありません。`,
      );
  }
  if (!cidr) return yield missing('network.cidr');
  const wrong = [...cidrProblems('network.cidr', cidr)];
  yield* wrong;
  const [subnet, router] = [parseNetwork(cidr), parseIp(gateway)];
  if (wrong.length > 0 || !subnet || !router) return;
  // Hosting providers assign a single address with a gateway outside of it.
  const isOnLink = contains(subnet, router) || isIpv6LinkLocal(router) || subnet.first === subnet.last;
  if (router.family !== subnet.family || router.value === subnet.address || !isOnLink)
    yield problem(
      'network.gateway',
      `The gateway must be another address in the network of ${cidr}.`,
      `ゲートウェイには、${cidr} と同じネットワークにある別のアドレスを指定してください。`,
    );
}

export function* cidrProblems(field: string, cidr: string): Iterable<Problem> {
  const subnet = isCidr(cidr) ? parseNetwork(cidr) : undefined;
  if (!subnet)
    return yield problem(
      field,
      `'${cidr}' is not an address with a prefix length, such as 192.168.1.10/24.`,
      `「${cidr}」は使えません。192.168.1.10/24 のように、アドレスとプレフィックス長を指定してください。`,
    );
  const { family, prefix, address, first, last } = subnet;
  const isEdge =
    prefix < addressBits[family] - 1 && (address === first || (family === 4 && address === last));
  const isMulticast = family === 4 ? address >> 28n >= 14n : address >> 120n === 255n;
  if (
    prefix === 0 ||
    address === 0n ||
    isEdge ||
    isMulticast ||
    scopeOf(cidr.split('/')[0] ?? '') !== 'global'
  )
    yield problem(
      field,
      `${cidr} is a network, broadcast or reserved address, which a node cannot use.`,
      `${cidr} はネットワークアドレス、ブロードキャストアドレス、または予約済みのアドレスのため、ノードには使えません。`,
    );
}

function* macProblems(field: string, macs: readonly string[]): Iterable<Problem> {
  const all = macs.map(canonicalMac);
  for (const [index, mac] of all.entries())
    if (!/^[0-9a-f]{2}(?::[0-9a-f]{2}){5}$/.test(mac))
      yield problem(
        field,
        `'${macs[index]}' is not a MAC address.`,
        `「${macs[index]}」は MAC アドレスではありません。`,
      );
    else if (all.indexOf(mac) < index)
      yield problem(field, `${mac} is given twice.`, `${mac} が重複しています。`);
}

function* bondProblems(bond: NonNullable<Network['bond']>): Iterable<Problem> {
  const { members, mode, 'primary-interface': primary } = bond;
  yield* macProblems('network.bond.members', members);
  if (members.length < 2)
    yield problem(
      'network.bond.members',
      'A bond needs at least two interfaces.',
      'ボンドには 2 つ以上のインターフェースが必要です。',
    );
  if (primary === undefined) return;
  if (mode !== 'active-backup' || !members.map(canonicalMac).includes(canonicalMac(primary)))
    yield problem(
      'network.bond.primary-interface',
      'The primary interface must be a member of the bond, and needs the mode active-backup.',
      'プライマリインターフェースは、active-backup モードでのみ、ボンドのメンバーから指定できます。',
    );
}

function* pinningProblems(mapping: Readonly<Record<string, string>>): Iterable<Problem> {
  const field = 'network.interface-name-pinning.mapping';
  yield* macProblems(field, Object.keys(mapping));
  const names = Object.values(mapping);
  for (const [index, name] of names.entries())
    if (!/^[a-z]\w{1,14}$/i.test(name))
      yield problem(
        field,
        `'${name}' must have 2 to 15 letters, digits or underscores, and start with a letter.`,
        `「${name}」は使えません。英字で始まる 2 文字以上 15 文字以下の英数字とアンダースコアで指定してください。`,
      );
    else if (/^(?:lo|all|default|(?:vmbr|bond|vlan|tap|veth)\d\w*)$/.test(name))
      yield problem(
        field,
        `'${name}' is reserved for another kind of interface.`,
        `「${name}」は別の種類のインターフェース用に予約されています。`,
      );
    else if (/^eth\d+$/.test(name))
      yield problem(
        field,
        `The kernel can give '${name}' to another interface at boot. Use a name such as nic0.`,
        `「${name}」は、起動時にカーネルが別のインターフェースに割り当てることがあります。nic0 などの名前を指定してください。`,
      );
    else if (names.indexOf(name) < index)
      yield problem(field, `'${name}' is given twice.`, `「${name}」が重複しています。`);
}

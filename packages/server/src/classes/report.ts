/** Lists classes, their members and their logins. */
import type { ClassMemberRow, ClassSummary } from '@ryokan/api/methods/guests/classes.ts';
import { readUserConfig } from '../access/access-documents.ts';
import { readMembers } from '../cluster/members-document.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { endOf, readQuotas, withParents } from '../guests/core/quota/quotas.ts';
import { nodeAddress } from '../host/node-settings.ts';
import { classPools, loginOf, type Member, readClass, type StoredClass } from './documents.ts';
import {
  accountsOfClass,
  findGuest,
  otherGuests,
  ownGuests,
  plannedUsers,
  presentMembers,
} from './ownership.ts';
import { exportLogins } from './roster/export-logins.ts';

const bit = (value: boolean | undefined): 0 | 1 => (value ? 1 : 0);

export function listClasses(services: GuestServices, isVisible: (pool: string) => boolean): ClassSummary[] {
  const { store } = services;
  return classPools(store)
    .filter(isVisible)
    .flatMap((pool) => readClass(services, pool) ?? [])
    .map((target) => {
      const { roster, keepsLogin, appointsTeacher, applied, ownsPool, ownGroup, ...rest } = target.plan;
      const { grants, images, templates, ...plan } = rest;
      const members = plannedUsers(readUserConfig(store), target.plan).length;
      const ready = memberRows(services, target).filter(({ state }) => state === 'ready').length;
      return {
        ...plan,
        poolid: target.pool,
        image: [...images],
        container: bit(plan.container),
        'own-networks': bit(plan['own-networks']),
        'forward-ssh': bit(plan['forward-ssh']),
        'allow-create': bit(plan['allow-create']),
        members,
        incomplete: members - ready,
      };
    });
}

export function memberRows({ store }: GuestServices, target: StoredClass): ClassMemberRow[] {
  const { plan } = target;
  const config = readUserConfig(store);
  const quotas = readQuotas(store);
  const present = new Set(presentMembers(config, target).values());
  const names = new Map(plan.roster?.map(({ user, name }) => [user, name]));
  return target.members.map((member) => {
    const { user, name, network } = member.record;
    const own = ownGuests(store, member);
    const hasGuest = (image: string) =>
      own.some((guest) => guest.image === image && guest.identity && (guest.port || !plan['forward-ssh']));
    const isReady = config.pools.has(member.pool) && plan.images.every(hasGuest);
    const account = present.has(member) ? config.users.get(user) : undefined;
    const end = endOf(quotas, withParents(member.pool));
    return {
      member: loginOf(member),
      poolid: member.pool,
      userid: user,
      name: names.get(user) || name || [account?.firstname, account?.lastname].join(' ').trim() || undefined,
      state: !present.has(member) ? 'former' : isReady ? 'ready' : 'incomplete',
      network,
      end: end < Infinity ? end : undefined,
      guests: [
        ...own.map(({ vmid, image, port }) => ({ vmid, image, port })),
        ...otherGuests(store, member).map((vmid) => ({ vmid })),
      ],
    };
  });
}

/** `host` is the name under which the caller reaches this node, if it is known. */
export function loginsCsv(
  { store, settings }: GuestServices,
  target: StoredClass,
  named: readonly Member[] | undefined,
  { host, language }: { readonly host: string | undefined; readonly language: 'en' | 'ja' },
): string {
  const present = new Set(presentMembers(readUserConfig(store), target).values());
  const accounts = accountsOfClass(store, target);
  const rows = new Map(target.plan.roster?.map((row) => [row.user, row]));
  const nodes = readMembers(store)?.nodes;
  const ownAddress = host ?? nodeAddress({ listen: '0.0.0.0' });
  const commandsOf = (member: Member) =>
    member.record.guests.flatMap((record) => {
      const guest = findGuest(store, member, record);
      if (!guest || record.port === undefined) return [];
      const address = (guest.node !== settings.node && nodes?.[guest.node]?.address) || ownAddress;
      const login = guest.type === 'lxc' ? 'root' : guest.file.properties.ciuser;
      return `ssh -p ${record.port} ${login ? `${login}@` : ''}${address}`;
    });
  const logins = (named ?? target.members)
    .filter((member) => present.has(member))
    .map((member) => {
      const { user, password, hash, guestsOnly } = member.record;
      const { name = '', number, email } = rows.get(user) ?? {};
      return {
        login: loginOf(member),
        name,
        number,
        email,
        // The password of an account that has been given other access is not the class's to show.
        password: hash === undefined || guestsOnly || accounts.has(member) ? password : undefined,
        address: commandsOf(member).join(', '),
      };
    });
  return exportLogins(logins, language);
}

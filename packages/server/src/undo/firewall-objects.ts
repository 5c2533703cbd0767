/** The options, aliases, IP sets, security groups and rule lists of a firewall document as objects. */
import type { Method } from '@ryokan/api/method.ts';
import {
  clusterFirewall,
  containerFirewall,
  guestFirewall,
  nodeFirewall,
  vnetFirewall,
} from '@ryokan/api/methods/firewall/firewall.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import { guestLabel } from '../guests/core/guest-store.ts';
import { optionsOf } from '../network/firewall/compile-chain.ts';
import { entries, entryLines, parseDocument, sections } from '../network/firewall/document.ts';
import { type RuleList, revertRules } from './firewall-rules.ts';
import type { GuestPlace } from './guest-objects.ts';
import {
  type ConfigObject,
  type ConfigObjects,
  changedSince,
  type Fields,
  fieldsOf,
  request,
  type States,
  setAndDelete,
  touchedKeys,
  type UndoRequest,
} from './objects.ts';

type Methods<Name extends string> = Readonly<Record<Name, Method>>;

export interface FirewallLevel {
  readonly label: AnyText;
  readonly params: { readonly node?: string; readonly vmid?: number; readonly vnet?: string };
  readonly methods: {
    readonly options: Methods<'set'>;
    readonly rules: RuleList['methods'];
    readonly aliases?: Methods<'create' | 'update' | 'remove'>;
    readonly ipset?: Methods<'create' | 'remove' | 'add' | 'change' | 'take'>;
    readonly groups?: Methods<'create' | 'remove'> & { readonly rules: RuleList['methods'] };
  };
}

export const guestLevel = ({ type, node, vmid }: GuestPlace): FirewallLevel => ({
  label: msg`[undo.firewallOf] the firewall of ${`${guestLabel(type)} ${vmid}`}`,
  params: { node, vmid },
  methods: type === 'qemu' ? guestFirewall : containerFirewall,
});

/** Returns the level of the datacenter's, a node's or a VNet's firewall document. */
export function sharedLevel(path: string): FirewallLevel | undefined {
  if (path === catalog.clusterFirewall.path())
    return {
      label: msg`[undo.datacenterFirewall] the datacenter firewall`,
      params: {},
      methods: clusterFirewall,
    };
  const [node, vnet] = [catalog.nodeFirewall.match(path)?.node, catalog.vnetFirewall.match(path)?.word];
  const label = msg`[undo.firewallOf] the firewall of ${`'${node ?? vnet}'`}`;
  if (node !== undefined) return { label, params: { node }, methods: nodeFirewall };
  return vnet === undefined ? undefined : { label, params: { vnet }, methods: vnetFirewall };
}

interface Renamable extends ConfigObject {
  readonly name: string;
  /** Gives the object that is now called `from` the name and the fields of this one. */
  renameFrom(from: string): UndoRequest[];
}

export function firewallObjects(path: string, level: FirewallLevel, text: string): ConfigObjects {
  const document = parseDocument(text);
  const { options, rules, aliases, ipset, groups } = level.methods;
  const objects = new Map<string, ConfigObject>();
  const send = (method: Method, params: object) => request(method, { ...params, ...level.params });
  const add = (key: string, object: ConfigObject | Renamable) =>
    objects.set(`${path}/${key}`, { ...object, vmid: level.params.vmid });
  const addSection = (kind: 'ipset' | 'group', methods: Methods<'create' | 'remove'>, param: string) => {
    for (const { name = '', comment = '' } of sections(document, kind))
      add(`${kind}/${name}`, {
        name,
        label: kind === 'ipset' ? msg`[undo.ipSet] the IP set '${name}'` : groupLabel(name),
        fields: fieldsOf({ comment }),
        create: () => send(methods.create, { [param]: name, comment }),
        update: ({ target }) => send(methods.create, { [param]: name, rename: name, comment: '', ...target }),
        remove: () => send(methods.remove, { [param]: name }),
        renameFrom: (rename) => send(methods.create, { [param]: name, rename, comment }),
      });
  };
  const addRules = (methods: RuleList['methods'], group?: string) => {
    const lines = entryLines(document, group === undefined ? 'rules' : 'group', group).map(
      ({ text }) => text,
    );
    const label = group === undefined ? level.label : groupLabel(group);
    const list = { methods, label, params: { ...level.params, ...fieldsOf({ group }) } };
    const linesIn = (fields: Fields) => JSON.parse(fields.rules ?? '[]') as string[];
    add(`rules/${group ?? ''}`, {
      label,
      fields: { rules: JSON.stringify(lines) },
      revert: (before, after) => revertRules(list, linesIn(before), linesIn(after), lines),
    });
  };

  if (aliases)
    for (const { name, cidr, comment } of entries(document, 'aliases')) {
      const fields = fieldsOf({ cidr, comment });
      add(`alias/${name}`, {
        name,
        label: msg`[undo.alias] the alias '${name}'`,
        fields,
        create: () => send(aliases.create, { ...fields, name }),
        update: ({ target }) => send(aliases.update, { ...target, name }),
        remove: () => send(aliases.remove, { name }),
        renameFrom: (from) => send(aliases.update, { ...fields, name: from, rename: name }),
      });
    }
  if (ipset) {
    addSection('ipset', ipset, 'name');
    for (const { name = '' } of sections(document, 'ipset'))
      for (const { cidr, nomatch, comment } of entries(document, 'ipset', name)) {
        const fields = fieldsOf({ nomatch, comment });
        add(`member/${name}/${cidr}`, {
          label: msg`[undo.ipSetMember] the entry ${cidr} of the IP set '${name}'`,
          fields,
          parents: [`${path}/ipset/${name}`],
          create: () => send(ipset.add, { ...fields, name, cidr }),
          update: ({ target }) => send(ipset.change, { ...target, name, cidr }),
          remove: () => send(ipset.take, { name, cidr }),
        });
      }
  }
  if (groups) {
    addSection('group', groups, 'group');
    for (const { name } of sections(document, 'group')) addRules(groups.rules, name);
  }
  addRules(rules);
  add('options', {
    label: level.label,
    fields: fieldsOf(optionsOf(document)),
    update: (change) => send(options.set, setAndDelete(change)),
  });
  return objects;
}

const groupLabel = (name: string) => msg`[undo.securityGroup] the security group '${name}'`;

const isRenamable = (object: ConfigObject | undefined): object is Renamable =>
  object !== undefined && 'renameFrom' in object;

/**
 * Detects the rename of an alias, IP set or security group. One request reverts it, because all references follow the
 * name, also those that were added since.
 */
export function findRename(states: States): { label: AnyText; requests(): UndoRequest[] } | undefined {
  const touched = touchedKeys(states);
  const onlyIn = (side: ConfigObjects, other: ConfigObjects) =>
    touched.find((key) => !other.has(key) && isRenamable(side.get(key))) ?? '';
  const [oldKey, newKey] = [onlyIn(states.before, states.after), onlyIn(states.after, states.before)];
  const [before, after] = [states.before.get(oldKey), states.after.get(newKey)];
  if (!isRenamable(before) || !isRenamable(after)) return undefined;
  return {
    label: before.label,
    requests() {
      const current = states.current.get(newKey);
      if (!current && states.current.has(oldKey)) return [];
      if (JSON.stringify(current?.fields) !== JSON.stringify(after.fields)) throw changedSince(after.label);
      return before.renameFrom(after.name);
    },
  };
}

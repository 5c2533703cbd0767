/**
 * Firewall handlers for guests, VNets, the datacenter and this node. All levels share one implementation. See
 * network/firewall.
 */
import {
  clusterFirewall as cluster,
  containerFirewall as container,
  guestFirewall as guest,
  nodeFirewall as nodeMethods,
  vnetFirewall,
} from '@ryokan/api/methods/firewall/firewall.ts';
import type {
  aliasMethods,
  logMethod,
  optionMethods,
  references,
  ruleMethods,
  setMethods,
} from '@ryokan/api/methods/firewall/firewall-builders.ts';
import type { TProperties } from '@ryokan/api/schema/types.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import { isInDryRun } from '../../../config-store/dry-run.ts';
import { type GuestType, readGuest } from '../../../guests/core/guest-store.ts';
import { firewallEnforcement } from '../../../guests/network/firewall-enforcement.ts';
import type { FirewallDocument } from '../../../network/firewall/document.ts';
import {
  clusterFirewall,
  guestFirewall,
  nodeFirewall,
  readDocument,
} from '../../../network/firewall/documents.ts';
import * as aliases from '../../../network/firewall/edit/aliases.ts';
import { changeDocument } from '../../../network/firewall/edit/change.ts';
import { createOrRenameGroup, removeGroup } from '../../../network/firewall/edit/groups.ts';
import { listSections, type SectionFields } from '../../../network/firewall/edit/named-sections.ts';
import {
  clusterOptions,
  guestOptions,
  nodeOptions,
  vnetOptions,
} from '../../../network/firewall/edit/option-kinds.ts';
import { changeOptions, type OptionKinds, shownOptions } from '../../../network/firewall/edit/options.ts';
import { referencesIn } from '../../../network/firewall/edit/references.ts';
import * as rules from '../../../network/firewall/edit/rules.ts';
import * as sets from '../../../network/firewall/edit/sets.ts';
import { guestFirewallStatus } from '../../../network/firewall/guest-status.ts';
import { macros } from '../../../network/firewall/macros.ts';
import { readPacketLog } from '../../../network/firewall/packet-log.ts';
import { datacenterNames, type Rename } from '../../../network/firewall/references/follow.ts';
import {
  changeFirewallOnTrial,
  confirmFirewallTrial,
  waitForFirewallTrialEnd,
} from '../../../network/firewall/trial.ts';
import { authorizeVnet, readPrivileges } from '../../../network/sdn/config/access.ts';
import { sdnSetReferences } from '../../../network/sdn/ipam/ip-sets.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { childrenOf } from '../../directory.ts';
import { type Call, type HandlerTable, Reply } from '../../handler-table.ts';
import { reachabilityCheck } from '../../policy/firewall-lockout.ts';
import { enableGuestFirewallHandler } from './enable-guest.ts';

/** Path parameters that identify the node, guest, VNet or security group. */
type PathParams = Readonly<{ node?: string; vmid?: number; group?: string; vnet?: string }>;

/** A firewall level, which determines the config document to use. */
interface Level {
  /** Returns the path of the config document. */
  readonly path: (params: PathParams) => string;
  /** Throws if the document must not be changed. */
  readonly assertChangeable?: (params: PathParams) => void;
  readonly owner: rules.RuleList['owner'];
}

/**
 * Empty parameter set for method definitions. Level-specific parameters are typed as `PathParams` instead.
 */
type None = Record<never, never>;

const renameOf = (kind: Rename['kind'], from?: string, to?: string): Rename | undefined =>
  from === undefined || to === undefined ? undefined : { kind, from, to };

export function firewallHandlers(table: HandlerTable, services: DaemonServices): void {
  const handlers = new LevelHandlers(table, services);
  guestHandlers(table, services, handlers, 'qemu', guest);
  guestHandlers(table, services, handlers, 'lxc', container);

  const datacenter: Level = { owner: 'cluster', path: () => clusterFirewall };
  handlers.rules(cluster.rules, datacenter);
  handlers.aliases(cluster.aliases, datacenter);
  handlers.sets(cluster.ipset, datacenter);
  handlers.references(cluster.refs, datacenter);
  handlers.options(cluster.options, datacenter, clusterOptions);
  table.on(cluster.index, () => childrenOf(cluster.index, 'name'));
  table.on(cluster.macros, () =>
    macros.map(({ name, description }) => ({ macro: name, descr: description })),
  );
  groupHandlers(table, services, handlers);
  vnetHandlers(table, services);

  const node: Level = { owner: 'node', path: (params) => nodeFirewall(params.node ?? '') };
  handlers.rules(nodeMethods.rules, node);
  handlers.options(nodeMethods.options, node, nodeOptions);
  handlers.log(nodeMethods.log, () => 0);
  table.on(nodeMethods.keep, async (_params, { connectedAt }) => {
    await confirmFirewallTrial(services, connectedAt);
    return null;
  });
  table.on(nodeMethods.index, () => childrenOf(nodeMethods.index, 'name'));
}

/**
 * Registers the firewall handlers for VMs or containers. A change requires a guest of this type on the node.
 * A read does not, as in Proxmox VE: bpg's Terraform provider reads the firewall of a removed guest before it
 * recreates the guest, and cannot plan anything if that fails.
 */
function guestHandlers(
  table: HandlerTable,
  services: DaemonServices,
  handlers: LevelHandlers,
  type: GuestType,
  records: typeof guest | typeof container,
): void {
  const guests: Level = {
    owner: 'guest',
    path: ({ vmid = 0 }) => guestFirewall(vmid),
    assertChangeable: ({ node = '', vmid = 0 }) => void readGuest(services.store, type, node, vmid),
  };
  handlers.rules(records.rules, guests);
  handlers.aliases(records.aliases, guests);
  handlers.sets(records.ipset, guests);
  handlers.references(records.refs, guests);
  handlers.options(records.options, guests, guestOptions);
  table.on(records.index, () => childrenOf(records.index, 'name'));
  table.on(records.status, ({ vmid }, call) => {
    const enforcement = firewallEnforcement(services, vmid, call);
    return { ...guestFirewallStatus(services, vmid), ...(enforcement ? { enforcement } : {}) };
  });
  enableGuestFirewallHandler(table, services, type, records);
  handlers.log(records.log, ({ vmid = 0 }) => vmid);
}

/** The ACL path of a VNet contains its zone, which the request lacks, so the handlers check the permission. */
function vnetHandlers(table: HandlerTable, services: DaemonServices): void {
  const authorizing: Pick<HandlerTable, 'on'> = {
    on: (method, handle) =>
      table.on(method, (params, call) => {
        const { vnet = '' } = params as PathParams;
        authorizeVnet(services.store, call, vnet, method.verb === 'GET' ? readPrivileges : ['SDN.Allocate']);
        return handle(params, call);
      }),
  };
  const handlers = new LevelHandlers(authorizing, services);
  const level: Level = { owner: 'vnet', path: ({ vnet = '' }) => catalog.vnetFirewall.path(vnet) };
  handlers.rules(vnetFirewall.rules, level);
  handlers.options(vnetFirewall.options, level, vnetOptions);
  table.on(vnetFirewall.index, () => childrenOf(vnetFirewall.index, 'name'));
}

function groupHandlers(table: HandlerTable, services: DaemonServices, handlers: LevelHandlers): void {
  const { store } = services;
  const { groups } = cluster;
  handlers.rules(groups.rules, { owner: 'group', path: () => clusterFirewall });
  table.on(groups.list, () =>
    listSections(readDocument(store, clusterFirewall), 'group').map(({ name, ...row }) => ({
      group: name,
      ...row,
    })),
  );
  table.on(groups.create, async ({ group, ...fields }, call) => {
    const rename = renameOf('group', fields.rename, group);
    await changeDocument({ store, path: clusterFirewall, caller: call, rename }, (document) =>
      createOrRenameGroup(document, group, fields),
    );
    return null;
  });
  table.on(groups.remove, async ({ group }, call) => {
    await changeDocument({ store, path: clusterFirewall, caller: call }, (document) =>
      removeGroup(document, group),
    );
    return null;
  });
}

/**
 * Registers the handlers for one group of methods (rules, aliases, IP sets and so on) at any firewall level.
 */
class LevelHandlers {
  constructor(
    private readonly table: Pick<HandlerTable, 'on'>,
    private readonly services: DaemonServices,
  ) {}

  rules<P extends TProperties>(records: ReturnType<typeof ruleMethods<P>>, level: Level): void {
    const methods = records as unknown as ReturnType<typeof ruleMethods<None>>;
    const { table } = this;
    const listOf = ({ group }: PathParams): rules.RuleList =>
      level.owner === 'group'
        ? { kind: 'group', name: group, owner: 'group' }
        : { kind: 'rules', owner: level.owner };
    const rowsOf = (params: PathParams) => {
      const document = this.read(level, params);
      return rules.listRules(document, listOf(params), this.names(level, document));
    };
    table.on(methods.list, (params: PathParams) => rowsOf(params).map((rule, pos) => ({ ...rule, pos })));
    table.on(methods.get, (params: PathParams & { pos: number }) => ({
      ...rules.ruleAt(rowsOf(params), params.pos),
      pos: String(params.pos),
    }));
    table.on(methods.create, (params: PathParams & rules.RuleFields, call) =>
      this.change(level, params, call, (document) =>
        rules.addRule(document, listOf(params), params, this.names(level, document)),
      ),
    );
    table.on(methods.update, (params: PathParams & { pos: number }, call) =>
      this.change(level, params, call, (document) =>
        rules.changeRule(
          document,
          listOf(params),
          params.pos,
          params as rules.RuleFields,
          this.names(level, document),
        ),
      ),
    );
    table.on(methods.remove, (params: PathParams & { pos: number; digest?: string }, call) =>
      this.change(level, params, call, (document) =>
        rules.removeRule(document, listOf(params), params.pos, params.digest),
      ),
    );
  }

  aliases<P extends TProperties>(records: ReturnType<typeof aliasMethods<P>>, level: Level): void {
    const methods = records as unknown as ReturnType<typeof aliasMethods<None>>;
    const { table } = this;
    type Named = PathParams & { name: string };
    type Fields = Named & aliases.AliasFields;
    type NamedWithDigest = Named & { digest?: string };
    table.on(methods.list, (params: PathParams) => aliases.listAliases(this.read(level, params)));
    table.on(methods.get, (params: Named) => aliases.requireAlias(this.read(level, params), params.name));
    table.on(methods.create, (params: Fields, call) =>
      this.change(level, params, call, (document) => aliases.addAlias(document, params.name, params)),
    );
    table.on(methods.update, (params: Fields, call) =>
      this.change(
        level,
        params,
        call,
        (document) => aliases.changeAlias(document, params.name, params),
        renameOf('alias', params.name, params.rename),
      ),
    );
    table.on(methods.remove, (params: NamedWithDigest, call) =>
      this.change(level, params, call, (document) =>
        aliases.removeAlias(document, params.name, params.digest),
      ),
    );
  }

  sets<P extends TProperties>(records: ReturnType<typeof setMethods<P>>, level: Level): void {
    const methods = records as unknown as ReturnType<typeof setMethods<None>>;
    const { table } = this;
    type Named = PathParams & { name: string };
    type Member = Named & { cidr: string } & sets.SetMemberFields;
    table.on(methods.list, (params: PathParams) => listSections(this.read(level, params), 'ipset'));
    table.on(methods.create, (params: Named & SectionFields, call) => {
      const edit = (document: FirewallDocument) => {
        sets.createOrRenameIpSet(document, params.name, params);
        sets.assertKeepsFiltering(level.owner === 'guest' ? 'guest' : 'cluster', params.name, params);
      };
      return this.change(level, params, call, edit, renameOf('ipset', params.rename, params.name));
    });
    table.on(methods.remove, (params: Named & { force?: boolean }, call) =>
      this.change(level, params, call, (document) =>
        sets.removeSet(document, params.name, params.force === true),
      ),
    );
    table.on(methods.members, (params: Named) => sets.listMembers(this.read(level, params), params.name));
    table.on(methods.member, (params: Member) =>
      sets.memberOf(this.read(level, params), params.name, params.cidr),
    );
    table.on(methods.add, (params: Member, call) =>
      this.change(level, params, call, (document) =>
        sets.addMember(document, params.name, params.cidr, params),
      ),
    );
    table.on(methods.change, (params: Member, call) =>
      this.change(level, params, call, (document) =>
        sets.changeMember(document, params.name, params.cidr, params),
      ),
    );
    table.on(methods.take, (params: Member, call) =>
      this.change(level, params, call, (document) =>
        sets.removeMember(document, params.name, params.cidr, params.digest),
      ),
    );
  }

  references<P extends TProperties>(record: ReturnType<typeof references<P>>, level: Level): void {
    const method = record as unknown as ReturnType<typeof references<None>>;
    this.table.on(method, (params: PathParams & { type?: 'alias' | 'ipset' }, call) => {
      const own = level.owner === 'guest' ? referencesIn(this.read(level, params), 'guest') : [];
      const found = [
        ...referencesIn(readDocument(this.services.store, clusterFirewall), 'dc'),
        ...own,
        ...sdnSetReferences(this.services.store, call),
      ];
      return found.filter(({ type }) => params.type === undefined || type === params.type);
    });
  }

  options<P extends TProperties, G extends TProperties, S extends TProperties>(
    records: ReturnType<typeof optionMethods<P, G, S>>,
    level: Level,
    kinds: OptionKinds,
  ): void {
    const methods = records as unknown as ReturnType<typeof optionMethods<None, None, None>>;
    const { table } = this;
    table.on(
      methods.get,
      (params: PathParams) => shownOptions(this.read(level, params), kinds) as { digest: string },
    );
    table.on(methods.set, (params: PathParams & { delete?: string; digest?: string }, call) =>
      this.change(level, params, call, (document) =>
        changeOptions(document, kinds, params, params.delete, params.digest),
      ),
    );
  }

  /** `vmidOf` returns the guest whose packet log is read, or 0 for the node itself. */
  log<P extends TProperties>(
    record: ReturnType<typeof logMethod<P>>,
    vmidOf: (params: PathParams) => number,
  ): void {
    const method = record as unknown as ReturnType<typeof logMethod<None>>;
    this.table.on(method, async ({ start = 0, limit = 50, ...query }) => {
      const vmid = vmidOf(query as PathParams);
      const { since, until } = query;
      const lines = await readPacketLog(this.services.paths.root, { vmid, since, until });
      const shown = lines.slice(start, limit === 0 ? undefined : start + limit);
      return new Reply(
        shown.map(({ text }, i) => ({ n: start + i + 1, t: text })),
        { total: lines.length },
      );
    });
  }

  private read(level: Level, params: PathParams): FirewallDocument {
    return readDocument(this.services.store, level.path(params));
  }

  /**
   * Stores a change. A change that affects nodes is stored only if the caller can still reach the API
   * afterward.
   */
  private async change(
    level: Level,
    params: PathParams,
    call: Call,
    edit: (document: FirewallDocument) => void,
    rename?: Rename,
  ): Promise<null> {
    const { store } = this.services;
    level.assertChangeable?.(params);
    const path = level.path(params);
    const isForGuests = level.owner === 'guest' || level.owner === 'vnet';
    const check = isForGuests ? undefined : await reachabilityCheck(this.services, path, call.remote);
    const work = () => changeDocument({ store, path, caller: call, rename, check }, edit);
    const affectsNodes = !isForGuests && !isInDryRun();
    if (affectsNodes && call.confirms) await changeFirewallOnTrial(this.services, work, rename);
    else {
      if (affectsNodes) await waitForFirewallTrialEnd(this.services, call.remote === 'local');
      await work();
    }
    return null;
  }

  /** Returns the documents in which a rule's aliases and IP sets are looked up. */
  private names(level: Level, document: FirewallDocument) {
    const stored =
      level.owner === 'guest' || level.owner === 'node' || level.owner === 'vnet'
        ? readDocument(this.services.store, clusterFirewall)
        : document;
    const dc = datacenterNames(this.services.store, stored);
    return level.owner === 'guest' ? { dc, guest: document } : { dc };
  }
}

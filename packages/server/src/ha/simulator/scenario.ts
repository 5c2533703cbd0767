/** Reads scenario directories in the format of the Proxmox VE HA simulator. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  formatSections,
  parseSections,
  type Section,
} from '../../config-store/documents/section-document.ts';
import {
  type Configuration,
  readScheduling,
  readShutdownPolicy,
  requestedState,
  schedulingOf,
  vmidOf,
} from '../configuration.ts';
import { isOn, isSet } from '../flags.ts';
import type { GuestLoad, NodeLoad } from '../placement/load.ts';
import { groupsAsRules, parseRules } from '../rules.ts';
import type { ManagerStatus, ServiceConfig } from '../status.ts';
import type { Documents } from './world.ts';

export interface Scenario {
  readonly title: string;
  readonly nodes: readonly string[];
  /**
   * Nodes that are initially powered on. `withoutNetwork` lists the powered-on nodes that have no network
   * connection.
   */
  readonly on: readonly string[];
  readonly withoutNetwork: readonly string[];
  readonly documents: Documents;
  /** Initial guest locks by service ID, such as `backup`. */
  readonly locks: ReadonlyMap<string, string>;
  /** Guests that are initially running, each with its node. */
  readonly running: ReadonlyMap<string, string>;
  /** Groups of commands, in execution order. */
  readonly commands: readonly (readonly string[])[];
}

type Values = Readonly<Record<string, unknown>>;

/** Parses a scenario. `file` returns the contents of a file by name, for example from a directory. */
export function readScenario(file: (name: string) => string | undefined): Scenario {
  const json = (name: string): Values => objectOf(parseJson(name, file(name)));
  const hardware = file('hardware_status') === undefined ? defaultNodes : json('hardware_status');
  const nodes = Object.keys(hardware).sort();
  if (nodes.length === 0) throw new Error("the scenario has no nodes: its file 'hardware_status' names them");
  const is = (node: string, key: string) => isOn(String(objectOf(hardware[node])[key] ?? 'off'));
  const groups = parseSections(file('groups') ?? defaultGroups);
  const configured = Object.entries(
    file('service_config') === undefined ? defaultServices : json('service_config'),
  ).map(([sid, values]) => [sid, objectOf(values)] as const);
  const services = configured.map(([sid, values]) => serviceOf(sid, values, groups));
  services.sort((a, b) => vmidOf(a.sid) - vmidOf(b.sid));
  const { scheduling, shutdownPolicy } = datacenterOptions(file('datacenter.cfg'));
  const managerStatus = statusOf(json('manager_status'));
  return {
    title: (file('README') ?? '').trim().split('\n')[0] ?? '',
    nodes,
    on: nodes.filter((node) => is(node, 'power')),
    withoutNetwork: nodes.filter((node) => !is(node, 'network') && is(node, 'power')),
    commands: commandGroups(parseJson('cmdlist', file('cmdlist'))),
    locks: new Map(configured.flatMap(([sid, { lock }]) => (lock ? [[sid, String(lock)] as const] : []))),
    running: new Map(
      nodes.flatMap((node) => {
        const status = Object.entries(json(`service_status_${node}`));
        return status.flatMap(([sid, runs]) => (isOn(String(runs)) ? [[sid, node] as const] : []));
      }),
    ),
    documents: {
      configuration: {
        services: new Map(services.map((service) => [service.sid, service])),
        rules: [...parseRules(rulesText(file('rules_config'))), ...groupsAsRules(groups, services)],
        scheduling,
        shutdownPolicy,
      },
      ...(managerStatus ? { managerStatus: { value: managerStatus, revision: 1 } } : {}),
      agents: {},
      commands: [],
      epochs: {},
      load: {
        nodes: new Map(nodes.map((node) => [node, nodeLoad(objectOf(hardware[node]))])),
        guests: guestLoads(services, json('static_service_stats'), json('dynamic_service_stats')),
      },
    },
  };
}

/** Defaults for scenarios without a `hardware_status`, `groups` or `service_config` file. */
const defaultNodes: Values = { node1: {}, node2: {}, node3: {} };
const defaultGroups = Object.keys(defaultNodes)
  .map((node) => `group: prefer_${node}\n\tnodes ${node}\n\tnofailback 1\n`)
  .join('\n');
const defaultServices: Values = Object.fromEntries(
  [1, 2, 3, 4, 5, 6].map((number) => {
    const node = `node${((number - 1) % 3) + 1}`;
    return [`vm:10${number}`, { node, group: `prefer_${node}` }];
  }),
);

export const fileReader =
  (directory: string) =>
  (name: string): string | undefined => {
    const path = join(directory, name);
    return existsSync(path) ? readFileSync(path, 'utf8') : undefined;
  };

export function serviceOf(sid: string, values: Values, groups: readonly Section[] = []): ServiceConfig {
  const text = (key: string) => (values[key] === undefined ? undefined : String(values[key]));
  const group = text('group');
  const hasNoFailback = groups.some((candidate) => candidate.id === group && isSet(candidate, 'nofailback'));
  return {
    sid,
    state: requestedState(text('state') ?? 'disabled'),
    node: text('node'),
    failback: isOn(text('failback') ?? (hasNoFailback ? '0' : '1')),
    maxRestart: Number(values.max_restart ?? 1),
    maxRelocate: Number(values.max_relocate ?? 1),
    autoRebalance: isOn(text('auto-rebalance') ?? '1'),
    ...(group === undefined ? {} : { group }),
  };
}

function parseJson(name: string, text: string | undefined): unknown {
  if (text === undefined || text.trim() === '') return {};
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new Error(`file '${name}' of the scenario is not valid JSON: ${(error as Error).message}`);
  }
}

const objectOf = (value: unknown): Values =>
  typeof value === 'object' && value !== null && !Array.isArray(value) ? (value as Values) : {};

/** Parses the command list. Each entry is a group of commands or a single command. */
function commandGroups(value: unknown): string[][] {
  if (!Array.isArray(value)) return [];
  const texts = (group: unknown) => (Array.isArray(group) ? group.map(String) : [String(group)]);
  return value.map(texts);
}

/**
 * Returns the rules in section config format. The input is either in that format or a JSON object keyed by
 * rule ID.
 */
function rulesText(text = ''): string {
  if (!text.trimStart().startsWith('{')) return text;
  const rules = Object.entries(objectOf(parseJson('rules_config', text))).map(([id, rule]): Section => {
    const { type, ...values } = objectOf(rule);
    return {
      type: String(type),
      id,
      lines: Object.entries(values).map(([key, value]) => [key, String(value)]),
    };
  });
  return formatSections(rules);
}

/** Parses the datacenter options from JSON or from the `datacenter.cfg` format, such as `crs: ha=static`. */
function datacenterOptions(text = ''): Pick<Configuration, 'scheduling' | 'shutdownPolicy'> {
  if (!text.trimStart().startsWith('{')) {
    const value = (key: string) => new RegExp(`^${key}:\\s*(.*)$`, 'm').exec(text)?.[1];
    return { scheduling: readScheduling(value('crs')), shutdownPolicy: readShutdownPolicy(value('ha')) };
  }
  const { crs, ha } = objectOf(parseJson('datacenter.cfg', text));
  const policy = typeof ha === 'string' ? ha : String(objectOf(ha).shutdown_policy ?? '');
  return {
    scheduling: typeof crs === 'string' ? readScheduling(crs) : schedulingOf(objectOf(crs)),
    shutdownPolicy: readShutdownPolicy(policy),
  };
}

/** Returns the initial manager status, or undefined if there is none, as in most scenarios. */
function statusOf(values: Values): ManagerStatus | undefined {
  const { node_request, disarm } = values as Partial<ManagerStatus>;
  if (Object.keys(objectOf(values.service_status)).length === 0 && !node_request && !disarm) return undefined;
  return {
    master_node: String(values.master_node ?? ''),
    timestamp: 0,
    node_status: objectOf(values.node_status) as ManagerStatus['node_status'],
    service_status: objectOf(values.service_status) as ManagerStatus['service_status'],
    ...(node_request ? { node_request } : {}),
    ...(disarm ? { disarm } : {}),
  };
}

/** Returns the value of the first key that holds a number. */
function numberOf(values: Values, keys: readonly string[]): number | undefined {
  const found = keys.map((key) => Number(values[key] ?? Number.NaN)).find((value) => !Number.isNaN(value));
  return found;
}

const cpuKeys = ['maxcpu', 'cpus', 'cpu', 'cores'];
const memoryKeys = ['maxmem', 'memory', 'mem'];
/** Default size of a node, in cores and bytes. */
const defaultNodeSize = { cpu: 24, memory: 128 * 2 ** 30 };

function nodeLoad(values: Values): NodeLoad {
  const memory = numberOf(values, memoryKeys);
  return {
    size: {
      cpu: numberOf(values, cpuKeys) ?? defaultNodeSize.cpu,
      memory: memory === undefined ? defaultNodeSize.memory : bytes(memory),
    },
  };
}

function guestLoads(
  services: readonly ServiceConfig[],
  fixed: Values,
  measured: Values,
): ReadonlyMap<string, GuestLoad> {
  const amount = (values: Values) => ({
    cpu: numberOf(values, cpuKeys) ?? 0,
    memory: bytes(numberOf(values, memoryKeys) ?? 0),
  });
  const sids = new Set([...services.map(({ sid }) => sid), ...Object.keys(fixed), ...Object.keys(measured)]);
  return new Map(
    [...sids].map((sid) => [
      sid,
      {
        node: services.find((service) => service.sid === sid)?.node ?? '',
        running: false,
        size: amount(objectOf(fixed[sid])),
        ...(measured[sid] === undefined ? {} : { used: amount({ ...objectOf(measured[sid]) }) }),
      },
    ]),
  );
}

/** Converts a memory amount to bytes. Small values are interpreted as MiB. */
export const bytes = (amount: number): number => (amount < 2 ** 24 ? amount * 2 ** 20 : amount);

/** Implements the scenario commands, which simulate cluster events and user actions. */
import { requestedState } from '../configuration.ts';
import { parseCrmCommand } from '../manager/crm-commands.ts';
import type { ServiceConfig } from '../status.ts';
import { bytes, serviceOf } from './scenario.ts';
import type { Simulation } from './simulation.ts';
import { type Documents, moveGuest, withService } from './world.ts';

/** A delay in a scenario. It applies either to the next group of commands or to the next single command. */
export interface Pause {
  readonly before: 'group' | 'command';
  readonly seconds: number;
}

/** Executes a command. Throws if it cannot be parsed. */
export function execute(simulation: Simulation, command: string): Pause | undefined {
  const [name = '', ...words] = command.trim().split(/\s+/);
  const run = Object.hasOwn(commands, name) ? commands[name] : undefined;
  if (!run) throw new Error(`unknown command '${command}'`);
  return run(simulation, words);
}

type Command = (simulation: Simulation, words: readonly string[]) => Pause | undefined;

function isOn(word = 'on'): boolean {
  if (/^(on|1|true|yes|start|work)$/.test(word)) return true;
  if (/^(off|0|false|no|stop|fail)$/.test(word)) return false;
  throw new Error(`'${word}' means neither on nor off`);
}

const commands: Readonly<Record<string, Command | undefined>> = {
  power: (simulation, [node = '', state]) => void simulation.power(node, isOn(state)),
  network: ({ world }, [node = '', state]) => {
    world.node(node).network = isOn(state);
    return undefined;
  },
  /** Delays the next group. The remaining commands of this group are not delayed. */
  delay: (_simulation, [seconds]) => ({ before: 'group', seconds: Number(seconds) || 0 }),
  /** Ryokan extension that delays the next command. */
  wait: (_simulation, [seconds]) => ({ before: 'command', seconds: Number(seconds) || 0 }),
  /**
   * `cfs node1 rw fail` makes the node's copy of the config unwritable, and `cfs node1 update fail` stops it
   * from being updated. `work` instead of `fail` clears the fault.
   */
  cfs: ({ world }, [node = '', faultKind = '', state]) => {
    if (faultKind !== 'rw' && faultKind !== 'update') throw new Error(`unknown cfs fault '${faultKind}'`);
    const key = faultKind === 'update' ? 'updated' : 'writable';
    world.node(node)[key] = isOn(state);
    return undefined;
  },
  crm: (simulation, [node = '', ...words]) => {
    if (words[0] === 'start' || words[0] === 'stop') simulation.stopManager(node, words[0] === 'stop');
    else if (/maintenance/.test(words[0] ?? '')) queue(simulation, `${words[0]} ${words[1] ?? node}`);
    else queue(simulation, words.join(' '));
    return undefined;
  },
  /** Examples: `skip-round crm 2`, `skip-round node1 lrm`. Applies to all nodes if none is named. */
  'skip-round': (simulation, words) => {
    const { nodes } = simulation.world;
    const named = words.filter((word) => nodes.has(word));
    const rounds = Number(words.find((word) => /^\d+$/.test(word)) ?? 1);
    const parts = words.includes('lrm')
      ? (['agent'] as const)
      : words.includes('crm')
        ? (['manager'] as const)
        : (['manager', 'agent'] as const);
    for (const node of named.length > 0 ? named : nodes.keys())
      for (const part of parts) simulation.skip(node, part, rounds);
    return undefined;
  },
  /** Proxmox VE converts HA groups to rules depending on the versions. Ryokan always reads groups as rules. */
  'pve-manager-version': () => undefined,
  reboot: (simulation, [node = '']) => void simulation.end(node, 'reboot'),
  shutdown: (simulation, [node = '']) => void simulation.end(node, 'poweroff'),
  'restart-lrm': (simulation, [node = '']) => void simulation.end(node, 'daemon'),
  service: (simulation, [sid = '', action = '', ...words]) => {
    changeService(simulation, sid, action, words);
    return undefined;
  },
};

function queue({ world }: Simulation, line: string): void {
  if (!parseCrmCommand(line)) throw new Error(`unknown command '${line}' for the manager`);
  world.documents = { ...world.documents, commands: [...world.documents.commands, line] };
}

function changeService(simulation: Simulation, sid: string, action: string, words: readonly string[]): void {
  const { world } = simulation;
  const service = world.documents.configuration.services.get(sid);
  const put = (next: typeof service) => {
    const configuration = withService(world.documents.configuration, sid, next);
    world.documents = { ...world.documents, configuration };
  };
  if (action === 'add') {
    const node = words.find((word) => world.nodes.has(word));
    if (node === undefined) throw new Error(`'service ${sid} add' names no node of the scenario`);
    const state = words.find((word) => /^(started|enabled|stopped|disabled|ignored)$/.test(word));
    // In `add node1 started 1`, the final 1 means that the guest is already running on that node.
    if (words.indexOf('1') === 2) world.run(sid, node);
    return put(serviceOf(sid, { ...options(words), node, state: state ?? 'started' }));
  }
  if (!service) throw new Error(`there is no service '${sid}'`);
  if (action === 'delete' || action === 'remove') return put(undefined);
  if (/^(started|enabled|stopped|disabled|ignored)$/.test(action))
    return put({ ...service, state: requestedState(action) });
  if (action === 'migrate' || action === 'relocate')
    return queue(simulation, `${action} ${sid} ${words[0] ?? ''}`);
  if (action === 'manual-migrate') return migrateManually(simulation, service, words[0] ?? '');
  // Ryokan extension: `move-config node1` moves the config as `mv` in /etc/pve does, and leaves the guest running.
  if (action === 'move-config') {
    const { name } = world.node(words[0] ?? '');
    world.documents = moveGuest(world.documents, sid, service.node ?? '', name) ?? world.documents;
    return simulation.etcd?.writeClaims();
  }
  // Ryokan extension: `take-config` moves the config out of /etc/pve, and `put-config node1` moves it back in.
  if (action === 'take-config') return put({ ...service, node: undefined });
  if (action === 'put-config') return put({ ...service, node: world.node(words[0] ?? '').name });
  if (action === 'stop') {
    put({ ...service, state: 'stopped' });
    return queue(simulation, `stop ${sid} ${words[0] ?? 0}`);
  }
  // Ryokan extension: `fail start 2 node1` makes the next two starts on node1 fail.
  if (action === 'fail') {
    const [kind, count = '1', node] = words;
    if (kind !== 'start' && kind !== 'stop' && kind !== 'migrate')
      throw new Error(`cannot let '${kind}' fail`);
    world.failures.push({ sid, kind, node, left: Number(count) });
    return;
  }
  if (action === 'lock') return void world.locks.set(sid, words[0] ?? 'backup');
  if (action === 'unlock') {
    if (words[0] === undefined || words[0] === world.locks.get(sid)) world.locks.delete(sid);
    return;
  }
  if (action.includes('stats')) {
    world.documents = withStats(world.documents, sid, action.includes('dynamic'), words);
    return;
  }
  throw new Error(`unknown action '${action}' for service '${sid}'`);
}

/** Migrates a guest without the manager. As on a real cluster, that is possible only while HA ignores it. */
function migrateManually(
  { world }: Simulation,
  { sid, state, node = '' }: ServiceConfig,
  target: string,
): void {
  if (state !== 'ignored' && world.documents.managerStatus?.value.disarm?.mode !== 'ignore')
    throw new Error(`'${sid}' can be migrated manually only while HA ignores it`);
  const { name } = world.node(target);
  world.documents = moveGuest(world.documents, sid, node, name) ?? world.documents;
  if (world.running.get(sid)?.delete(node)) world.run(sid, name);
}

/** Parses options written as either `max_restart=2` or `max_restart 2`. */
function options(words: readonly string[]): Record<string, string> {
  const pairs = words.flatMap((word) => word.split('='));
  const found: Record<string, string> = {};
  for (const [index, word] of pairs.entries())
    if (/^[a-z]+[_-]\w+$|^failback$/.test(word)) found[word] = pairs[index + 1] ?? '';
  return found;
}

/**
 * Applies `set-static-stats 2 4096` or `set-dynamic-stats mem 2048`. CPU is in cores, and memory in bytes or
 * MiB. Omitted values are unchanged.
 */
function withStats(
  documents: Documents,
  sid: string,
  isDynamic: boolean,
  words: readonly string[],
): Documents {
  const guests = new Map(documents.load.guests);
  const before = guests.get(sid) ?? { node: '', running: true, size: { cpu: 0, memory: 0 } };
  const parts = words.flatMap((word) => word.split('='));
  const named = (key: string) => {
    const index = parts.findIndex((part) => part.includes(key));
    return index < 0 ? undefined : parts[index + 1];
  };
  const isNamed = parts.some((part) => /^[a-z]/.test(part));
  const [cpu, memory] = isNamed ? [named('cpu'), named('mem')] : parts;
  const old = (isDynamic ? before.used : undefined) ?? before.size;
  const amount = {
    cpu: cpu === undefined ? old.cpu : Number(cpu),
    memory: memory === undefined ? old.memory : bytes(Number(memory)),
  };
  guests.set(sid, isDynamic ? { ...before, used: amount } : { ...before, size: amount });
  return { ...documents, load: { ...documents.load, guests } };
}

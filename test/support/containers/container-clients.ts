/**
 * Drivers that perform container operations (create, snapshot and so on) through different clients, so that
 * one test scenario can run against each client. The browser driver is in
 * test/support/browser/container-browser.ts.
 */
import { join } from 'node:path';
import { projectRoot } from '../node/node.ts';
import { runProxmoxerCheck } from '../node/proxmoxer.ts';
import { type ConsoleProxyResponse, openTerminal, type Terminal } from '../vm/console-client.ts';
import type { ContainerLab } from './containers.ts';

export interface ContainerCreateRequest {
  /** Storage for the root file system. */
  readonly storage: string;
  /** Size of the root file system in GiB. */
  readonly size: number;
  readonly hostname: string;
  /** Root password. */
  readonly password: string;
}

/** Container operations of one client. Each operation resolves when its task has succeeded. */
export interface ContainerDriver {
  create(vmid: number, request: ContainerCreateRequest): Promise<void>;
  start(vmid: number): Promise<void>;
  stop(vmid: number): Promise<void>;
  /**
   * Runs a shell command as root in the container, using the shell access that this client offers. Waits
   * until the output matches `expected`.
   */
  command(vmid: number, request: ContainerCreateRequest, command: string, expected: RegExp): Promise<void>;
  /** Moves the root file system to `storage` and deletes the old volume. */
  move(vmid: number, storage: string): Promise<void>;
  snapshot(vmid: number, name: string): Promise<void>;
  /** Rolls back to a snapshot and starts the container. */
  rollback(vmid: number, name: string): Promise<void>;
  /** Creates a full clone. */
  clone(vmid: number, newid: number, hostname: string, storage: string): Promise<void>;
  /** Grows the root file system by 1 GiB. */
  grow(vmid: number): Promise<void>;
  remove(vmid: number): Promise<void>;
}

const createParams = (request: ContainerCreateRequest, template: string) => ({
  ostemplate: template,
  rootfs: `${request.storage}:${request.size}`,
  hostname: request.hostname,
  password: request.password,
  memory: 512,
  features: 'nesting=1',
  net0: 'name=eth0,bridge=vmbr0,ip=dhcp',
});

/** Logs in as root on a container's terminal and runs a command. */
async function runOnTerminal(
  terminal: Terminal,
  request: ContainerCreateRequest,
  command: string,
  expected: RegExp,
): Promise<void> {
  terminal.type('\n');
  const login = await terminal.waitForOutput(/login: /, 60);
  terminal.type('root\n');
  const passwordPrompt = await terminal.waitForOutput(/Password: /, 60, login);
  terminal.type(`${request.password}\n`);
  const prompt = await terminal.waitForOutput(/:~# /, 60, passwordPrompt);
  terminal.type(`${command}\n`);
  await terminal.waitForOutput(expected, 180, prompt);
  terminal.type('exit\n');
  terminal.close();
}

/** Creates a driver that runs `pct` as root on the node. */
export function pctDriver({ node }: ContainerLab, template: string): ContainerDriver {
  const pct = async (...args: (string | number)[]) => {
    await node.cliWith({ timeout: 300_000 }, 'pct', ...args.map(String));
  };
  return {
    create: (vmid, request) => {
      const { ostemplate, ...params } = createParams(request, template);
      const options = Object.entries(params).flatMap(([key, value]) => [`--${key}`, value]);
      return pct('create', vmid, ostemplate, ...options);
    },
    start: (vmid) => pct('start', vmid),
    stop: (vmid) => pct('stop', vmid),
    command: async (vmid, _request, command, expected) => {
      // Run `pct` in the node's network namespace, where LXC's sockets are.
      const client = ['env', `RYOKAN_DATA=${node.dataDir}`, join(projectRoot, 'ryokan'), 'pct'];
      const [program = '', ...words] = [...client, 'exec', String(vmid), '--', 'sh', '-c', command];
      const output = await node.namespace.run(program, ...words);
      if (!expected.test(output)) throw new Error(`${command}: ${output}`);
    },
    move: (vmid, storage) => pct('move-volume', vmid, 'rootfs', storage, '--delete', 1),
    snapshot: (vmid, name) => pct('snapshot', vmid, name),
    rollback: (vmid, name) => pct('rollback', vmid, name, '--start', 1),
    clone: (vmid, newid, hostname, storage) =>
      pct('clone', vmid, newid, '--hostname', hostname, '--full', 1, '--storage', storage),
    grow: (vmid) => pct('resize', vmid, 'rootfs', '+1G'),
    remove: (vmid) => pct('destroy', vmid, '--purge', 1),
  };
}

/** Creates a driver that uses the REST API with a ticket and CSRF token, and the terminal WebSocket. */
export function restDriver(lab: ContainerLab, template: string): ContainerDriver {
  const task = async (verb: 'POST' | 'PUT' | 'DELETE', path: string, params = {}) => {
    await lab.admin.run(verb, path, params, 240);
  };
  return {
    create: (vmid, request) =>
      task('POST', `${lab.node.path}/lxc`, { vmid, ...createParams(request, template) }),
    start: (vmid) => task('POST', lab.path(vmid, '/status/start')),
    stop: (vmid) => task('POST', lab.path(vmid, '/status/stop')),
    command: async (vmid, request, command, expected) =>
      runOnTerminal(await openTerminal(lab.admin, lab.path(vmid)), request, command, expected),
    move: (vmid, storage) =>
      task('POST', lab.path(vmid, '/move_volume'), { volume: 'rootfs', storage, delete: 1 }),
    snapshot: (vmid, snapname) => task('POST', lab.path(vmid, '/snapshot'), { snapname }),
    rollback: (vmid, name) => task('POST', lab.path(vmid, `/snapshot/${name}/rollback`), { start: 1 }),
    clone: (vmid, newid, hostname, storage) =>
      task('POST', lab.path(vmid, '/clone'), { newid, hostname, full: 1, storage }),
    grow: (vmid) => task('PUT', lab.path(vmid, '/resize'), { disk: 'rootfs', size: '+1G' }),
    remove: (vmid) => task('DELETE', lab.path(vmid), { purge: 1 }),
  };
}

/**
 * Creates a driver that uses proxmoxer. proxmoxer has no WebSocket support, so it only requests the terminal,
 * and the test itself connects to that terminal.
 */
export function proxmoxerDriver(lab: ContainerLab, template: string): ContainerDriver {
  const runStep = <T>(vmid: number, step: string, extraArgs: object = {}) =>
    runProxmoxerCheck<T>(lab.node, 'container_step', { vmid, step, ...extraArgs });
  const task = async (vmid: number, step: string, params: object = {}, extraArgs: object = {}) => {
    const end = await runStep<{ exitstatus: string; log: string[] }>(vmid, step, { params, ...extraArgs });
    if (end.exitstatus !== 'OK') throw new Error(`${step}: ${end.exitstatus}\n${end.log.join('\n')}`);
  };
  return {
    create: (vmid, request) => task(vmid, 'create', createParams(request, template)),
    start: (vmid) => task(vmid, 'start'),
    stop: (vmid) => task(vmid, 'stop'),
    command: async (vmid, request, command, expected) => {
      const proxy = await runStep<ConsoleProxyResponse>(vmid, 'terminal');
      await runOnTerminal(await openTerminal(lab.admin, lab.path(vmid), proxy), request, command, expected);
    },
    move: (vmid, storage) => task(vmid, 'move', { volume: 'rootfs', storage, delete: 1 }),
    snapshot: (vmid, snapname) => task(vmid, 'snapshot', { snapname }),
    rollback: (vmid, snapshot) => task(vmid, 'rollback', { start: 1 }, { snapshot }),
    clone: (vmid, newid, hostname, storage) => task(vmid, 'clone', { newid, hostname, full: 1, storage }),
    grow: (vmid) => task(vmid, 'resize', { disk: 'rootfs', size: '+1G' }),
    remove: (vmid) => task(vmid, 'remove', { purge: 1 }),
  };
}

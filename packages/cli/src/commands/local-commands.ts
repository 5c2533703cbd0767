/** List of all hand-written commands, used for dispatch, help and completion. */

import { release } from 'node:os';
import { completionScript, shells } from '../completion-scripts.ts';
import { ApiError, exitCode, UsageError } from '../errors.ts';
import { type LocalCommand, singleParam } from '../local-command.ts';
import { isRecord, keyValueLines, machineReadableText } from '../output/render.ts';
import type { Session } from '../session.ts';
import { followAndReport, upidNode } from '../task-follow.ts';
import { uploadCommand } from '../upload.ts';
import { volumeStreamCommands } from '../volume-stream.ts';
import { accessCommands } from './access-commands.ts';
import { clusterCommands } from './cluster-commands.ts';
import { containerCommands } from './container-commands.ts';
import { everydayCommands } from './everyday/commands.ts';
import { firewallCommands } from './firewall-commands.ts';
import { guestExecCommand } from './guest-exec.ts';
import { haCommands } from './ha-commands.ts';
import { importCommands } from './import-commands.ts';
import { logCommands } from './log-commands.ts';
import { monitorCommand } from './monitor.ts';
import { networkCommands } from './network-commands.ts';
import { alertSetupCommand } from './operations/alert-setup.ts';
import { cephCommands } from './operations/ceph-commands.ts';
import { classCommands } from './operations/class-commands.ts';
import { cpusetsCommand } from './operations/cpusets.ts';
import { diskReplaceCommand } from './operations/disk-replace.ts';
import { doctorCommand } from './operations/doctor.ts';
import { importAssistantCommands } from './operations/import-assistant.ts';
import { launchCommands } from './operations/launch.ts';
import { selftestCommand } from './operations/selftest.ts';
import { pruneCommand } from './prune-command.ts';
import { replicationCommands } from './replication-commands.ts';
import { restoreCommands } from './restore-commands.ts';
import { showCommand } from './showcmd.ts';
import { templateCommands } from './template-commands.ts';
import { terminalCommand } from './terminal-command.ts';

const guest = { vmid: { type: 'integer', format: 'pve-vmid' } } as const;
const guestHelp = { vmid: { description: 'The unique ID of the guest.' } } as const;

const guestPath = (session: Session, vmid: string): string =>
  `/nodes/${encodeURIComponent(session.localNode)}/qemu/${encodeURIComponent(vmid)}`;

const waitCommand: LocalCommand = {
  spec: {
    words: 'qm wait',
    args: ['vmid'],
    params: { ...guest, timeout: { type: 'integer' } },
    required: ['vmid'],
    implied: [],
  },
  description: 'Waits until the guest has stopped.',
  paramHelp: { ...guestHelp, timeout: { description: 'Timeout in seconds.' } },
  run: async (session, parsed) => {
    const path = `${guestPath(session, singleParam(parsed, 'vmid') ?? '')}/status/current`;
    const timeout = singleParam(parsed, 'timeout');
    const deadline = timeout === undefined ? Number.POSITIVE_INFINITY : Date.now() + Number(timeout) * 1000;
    for (;;) {
      const { data } = await session.api.call('GET', path, {});
      if (isRecord(data) && data.status === 'stopped') return exitCode.ok;
      if (Date.now() >= deadline) throw new ApiError(500, 'the guest has not stopped in time');
      await session.system.sleep(1000);
    }
  },
};

const unlockCommand: LocalCommand = {
  spec: { words: 'qm unlock', args: ['vmid'], params: guest, required: ['vmid'], implied: [] },
  description: 'Unlocks a guest after an interrupted operation such as a backup, snapshot or migration.',
  paramHelp: guestHelp,
  run: async (session, parsed) => {
    const path = `${guestPath(session, singleParam(parsed, 'vmid') ?? '')}/config`;
    await session.api.call('PUT', path, { delete: 'lock', skiplock: '1' });
    return exitCode.ok;
  },
};

const taskFollow: LocalCommand = {
  spec: {
    words: 'pvenode task follow',
    args: ['upid'],
    params: { upid: { type: 'string', format: 'pve-upid' } },
    required: ['upid'],
    implied: [],
  },
  description:
    'Follows the log of a task until the task ends, and returns its exit code. Ctrl-C leaves the task running.',
  paramHelp: { upid: { description: "The task's unique ID." } },
  run: async (session, parsed) => {
    const upid = singleParam(parsed, 'upid') ?? '';
    if (upidNode(upid) === undefined) throw new UsageError(`'${upid}' is no task ID`, 'pvenode task follow');
    return followAndReport(session, upid, session.output.quiet ? () => {} : session.system.out, {
      watchOnly: true,
    });
  },
};

const versionCommand: LocalCommand = {
  spec: { words: 'pveversion', args: [], params: {}, required: [], implied: [] },
  description: 'Shows the version of the API. With --verbose, also shows the versions of its components.',
  paramHelp: {},
  plain: true,
  run: async (session) => {
    const { data } = await session.api.call('GET', '/version', {});
    const version = isRecord(data) ? data : {};
    const { system, output } = session;
    const machine = await machineReadableText(version, output.format);
    if (machine !== undefined) system.out(machine);
    else if (output.verbose) system.out(await versionDetails(session, version));
    else system.out(`pve-manager/${version.version}/${version.repoid} (running kernel: ${release()})\n`);
    return exitCode.ok;
  },
};

async function versionDetails(session: Session, version: Record<string, unknown>): Promise<string> {
  const { data } = await session.api.call(
    'GET',
    `/nodes/${encodeURIComponent(session.localNode)}/status`,
    {},
  );
  const status = isRecord(data) ? data : {};
  const accelerator = isRecord(status.accelerator) ? status.accelerator : {};
  return keyValueLines([
    ['ryokan', `${session.manifest.version} (running kernel: ${release()})`],
    ['pve-manager', `${version.version} (compatible API version: ${version.version}/${version.repoid})`],
    ['qemu', String(status.qemuversion ?? 'not installed')],
    [
      'accelerator',
      `${accelerator.name ?? 'unknown'}${accelerator.reason ? ` (${accelerator.reason})` : ''}`,
    ],
    ['nodejs', process.versions.node],
  ]);
}

/** Storage plugin API version of Proxmox VE 9.2. Plugin installers query it. */
const pluginApi = { apiver: 15, apiage: 6 };

const apiInfoCommand: LocalCommand = {
  spec: { words: 'pvesm apiinfo', args: [], params: {}, required: [], implied: [] },
  description:
    'Shows the version of the storage API of Proxmox VE that corresponds to this release. Plugins written for Proxmox VE cannot be used.',
  paramHelp: {},
  run: async ({ system, output }) => {
    const machine = await machineReadableText(pluginApi, output.format);
    system.out(machine ?? `APIVER ${pluginApi.apiver}\nAPIAGE ${pluginApi.apiage}\n`);
    return exitCode.ok;
  },
};

const eventsCommand: LocalCommand = {
  spec: {
    words: 'ryokan events',
    args: [],
    params: { task: { type: 'string', format: 'pve-upid' } },
    required: [],
    implied: [],
  },
  description: 'Prints events of the node as JSON, one per line. Stop it with Ctrl-C.',
  paramHelp: { task: { description: 'Include the log of this task.' } },
  run: async (session, parsed) => {
    const stop = new AbortController();
    const release = session.system.onInterrupt(() => stop.abort());
    const task = singleParam(parsed, 'task');
    let remaining = session.output.limit ?? Number.POSITIVE_INFINITY;
    try {
      const events = session.api.events('/cluster/events', task === undefined ? {} : { task }, stop.signal);
      for await (const event of events) {
        if (event.type === 'hello') continue;
        session.system.out(`${JSON.stringify({ event: event.type, data: JSON.parse(event.data) })}\n`);
        if (--remaining <= 0) stop.abort();
      }
    } catch (error) {
      if (!stop.signal.aborted) throw error;
    } finally {
      release();
    }
    return exitCode.ok;
  },
};

const completionCommand: LocalCommand = {
  spec: {
    words: 'ryokan completion',
    args: ['shell'],
    params: { shell: { type: 'string', enum: shells } },
    required: ['shell'],
    implied: [],
  },
  description:
    'Prints the completion script of a shell. For bash: eval "$(ryokan completion bash)" in ~/.bashrc.',
  paramHelp: {},
  run: async (session, parsed) => {
    const shell = singleParam(parsed, 'shell') ?? '';
    const script = completionScript(shell, commandGroups(session.manifest));
    if (script === undefined) {
      throw new UsageError(
        `there are scripts for ${shells.join(', ')}, not for '${shell}'`,
        'ryokan completion',
      );
    }
    session.system.out(script);
    return exitCode.ok;
  },
};

export const localCommands: readonly LocalCommand[] = [
  ...everydayCommands,
  terminalCommand,
  monitorCommand,
  showCommand,
  guestExecCommand,
  waitCommand,
  unlockCommand,
  uploadCommand,
  pruneCommand,
  apiInfoCommand,
  ...volumeStreamCommands,
  ...containerCommands,
  cpusetsCommand,
  ...importCommands,
  ...restoreCommands,
  ...launchCommands,
  ...classCommands,
  ...importAssistantCommands,
  ...templateCommands,
  ...accessCommands,
  ...clusterCommands,
  ...haCommands,
  ...cephCommands,
  ...replicationCommands,
  ...networkCommands,
  ...firewallCommands,
  ...logCommands,
  taskFollow,
  versionCommand,
  diskReplaceCommand,
  alertSetupCommand,
  doctorCommand,
  selftestCommand,
  eventsCommand,
  completionCommand,
];

/**
 * Returns the distinct first words of all commands. These are the names under which the CLI can be invoked.
 */
export function commandGroups(manifest: Pick<Session['manifest'], 'commands'>): string[] {
  const words = [...manifest.commands, ...localCommands.map((command) => command.spec.words), 'pvesh'];
  return [...new Set(words.map((commandName) => commandName.split(' ')[0] as string))].sort();
}

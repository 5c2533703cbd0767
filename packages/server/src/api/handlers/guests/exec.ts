/** Handlers that run a command in a guest. The command is a console session, whose WebSocket carries its streams. */
import { closeSync, constants, openSync, statSync } from 'node:fs';
import { ParameterError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import { execPrivileges, lxcExec, qemuExec } from '@ryokan/api/methods/guests/guest-exec.ts';
import { msg } from '@ryokan/api/text.ts';
import type { CommandClient } from '../../../console/command-stream.ts';
import type { GuestType } from '../../../guests/core/guest-store.ts';
import { runInGuest } from '../../../guests/exec/run.ts';
import { loadLocalGuest } from '../../../guests/guest.ts';
import { pipeResizer } from '../../../host/native/pipe.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';

type Params = ParamsOf<typeof lxcExec>;

/** With the default of 64 KiB, the sender and the receiver take turns instead of running in parallel. */
const fifoBytes = 1024 ** 2;

/** With a FIFO, the data of a copy on this node does not pass through the daemon. The caller holds its other end. */
async function openFifo({ fifo, file = '' }: Params, call: Call): Promise<number | undefined> {
  if (fifo === undefined) return undefined;
  const resize = await pipeResizer();
  if (!call.isRoot || call.remote !== 'local' || !statSync(file, { throwIfNoEntry: false })?.isFIFO())
    throw new ParameterError({
      fifo: msg`[backup.noStdout] option is only allowed on the command line interface`,
    });
  const end = openSync(
    file,
    (fifo === 'stdin' ? constants.O_RDONLY : constants.O_WRONLY) | constants.O_NONBLOCK,
  );
  resize(end, fifoBytes);
  return end;
}

export function execHandlers(table: HandlerTable, services: DaemonServices): void {
  const requireCommands = (type: GuestType, { vmid, command }: Params) => {
    const { commands } = loadLocalGuest(services, type, vmid).driver;
    if (!command[0] || command.some((word) => word.includes('\0')))
      throw new ParameterError({ command: msg`[guest.noCommand] specify the program to run` });
    commands.assertReady(services, vmid);
    return commands;
  };
  const prepare = async (type: GuestType, params: Params, call: Call) => {
    const { vmid, command, terminal } = params;
    requireCommands(type, params);
    const { commandStream, runOnTerminal } = await import('../../../console/command-stream.ts');
    const fifo = await openFifo(params, call);
    const settings = { asProgram: params['as-program'], usesBusybox: params.busybox };
    const run = async (client: CommandClient) => {
      const { attach } = requireCommands(type, params);
      const env = ['TERM=xterm-256color'];
      if (terminal && attach)
        return runOnTerminal(attach(services, vmid, command, { ...settings, env }), client);
      const { input, onOutput, signal } = client;
      const files = params.fifo && { [params.fifo]: fifo };
      const options = { ...settings, input, onOutput, signal, files, isInteractive: terminal };
      return (await runInGuest(services, vmid, command, { ...options, maxOutputBytes: 0 })).code;
    };
    let isOpen = fifo !== undefined;
    const closeFifo = () => {
      if (isOpen && fifo !== undefined) closeSync(fifo);
      isOpen = false;
    };
    let hasStarted = false;
    const open = () => {
      hasStarted = true;
      return commandStream((client) => run(client).finally(closeFifo));
    };
    const target = { terminal: false, privileges: execPrivileges[type], open };
    const onEnd = () => void (hasStarted || closeFifo());
    const { port, ticket } = services.consoles.create(call, `/vms/${vmid}`, target, onEnd);
    return { port, ticket };
  };
  table.on(qemuExec, (params, call) => prepare('qemu', params, call), {
    plan: (params) => void requireCommands('qemu', params),
  });
  table.on(lxcExec, (params, call) => prepare('lxc', params, call), {
    plan: (params) => void requireCommands('lxc', params),
  });
}

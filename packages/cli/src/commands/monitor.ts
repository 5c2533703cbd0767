/** `qm monitor` is a line-based client for the QEMU human monitor (HMP). */
import { errorText, exitCode } from '../errors.ts';
import { type LocalCommand, singleParam } from '../local-command.ts';

export const monitorCommand: LocalCommand = {
  spec: {
    words: 'qm monitor',
    args: ['vmid'],
    params: { vmid: { type: 'integer', format: 'pve-vmid' } },
    required: ['vmid'],
    implied: [],
  },
  description:
    "Opens the QEMU monitor. Reads commands from the terminal or standard input; exit with 'quit' or Ctrl-D.",
  paramHelp: { vmid: { description: 'The unique ID of the guest.' } },
  run: async (session, parsed) => {
    // Imported lazily, so that other commands start faster.
    const { createInterface } = await import('node:readline/promises');
    const { system } = session;
    const vmid = encodeURIComponent(singleParam(parsed, 'vmid') ?? '');
    const path = `/nodes/${encodeURIComponent(session.localNode)}/qemu/${vmid}/monitor`;
    const isTerminal = process.stdin.isTTY === true;
    const lines = createInterface({
      input: process.stdin,
      ...(isTerminal ? { output: process.stdout } : {}),
    });
    let code: number = exitCode.ok;
    // Ctrl-C or Ctrl-D can close the input while a command runs, and prompting would then throw.
    let isClosed = false;
    lines.once('close', () => {
      isClosed = true;
    });
    const prompt = () => {
      if (isTerminal && !isClosed) lines.prompt();
    };
    lines.setPrompt('qm> ');
    lines.on('SIGINT', () => lines.close());
    prompt();
    for await (const line of lines) {
      const command = line.trim();
      // QEMU's `quit` command would terminate the VM. As in Proxmox VE, it only exits the monitor here.
      if (command === 'quit' || command === 'q') break;
      if (command !== '') {
        try {
          const { data } = await session.api.call('POST', path, { command });
          const text = String(data ?? '').replaceAll('\r', '');
          if (text !== '') system.out(text.endsWith('\n') ? text : `${text}\n`);
        } catch (error) {
          system.err(errorText(error));
          code = exitCode.refused;
        }
      }
      prompt();
    }
    lines.close();
    return code;
  },
};

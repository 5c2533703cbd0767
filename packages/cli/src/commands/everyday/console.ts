/** `ryokan console` connects this terminal to the serial port of a VM or the console of a container, on any node. */
import type { Duplex } from 'node:stream';
import { ApiError, exitCode, LocalError } from '../../errors.ts';
import { type LocalCommand, singleParam } from '../../local-command.ts';
import { bridgeTerminal, escapeCode } from '../terminal-command.ts';
import { findGuest, guestLabel, guestPath } from './find-guest.ts';
import { currentStatus, guestHelp, guestSpec } from './guest-command.ts';

const acknowledgement = 'OK';
const spec = guestSpec('console', 'one', { escape: { type: 'string' } });

/** Consumes the response with which the terminal protocol accepts a ticket. */
function readAcknowledgement(stream: Duplex): Promise<void> {
  return new Promise((resolve, reject) => {
    const onReadable = () => {
      if (stream.read(acknowledgement.length) === null) return;
      stream.off('readable', onReadable);
      resolve();
    };
    const fail = () => reject(new LocalError('the node closed the console. Check that the guest is running'));
    stream.on('readable', onReadable).once('close', fail).once('error', fail);
  });
}

export const consoleCommand: LocalCommand = {
  spec,
  description: 'Opens the text console of a guest, which works without a network. Ctrl-O leaves it.',
  paramHelp: {
    ...guestHelp,
    escape: { description: 'Key to exit. Use ^A to ^_ for control characters.', default: '^O' },
  },
  async run(session, parsed) {
    const escapeText = singleParam(parsed, 'escape') ?? '^O';
    const escapeKey = escapeCode(escapeText, spec.words);
    const guest = await findGuest(session, singleParam(parsed, 'guest') ?? '');
    if ((await currentStatus(session, guest)).status === 'stopped')
      throw new ApiError(500, `${guestLabel(guest)} is stopped. Start it with 'ryokan start ${guest.vmid}'`);
    const { data } = await session.api.call('POST', `${guestPath(guest)}/termproxy`, {});
    const { user, ticket, port } = data as { user: string; ticket: string; port: number | string };
    const params = { port: String(port), vncticket: ticket };
    const stream = await session.api.stream(`${guestPath(guest)}/vncwebsocket`, params);
    stream.write(`${user}:${ticket}\n`);
    await readAcknowledgement(stream);
    const { stdin, stdout } = process;
    const resize = () => stream.write(`1:${stdout.columns}:${stdout.rows}:`);
    if (stdout.isTTY) resize();
    if (stdin.isTTY)
      session.system.err(
        `Console of ${guestLabel(guest)}. ${escapeText} leaves; Enter may wake the guest.\r\n`,
      );
    stdout.on('resize', resize);
    try {
      await bridgeTerminal(stream, escapeKey, (input) =>
        Buffer.concat([Buffer.from(`0:${input.length}:`), input]),
      );
    } finally {
      stdout.off('resize', resize);
    }
    return exitCode.ok;
  },
};

/**
 * Process that serves one terminal as a graphical console over VNC or SPICE. It parses untrusted input from the client
 * and the guest, so it runs in a sandbox with only its connections (see console/vnc-target.ts). It exits when
 * any of them closes.
 */
import { Socket } from 'node:net';
import {
  clientDescriptor,
  inputMessages,
  readSettings,
  sizeMessage,
  spiceDescriptors,
  terminalDescriptor,
} from '../console/screen/console-link.ts';
import { Font } from '../console/screen/font.ts';
import { RfbError } from '../console/screen/rfb/rfb-error.ts';
import { RfbSession } from '../console/screen/rfb/rfb-session.ts';
import { SpiceError } from '../console/screen/spice/channel.ts';
import { serveSpice } from '../console/screen/spice/spice-session.ts';
import { TerminalScreen } from '../console/screen/terminal-screen.ts';
import { ByteReader, EndOfStream } from '../util/byte-reader.ts';

const sockets: Socket[] = [];

function openSocket(fd: number): Socket {
  const socket = new Socket({ fd });
  sockets.push(socket);
  return socket.on('error', () => socket.destroy());
}

const terminal = openSocket(terminalDescriptor);

/**
 * Exits silently if either side disconnected, or with a message on stderr if the client violated the
 * protocol.
 */
function end(error: unknown): never {
  const isViolation = error instanceof RfbError || error instanceof SpiceError;
  if (isViolation) console.error(error.message);
  else if (!(error instanceof EndOfStream) && !sockets.some((socket) => socket.destroyed)) throw error;
  process.exit(isViolation ? 1 : 0);
}

async function feed(screen: TerminalScreen, output: ByteReader): Promise<never> {
  for await (const chunk of output.rest()) await screen.write(chunk);
  throw new EndOfStream();
}

const output = new ByteReader(terminal);
const settings = await readSettings(output);
const screen = new TerminalScreen({
  ...settings,
  font: Font.read(),
  onInput: (text) => terminal.write(inputMessages(text)),
  onResize: (columns, rows) => terminal.write(sizeMessage(columns, rows)),
});
const { password, spiceLayout } = settings;
const session = spiceLayout
  ? serveSpice(spiceDescriptors.map(openSocket), screen, password, spiceLayout)
  : new RfbSession(openSocket(clientDescriptor), screen, password).run();
await Promise.race([feed(screen, output), session]).catch(end);

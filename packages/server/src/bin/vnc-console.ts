/**
 * Process that serves one terminal as a graphical console over VNC. It parses untrusted input from the client
 * and the guest, so it runs in a sandbox with only two connections (see console/vnc-target.ts). It exits when
 * either of them closes.
 */
import { Socket } from 'node:net';
import {
  clientDescriptor,
  inputMessages,
  readSettings,
  sizeMessage,
  terminalDescriptor,
} from '../console/screen/console-link.ts';
import { Font } from '../console/screen/font.ts';
import { RfbError } from '../console/screen/rfb/rfb-error.ts';
import { RfbSession } from '../console/screen/rfb/rfb-session.ts';
import { TerminalScreen } from '../console/screen/terminal-screen.ts';
import { ByteReader, EndOfStream } from '../util/byte-reader.ts';

const client = new Socket({ fd: clientDescriptor });
const terminal = new Socket({ fd: terminalDescriptor });
client.on('error', () => client.destroy());
terminal.on('error', () => terminal.destroy());

/**
 * Exits silently if either side disconnected, or with a message on stderr if the client violated the
 * protocol.
 */
function end(error: unknown): never {
  if (error instanceof RfbError) console.error(error.message);
  else if (!(error instanceof EndOfStream) && !client.destroyed && !terminal.destroyed) throw error;
  process.exit(error instanceof RfbError ? 1 : 0);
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
await Promise.race([feed(screen, output), new RfbSession(client, screen, settings.password).run()]).catch(
  end,
);

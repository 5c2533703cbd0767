import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { AccessControl } from '../access/access-control.ts';
import type { ConsoleTarget } from './session.ts';
import { ConsoleSessions } from './sessions.ts';

const user = 'root@pam';
const ticket = 'ticket';
const caller = { user, isStillValid: () => true, can: () => true };

let folder: string;
let consoles: ConsoleSessions;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-consoles-'));
  const access = { consoleTicket: () => ticket, checkConsoleTicket: () => true };
  consoles = new ConsoleSessions(partial<AccessControl>(access));
  await consoles.listen(join(folder, 'relay'));
});
afterEach(async () => {
  consoles.close();
  await rm(folder, { recursive: true });
});

/** Connects a client and sends its token. `ended` resolves when the console closes. */
async function openConsole(target: ConsoleTarget): Promise<{ client: Socket; ended: Promise<void> }> {
  let end = () => {};
  const ended = new Promise<void>((resolve) => {
    end = resolve;
  });
  const { port } = consoles.create(caller, '/vms/100', target, end);
  const token = consoles.admit(caller, '/vms/100', port, ticket);
  const client = connect(join(folder, 'relay'));
  client.on('error', () => {});
  client.write(`${token}\n${target.terminal ? `${user}:${ticket}\n` : ''}`);
  return { client, ended };
}

test.each([true, false])(
  'closes the console if the client disconnects while it is opening (terminal: %s)',
  async (terminal) => {
    const backend = new PassThrough();
    let begin = () => {};
    const begun = new Promise<void>((resolve) => {
      begin = resolve;
    });
    let socketClosed: Promise<unknown> = Promise.resolve();
    const { client, ended } = await openConsole({
      terminal,
      open: async (session) => {
        if (session.socket) socketClosed = once(session.socket, 'close');
        session.socket?.resume();
        begin();
        await socketClosed;
        return backend;
      },
    });
    await begun;
    client.destroy();
    await ended;
    expect(backend.destroyed).toBe(true);
  },
);

test('closes the console if the backend stream is already closed when it opens', async () => {
  const { client, ended } = await openConsole({
    terminal: false,
    open: async () => {
      const backend = new PassThrough();
      backend.destroy();
      await once(backend, 'close');
      return backend;
    },
  });
  await Promise.all([ended, once(client.resume(), 'close')]);
});

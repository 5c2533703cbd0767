/**
 * Tests consoles the way clients open them, and the live event stream.
 *
 * @module-tag safety
 */
import { request as httpsRequest } from 'node:https';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import WebSocket from 'ws';
import { type ApiSession, logIn } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { waitFor } from '../../support/node/wait.ts';
import { countColors, decodePng } from '../../support/vm/png.ts';

let node: TestNode;
let admin: ApiSession;

interface ConsoleProxy {
  readonly port: number;
  readonly ticket: string;
  readonly user: string;
  readonly upid: string;
  readonly password?: string;
}

beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
  // Without a display, the firmware writes to the serial port, so there is output to read almost immediately.
  await admin.run('POST', `${node.path}/qemu`, {
    vmid: 100,
    memory: 64,
    serial0: 'socket',
    vga: 'serial0',
    start: 1,
  });
  await admin.run('POST', `${node.path}/qemu`, { vmid: 101, memory: 64, start: 1 });
});
afterAll(() => node?.stop());

const socketUrl = (path: string, opened: ConsoleProxy) =>
  `wss://127.0.0.1:${node.port}/api2/json${path}/vncwebsocket?port=${opened.port}&vncticket=${encodeURIComponent(opened.ticket)}`;

/**
 * Opens a WebSocket and collects the received data. Rejects with the HTTP status if the upgrade is refused.
 */
function open(url: string, session = admin): Promise<{ socket: WebSocket; text: () => string }> {
  return new Promise((resolve, reject) => {
    const socket = new WebSocket(url, 'binary', {
      rejectUnauthorized: false,
      headers: { Cookie: String(session.headers.Cookie) },
    });
    let text = '';
    socket.on('message', (data: Buffer) => {
      text += data.toString('latin1');
    });
    socket.on('unexpected-response', (_request, response) =>
      reject(new Error(`HTTP ${response.statusCode}`)),
    );
    socket.on('error', reject);
    socket.on('open', () => resolve({ socket, text: () => text }));
  });
}

const waitForOutput = (text: () => string, pattern: RegExp, timeout = 20) =>
  waitFor(async () => (pattern.test(text()) ? true : undefined), {
    timeout,
    what: () => `${pattern} in ${JSON.stringify(text().slice(-300))}`,
  });

test('previews the screen of a VM for concurrent callers, and returns nothing without a display', async () => {
  const preview = (vmid: number) =>
    admin.call<{ screenshot?: string }>('GET', `${node.path}/qemu/${vmid}/screen`);
  const colors = async () =>
    countColors(decodePng(Buffer.from((await preview(101)).screenshot ?? '', 'base64')));
  await expect.poll(colors, { timeout: 30_000 }).toBeGreaterThan(1);
  await Promise.all([colors(), colors(), colors()]);
  expect(await preview(100)).toEqual({});
});

describe('VNC console', () => {
  test("proxies the guest's VNC server over the WebSocket with password authentication", async () => {
    const opened = await admin.call<ConsoleProxy>('POST', `${node.path}/qemu/101/vncproxy`, {
      websocket: 1,
      'generate-password': 1,
    });
    expect(opened.ticket).toMatch(/^PVEVNC:/);
    expect(opened.port).toBeGreaterThanOrEqual(5900);
    expect(opened.port).toBeLessThanOrEqual(5999);
    expect(opened.password).toHaveLength(8);
    const { socket, text } = await open(socketUrl(`${node.path}/qemu/101`, opened));
    expect(socket.protocol).toBe('binary');
    await waitForOutput(text, /^RFB 003\.008\n/);
    socket.send('RFB 003.008\n');
    // The server offers exactly one security type: 2 (VNC authentication).
    await waitFor(
      async () =>
        text().startsWith('RFB 003.008\n') && text().slice(12, 14) === String.fromCharCode(1, 2)
          ? true
          : undefined,
      { timeout: 5, what: 'the list of security types' },
    );
    const running = await admin.get<{ status: string }>(`${node.path}/tasks/${opened.upid}/status`);
    expect(running.status).toBe('running');
    socket.close();
    expect((await admin.waitForTask(opened.upid, 10)).exitstatus).toBe('OK');
  });

  test('returns the same password to concurrent clients, because QEMU supports only one', async () => {
    const requestConsole = () =>
      admin.call<ConsoleProxy>('POST', `${node.path}/qemu/101/vncproxy`, {
        websocket: 1,
        'generate-password': 1,
      });
    const [first, second] = await Promise.all([requestConsole(), requestConsole()]);
    expect(first.password).toBe(second.password);
    expect(first.ticket).not.toBe(second.ticket);
  });

  test('accepts a ticket only for its console and user, and only once', async () => {
    const opened = await admin.call<ConsoleProxy>('POST', `${node.path}/qemu/101/vncproxy`, { websocket: 1 });
    await expect(open(socketUrl(`${node.path}/qemu/100`, opened))).rejects.toThrow('HTTP 403');
    await expect(
      open(socketUrl(`${node.path}/qemu/101`, { ...opened, ticket: `${opened.ticket.slice(0, -4)}AAA=` })),
    ).rejects.toThrow('HTTP 403');
    await admin.call('POST', '/access/users', { userid: 'other@pve', password: 'other-12345' });
    await admin.call('PUT', '/access/acl', { path: '/', users: 'other@pve', roles: 'Administrator' });
    const other = await logIn(node.url, 'other@pve', 'other-12345');
    await expect(open(socketUrl(`${node.path}/qemu/101`, opened), other)).rejects.toThrow('HTTP 403');
    other.close();
    const { socket } = await open(socketUrl(`${node.path}/qemu/101`, opened));
    socket.close();
    await expect(open(socketUrl(`${node.path}/qemu/101`, opened))).rejects.toThrow('HTTP 403');
  });

  test('closes when its session, permission or user is revoked, but not when another session ends', async () => {
    const userid = 'watcher@pve';
    await admin.call('POST', '/access/users', { userid, password: 'watcher-1234' });
    const path = `${node.path}/qemu/101`;
    const acl = { path: '/vms/101', users: userid, roles: 'PVEVMUser' };
    await admin.call('PUT', '/access/acl', acl);
    const watch = async () => {
      const session = await logIn(node.url, userid, 'watcher-1234');
      const opened = await session.call<ConsoleProxy>('POST', `${path}/vncproxy`, { websocket: 1 });
      const { socket, text } = await open(socketUrl(path, opened), session);
      await waitForOutput(text, /^RFB/);
      const isOpen = () => socket.readyState === WebSocket.OPEN;
      const waitForClose = () => waitFor(() => !isOpen(), { timeout: 15, what: 'the end of the console' });
      return { session, isOpen, ends: waitForClose, upid: opened.upid };
    };
    const [first, other] = [await watch(), await watch()];
    await first.session.call('DELETE', '/access/sessions/current');
    await first.ends();
    expect((await admin.waitForTask(first.upid, 10)).exitstatus).toBe('OK');
    expect(other.isOpen()).toBe(true);
    await admin.call('PUT', '/access/acl', { ...acl, delete: 1 });
    await other.ends();
    await admin.call('PUT', '/access/acl', acl);
    const third = await watch();
    await admin.call('PUT', `/access/users/${userid}`, { enable: 0 });
    await third.ends();
    for (const { session } of [first, other, third]) session.close();
  });

  test('refuses a console for a stopped guest', async () => {
    await admin.run('POST', `${node.path}/qemu`, { vmid: 102, memory: 64 });
    expect((await admin.request('POST', `${node.path}/qemu/102/vncproxy`)).reason).toBe('VM 102 not running');
  });
});

describe('terminal', () => {
  test('shows firmware output on the serial console after a reset, and accepts input', async () => {
    const opened = await admin.call<ConsoleProxy>('POST', `${node.path}/qemu/100/termproxy`);
    const { socket, text } = await open(socketUrl(`${node.path}/qemu/100`, opened));
    socket.send(`${opened.user}:${opened.ticket}\n`);
    await waitForOutput(text, /^OK/);
    await admin.run('POST', `${node.path}/qemu/100/status/reset`);
    await waitForOutput(text, /SeaBIOS/);
    socket.send('1:100:30:');
    socket.send('2');
    socket.send('0:1:\x1b');
    socket.close();
  });

  test('hands the serial console over to a second client and notifies the first client', async () => {
    const windows = [];
    for (let count = 0; count < 2; count++) {
      const opened = await admin.call<ConsoleProxy>('POST', `${node.path}/qemu/100/termproxy`);
      const { socket, text } = await open(socketUrl(`${node.path}/qemu/100`, opened));
      const closed = new Promise((done) => socket.once('close', done));
      socket.send(`${opened.user}:${opened.ticket}\n`);
      await waitForOutput(text, /^OK/);
      windows.push({ socket, text, closed });
    }
    const [first, second] = windows;
    await first?.closed;
    expect(first?.text()).toContain('[admin@pve has opened this console. This connection was closed.]');
    await admin.run('POST', `${node.path}/qemu/100/status/reset`);
    await waitForOutput(second?.text ?? String, /SeaBIOS/);
    second?.socket.close();
  });

  test('closes the connection without output when the first line has a wrong ticket', async () => {
    const opened = await admin.call<ConsoleProxy>('POST', `${node.path}/qemu/100/termproxy`);
    const { socket, text } = await open(socketUrl(`${node.path}/qemu/100`, opened));
    const closed = new Promise((done) => socket.once('close', done));
    socket.send(`${opened.user}:wrong\n`);
    await closed;
    expect(text()).toBe('');
  });

  test('shows a login prompt in the node shell', async () => {
    const opened = await admin.call<ConsoleProxy>('POST', `${node.path}/termproxy`);
    const { socket, text } = await open(socketUrl(node.path, opened));
    socket.send(`${opened.user}:${opened.ticket}\n`);
    await waitForOutput(text, /^OK[\s\S]*login: $/);
    socket.close();
    expect((await admin.waitForTask(opened.upid, 10)).exitstatus).toBe('OK');
  });
});

describe('events', () => {
  test('streams config, resource and task events as they happen', async () => {
    let text = '';
    const stream = httpsRequest(`${node.url}/api2/json/cluster/events`, {
      rejectUnauthorized: false,
      headers: { ...admin.headers },
    });
    stream.on('response', (response) => {
      expect(response.headers['content-type']).toBe('text/event-stream');
      response.on('data', (chunk: Buffer) => {
        text += chunk.toString();
      });
    });
    stream.on('error', () => {});
    stream.end();
    await waitForOutput(() => text, /^event: hello\n/);
    await admin.call('PUT', `${node.path}/qemu/102/config`, { name: 'eventful' });
    await waitForOutput(
      () => text,
      /event: config\ndata: \{"path":"nodes\/test1\/qemu-server\/102\.conf"\}/,
      5,
    );
    await waitForOutput(() => text, /event: resource\ndata: \{"id":"qemu\/102"[^\n]*"name":"eventful"/, 5);
    await admin.run('POST', `${node.path}/qemu/102/status/start`);
    await waitForOutput(() => text, /event: task\ndata: [^\n]*"type":"qmstart"[^\n]*"status":"OK"/, 5);
    await waitForOutput(() => text, /event: resource\ndata: \{"id":"qemu\/102"[^\n]*"status":"running"/, 5);
    expect(text).not.toMatch(/event: log/);
    stream.destroy();
  });
});

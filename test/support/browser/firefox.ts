/** Drives Debian's Firefox through WebDriver BiDi. Playwright needs commands that Firefox ESR does not have. */
import { spawn } from 'node:child_process';
import { on, once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import WebSocket from 'ws';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { waitFor } from '../node/wait.ts';

const firefoxPath = process.env.FIREFOX ?? '/usr/bin/firefox-esr';
/** WebDriver's characters for keys that type no text. */
export const webDriverKeys = { tab: '\ue004', enter: '\ue006' } as const;

export interface FirefoxTab {
  goto(url: string): Promise<void>;
  /** Waits for the element that matches an XPath expression, and returns its ID. */
  find(xpath: string): Promise<string>;
  click(xpath: string): Promise<void>;
  /** Chooses the option with this value in a select. */
  select(xpath: string, value: string): Promise<void>;
  /** Returns the result of a JavaScript expression, which must be a primitive value. */
  evaluate(expression: string): Promise<unknown>;
  /** Presses a key for each character. */
  type(text: string): Promise<void>;
}

/** Firefox sends everything except loopback traffic to a proxy that does not exist, so it reaches none of its services. */
const preferencesFor = (profile: string) => ({
  'network.proxy.type': 1,
  'network.proxy.socks': `file://${profile}/no-proxy`,
  'network.proxy.socks_port': 1,
  'network.proxy.failover_direct': false,
  'network.proxy.allow_bypass': false,
  'network.dns.disabled': true,
  'dom.ipc.processPrelaunch.enabled': false,
});

/** With `authority`, the path of a PEM file, Firefox trusts that one and checks certificates. Otherwise it accepts all. */
export async function withFirefox(
  use: (tab: FirefoxTab) => Promise<void>,
  authority?: string,
): Promise<void> {
  const profile = await mkdtemp('/tmp/ryfirefox-');
  if (authority)
    await run('certutil', ['-A', '-d', `sql:${profile}`, '-n', 'node', '-t', 'C,,', '-i', authority]);
  const lines = Object.entries(preferencesFor(profile)).map(
    ([name, value]) => `user_pref("${name}", ${JSON.stringify(value)});\n`,
  );
  await writeFile(`${profile}/user.js`, lines.join(''));
  const args = [
    '--headless',
    '--no-remote',
    '--profile',
    profile,
    '--remote-debugging-port=0',
    'about:blank',
  ];
  const firefox = spawn(firefoxPath, args, {
    env: { ...process.env, HOME: profile },
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const exited = once(firefox, 'exit');
  let log = '';
  firefox.stderr.on('data', (chunk) => {
    log += chunk;
  });
  let socket: WebSocket | undefined;
  try {
    const url = await waitFor(async () => /listening on (ws:\S+)\s/.exec(log)?.[1], {
      timeout: 120,
      what: () => `the start of Firefox, which printed:\n${log}`,
    });
    socket = new WebSocket(`${url}/session`);
    await once(socket, 'open');
    await use(await firstTab(socket, authority === undefined));
  } finally {
    socket?.terminate();
    firefox.kill('SIGKILL');
    await exited;
    await rm(profile, { recursive: true, force: true, maxRetries: 10 });
  }
}

async function firstTab(socket: WebSocket, acceptInsecureCerts: boolean): Promise<FirefoxTab> {
  let lastId = 0;
  const call = async <T = void>(method: string, params: object): Promise<T> => {
    const id = ++lastId;
    socket.send(JSON.stringify({ id, method, params }));
    for await (const [data] of on(socket, 'message', { signal: AbortSignal.timeout(120_000) })) {
      const reply = JSON.parse(String(data)) as { id?: number; error?: string; message?: string; result: T };
      if (reply.id !== id) continue;
      if (reply.error) throw new Error(`${method}: ${reply.error}: ${reply.message}`);
      return reply.result;
    }
    throw new Error(`${method}: Firefox did not respond`);
  };
  await call('session.new', { capabilities: { alwaysMatch: { acceptInsecureCerts } } });
  const { context } = await call<{ context: string }>('browsingContext.create', { type: 'tab' });
  const perform = (type: string, actions: readonly object[]) =>
    call('input.performActions', { context, actions: [{ type, id: type, actions }] });
  const find = (xpath: string) =>
    waitFor(
      async () => {
        const query = { context, locator: { type: 'xpath', value: xpath } };
        return (await call<{ nodes: { sharedId: string }[] }>('browsingContext.locateNodes', query)).nodes[0]
          ?.sharedId;
      },
      { timeout: 60, every: 500, what: xpath },
    );
  await call('browsingContext.setViewport', { context, viewport: { width: 1440, height: 1200 } });
  const script = { target: { context }, awaitPromise: true };
  return {
    find,
    select: async (xpath, value) =>
      call('script.callFunction', {
        ...script,
        functionDeclaration:
          "(select, value) => { select.value = value; select.dispatchEvent(new Event('change', { bubbles: true })); }",
        arguments: [
          { sharedId: await find(`${xpath}[.//option[@value="${value}"]]`) },
          { type: 'string', value },
        ],
      }),
    evaluate: async (expression) =>
      (await call<{ result?: { value?: unknown } }>('script.evaluate', { ...script, expression })).result
        ?.value,
    goto: (url) => call('browsingContext.navigate', { context, url, wait: 'interactive' }),
    click: async (xpath) =>
      perform('pointer', [
        {
          type: 'pointerMove',
          x: 0,
          y: 0,
          origin: { type: 'element', element: { sharedId: await find(xpath) } },
        },
        { type: 'pointerDown', button: 0 },
        { type: 'pointerUp', button: 0 },
      ]),
    type: (text) =>
      perform(
        'key',
        [...text].flatMap((value) => ['keyDown', 'keyUp'].map((type) => ({ type, value }))),
      ),
  };
}

import { spawn } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import {
  forgetConnections,
  type RunConntrack,
  trackConnections,
  trackedConnections,
} from '../../../packages/server/src/network/tracked-connections.ts';
import { createNamespace, type NetworkNamespace } from '../../support/network/network-namespace.ts';
import { waitFor } from '../../support/node/wait.ts';

/** Firewall rules that accept only packets of established or related connections. */
const rules = `table inet guard {
  chain in {
    type filter hook input priority 0; policy drop;
    ct state established,related accept
  }
}
`;
const [server, guest] = ['192.0.2.1', '192.0.2.2'];
const port = '7000';

let outside: NetworkNamespace;
let inside: NetworkNamespace;
const conntrack: RunConntrack = (args) => inside.run('conntrack', ...args);

beforeAll(async () => {
  outside = await createNamespace();
  inside = await createNamespace();
  const peer = ['type', 'veth', 'peer', 'name', 'eth0', 'netns', inside.name];
  await outside.run('ip', 'link', 'add', 'eth0', ...peer);
  for (const [namespace, address] of [
    [outside, server],
    [inside, guest],
  ] as const) {
    await namespace.run('ip', 'address', 'add', `${address}/24`, 'dev', 'eth0');
    await namespace.run('ip', 'link', 'set', 'eth0', 'up');
  }
  const [program = '', ...rest] = [...inside.prefix, 'nft', '-f', '-'];
  await run(program, rest, { input: rules });
});
afterAll(async () => {
  await outside?.remove();
  await inside?.remove();
});

/** Runs JavaScript in the given network namespace, with stdin and stdout piped to the test. */
function script({ prefix }: NetworkNamespace, text: string) {
  const [program = '', ...rest] = [...prefix, process.execPath, '-e', text];
  return spawn(program, rest, { stdio: ['pipe', 'pipe', 'inherit'] });
}

test('the firewall accepts an existing connection again after its conntrack entry is restored', async () => {
  const sender = script(
    outside,
    `require('net').createServer((one) => process.stdin.pipe(one)).listen(${port}, () => console.log('ready'))`,
  );
  await new Promise((resolve) => sender.stdout.once('data', resolve));
  const receiver = script(inside, `require('net').connect(${port}, '${server}').pipe(process.stdout)`);
  let received = '';
  receiver.stdout.on('data', (bytes) => {
    received += String(bytes);
  });
  const waitForText = (text: string) =>
    waitFor(async () => received.includes(text), { timeout: 10, every: 20, what: text });
  try {
    sender.stdin.write('one');
    await waitForText('one');
    const connections = await trackedConnections([guest], conntrack);
    expect(connections).toHaveLength(1);
    expect(await trackedConnections(['192.0.2.3'], conntrack)).toEqual([]);

    await forgetConnections([guest], conntrack, []);
    expect(await trackedConnections([guest], conntrack)).toEqual([]);
    sender.stdin.write('two');
    await sleep(300);
    expect(received).toBe('one');

    await trackConnections([...connections, '-D --bad;line'], conntrack);
    await waitForText('two');
    await forgetConnections([guest], conntrack, [server]);
    expect(await trackedConnections([guest], conntrack)).toHaveLength(1);
  } finally {
    sender.kill('SIGKILL');
    receiver.kill('SIGKILL');
  }
});

import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { serveTunnelCommands, TunnelCommands } from './commands.ts';
import { parseEndpoint } from './endpoint.ts';

it('exchanges commands and responses, including large payloads and errors', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-tunnel-'));
  const server = createServer().listen(join(folder, 'socket'));
  await once(server, 'listening');
  const client = connect(join(folder, 'socket'));
  const [peer] = (await once(server, 'connection')) as [Socket];
  const serving = serveTunnelCommands(peer, async (command, { text }) => {
    if (command !== 'echo') throw new Error(`unknown command '${command}' given`);
    return { text };
  });
  const tunnel = new TunnelCommands(client);
  const text = 'ä\n'.repeat(100_000);
  expect(await tunnel.run('echo', { text })).toEqual({ text });
  await expect(tunnel.run('dance')).rejects.toThrow("unknown command 'dance' given");
  tunnel.close();
  await serving;
  server.close();
  rmSync(folder, { recursive: true });
});

it('parses an endpoint in Proxmox VE format', () => {
  const text = 'apitoken=PVEAPIToken=ann@pve!move=0a=b,host=pve.example.org,fingerprint=AA:BB';
  expect(parseEndpoint(text)).toEqual({
    host: 'pve.example.org',
    port: 8006,
    token: 'ann@pve!move=0a=b',
    fingerprint: 'AA:BB',
  });
  expect(() => parseEndpoint('host=pve.example.org,apitoken=secret')).toThrow('API token');
});

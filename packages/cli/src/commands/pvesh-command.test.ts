/** Passes the commands that the Web UI shows through Bash and the CLI, and compares the requests. */
import '@ryokan/api/methods/index.ts';
import { execFileSync } from 'node:child_process';
import { encodeParams, fillPath, type Params } from '@ryokan/api/client.ts';
import { isSecret, pveshCommand } from '@ryokan/api/command-line/pvesh-command.ts';
import { allMethods, type Method } from '@ryokan/api/method.ts';
import { userCreate } from '@ryokan/api/methods/access/access.ts';
import { storageCreate } from '@ryokan/api/methods/storage/storage.ts';
import { storageDownload } from '@ryokan/api/methods/storage/uploads.ts';
import { isSecretParameter } from '@ryokan/api/secrets/secrets.ts';
import { expect, it } from 'vitest';
import { buildCliManifest } from '../manifest-build.ts';
import { runTest } from '../test-support.ts';
import { fakeDaemon } from '../testing/daemon-testbed.ts';

const daemon = fakeDaemon();
const { manifest } = buildCliManifest(allMethods(), '1.2.3');
const secret = `--it's "$a" secret`;

/** Returns the arguments of each `pvesh` call in the script. */
function throughBash(script: string, variables: readonly string[]): string[][] {
  const output = execFileSync('/bin/bash', ['--norc'], {
    input: `pvesh() { printf '%s\\0' "$@" END; }\n${script}`,
    env: Object.fromEntries(variables.map((name) => [name, secret])),
    encoding: 'utf8',
    stdio: 'pipe',
  });
  return output
    .split('\0END\0')
    .slice(0, -1)
    .map((call) => call.split('\0'));
}

async function expectSameRequests(requests: readonly { method: Method; params: Params }[]) {
  const { text, variables } = pveshCommand(requests);
  expect(text).not.toContain('"$a" secret');
  expect(text).not.toMatch(/(?<! &&)\p{Cc}/u);
  const calls = throughBash(text, variables);
  for (const [index, { method, params }] of requests.entries()) {
    const { err } = await runTest(['pvesh', ...(calls[index] ?? [])], {
      socket: daemon.socket,
      manifest: () => manifest,
    });
    const [sent] = daemon.received.splice(0);
    const { path, rest } = fillPath(method.path, params);
    expect
      .soft([sent?.verb, sent?.path.replace('/api2/json', ''), String(sent?.params)], `${method.id}: ${err}`)
      .toEqual([method.verb, path, String(encodeParams(rest))]);
  }
}

function sample(method: Method, name: string): Params[string] {
  const schema = method.params.properties[name];
  if (method.path.endsWith(`{${name}}`) && ['volume', 'cidr'].includes(name)) return 'local:iso/a b.iso';
  if (schema?.type === 'boolean') return name.length % 2 === 0;
  if (schema?.type === 'integer' || schema?.type === 'number') return 100;
  const text = isSecretParameter(name, schema) || isSecret(method, name, 'a') ? secret : `a 'b' ${name}`;
  return schema?.type === 'array' ? [text, text] : text;
}

it('yields the same request for every parameter of every changing method', async () => {
  const methods = allMethods().filter(({ verb, transport }) => verb !== 'GET' && !transport);
  expect(methods.length).toBeGreaterThan(300);
  await expectSameRequests(
    methods.map((method) => ({
      method,
      params: Object.fromEntries(
        Object.keys(method.params.properties).map((name) => [name, sample(method, name)]),
      ),
    })),
  );
}, 120_000);

it('keeps the text of the user as it is', async () => {
  const texts = [
    '',
    ' ',
    '$(echo a) `echo b` $HOME; * ~ !! #',
    "a'\\n\n'!b",
    '\t1\r\x03\x1b[0m\u202e',
    '日本語 🏯',
    '--help',
    '--noproxy',
    '--',
    '-h',
    'help',
    '{a,b}',
  ];
  await expectSameRequests(
    texts.map((comment) => ({ method: userCreate, params: { userid: 'a@pve', comment } })),
  );
});

it.each(['cluster.health.heartbeatEnable', 'cluster.notifications.webhook.create'])(
  'hides the URL of %s',
  (id) => {
    const method = allMethods().find((other) => other.id === id) as Method;
    expect(pveshCommand([{ method, params: { url: 'https://example.com/a' } }]).variables).toEqual([
      'SECRET_URL',
    ]);
  },
);

it('hides the environment of a container, and offers no command that would drop variables', () => {
  const method = allMethods().find(
    ({ verb, path }) => verb === 'PUT' && path.endsWith('lxc/{vmid}/config'),
  ) as Method;
  expect(pveshCommand([{ method, params: { env: 'A=1' } }]).variables).toEqual(['SECRET_ENV']);
  expect(pveshCommand([{ method, params: { env: 'A=1\0B=2' } }]).text).toBe('');
});

it('does not run while a secret is unset', () => {
  const { text } = pveshCommand([{ method: userCreate, params: { userid: 'a@pve', password: secret } }]);
  expect(() => throughBash(text, [])).toThrow('SECRET_PASSWORD');
});

it('hides credentials in a URL, but not the request to generate a key', () => {
  const { text, variables } = pveshCommand([
    {
      method: storageDownload,
      params: { node: 'a', storage: 'b', url: 'https://me:word@example.com/a.iso' },
    },
    { method: storageCreate, params: { 'encryption-key': 'autogen' } },
  ]);
  expect(variables).toEqual(['SECRET_URL']);
  expect(text).not.toContain('word');
});

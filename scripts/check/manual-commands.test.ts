/**
 * Runs every command in the code blocks of docs/guide through the CLI, to check that it exists and that the
 * API method accepts its parameters.
 */
import { allMethods, type Method } from '@ryokan/api/method.ts';
import '@ryokan/api/methods/index.ts';
import { validate } from '@ryokan/api/validate.ts';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { buildCliManifest } from '../../packages/cli/src/manifest-build.ts';
import { runTest } from '../../packages/cli/src/test-support.ts';
import { FakeDaemon, type ReceivedRequest } from '../../packages/cli/src/testing/daemon-testbed.ts';
import { manualCommands } from '../../test/support/node/manual-commands.ts';

/** Matches the commands of the CLI. All other commands in the guide are system commands. */
const client = /^(sudo \.\/ryokan )?(qm|qmrestore|pct|vzdump|pve[a-z]+) /;
/** Skipped commands, which read the user's files or make more than one request. */
const skipped = /import-config|pvesm upload|pvecm (add|token|qdevice|leave|status|nodes)|pct enter/;

const commands = [...manualCommands().values()]
  .flat()
  .filter((command) => client.test(command) && !skipped.test(command));
const built = buildCliManifest(allMethods(), '1.2.3');
const daemon = new FakeDaemon();
beforeAll(() => daemon.open());
afterAll(() => daemon.close());

const words = (command: string): string[] =>
  [...command.matchAll(/(?:[^\s'"]|'[^']*'|"[^"]*")+/g)].map(([word]) => word.replaceAll(/['"]/g, ''));

function methodOf({
  verb,
  path,
}: ReceivedRequest): { method: Method; values: Record<string, string> } | undefined {
  for (const method of allMethods()) {
    if (method.verb !== verb) continue;
    const names = [...method.path.matchAll(/\{([^}]+)\}/g)].map(([, name = '']) => name);
    const match = new RegExp(`^${method.path.replaceAll(/\{[^}]+\}/g, '([^/]+)')}$`).exec(path);
    if (match)
      return {
        method,
        values: Object.fromEntries(names.map((name, i) => [name, decodeURIComponent(match[i + 1] ?? '')])),
      };
  }
  return undefined;
}

/** Returns the validation error for a request, or undefined if the method would accept it. */
function problemOf(request: ReceivedRequest): string | undefined {
  const found = methodOf(request);
  if (!found) return `no method ${request.verb} ${request.path}`;
  const raw: Record<string, unknown> = { ...found.values };
  for (const name of new Set(request.params.keys())) {
    const all = request.params.getAll(name);
    raw[name] = all.length > 1 ? all : all[0];
  }
  const checked = validate(found.method.params, raw);
  return checked.errors && `${found.method.id}: ${JSON.stringify(checked.errors)}`;
}

it('finds the commands in the guide', () => expect(commands.length).toBeGreaterThan(60));

it.each(commands)('%s', async (command) => {
  const problems: string[] = [];
  daemon.handle = (request) => {
    const problem = problemOf(request);
    if (problem !== undefined) problems.push(problem);
    if (request.path === '/cluster/recovery-key') return { body: { data: { created: 1 } } };
    const returns = methodOf(request)?.method.returns;
    return { body: { data: returns?.type === 'array' ? [] : returns?.type === 'object' ? {} : null } };
  };
  const typed = words(command.replace(/^sudo \.\/ryokan /, '').replaceAll(/\bNODE\b/g, 'pve1'));
  const { code, err } = await runTest(typed, {
    socket: daemon.socket,
    manifest: () => built.manifest,
    help: () => built.help,
    askSecret: async () => 'A-long-Password-1',
    readText: (path) => (path.endsWith('.pub') ? 'ssh-ed25519 AAAA ann' : '{"node":"pve1"}'),
  });
  expect(problems).toEqual([]);
  expect(err).toBe('');
  expect(code).not.toBe(2);
});

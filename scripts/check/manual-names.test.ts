/**
 * Checks that every command, API path and option that the README and docs/guide name exists, in code blocks and in
 * inline code. manual-commands.test.ts also validates the values, but only of complete commands in code blocks.
 */
import { commandTable } from '@ryokan/admin/command-table.ts';
import { allMethods } from '@ryokan/api/method.ts';
import '@ryokan/api/methods/index.ts';
import { expect, it } from 'vitest';
import { commonOptions } from '../../packages/cli/src/command.ts';
import { allCommands } from '../../packages/cli/src/commands/all-commands.ts';
import { methodsAt, type Params, paramKey, paramsOf } from '../../packages/cli/src/manifest.ts';
import { buildCliManifest } from '../../packages/cli/src/manifest-build.ts';
import { developmentCommands } from '../command-table.ts';
import { allTokens, readGuideAndReadme } from '../manual/pages.ts';

/** Options that the manual names without a command, and that are not literally options of Ryokan. */
const otherOptions = ['no-install-recommends', 'exclude', 'internal-certs', 'OPTION', 'mpN', 'proto'];

const { manifest, help } = buildCliManifest(allMethods(), '1.2.3');
const optionsIn = (text: string) =>
  [...text.matchAll(/(?<![\w-])--(\w[\w-]*)/g)].map(([, name = '']) => name);
const accepts = (params: Params) => (option: string) =>
  Object.hasOwn(commonOptions, option) || paramKey(params, option) !== undefined;

const adminCommands = [...commandTable, ...developmentCommands].flat();
const usageOf = (name: string) =>
  adminCommands.flatMap((command) => (command.name === name ? command.help.map(({ usage }) => usage) : []));

/** Maps the words of each command to a function that tests the name of an option. */
const commands = new Map<string, (option: string) => boolean>([
  ['ryokan', (option) => option === 'version'],
  ...allCommands(manifest, help).flatMap(({ spec, aliases }) =>
    [spec.words, ...aliases].map((words) => [words, accepts(spec.params)] as const),
  ),
  ...adminCommands.map(({ name }) => {
    const usage = usageOf(name).join(' ').replace('options of up', usageOf('up').join(' '));
    return [`ryokan ${name}`, (option: string) => optionsIn(usage).includes(option)] as const;
  }),
]);
const programs = new Set([...commands.keys()].map((words) => words.split(' ')[0]));
const verbs: Record<string, string> = { get: 'GET', create: 'POST', set: 'PUT', delete: 'DELETE' };

/** Returns what is wrong with a command line or a fragment of one. Commands of other programs are ignored. */
function problemsOf(line: string): string[] {
  const text = line
    .replace(/'[^']*'|"[^"]*"/g, 'VALUE')
    .replace(/ -- .*/, '')
    .replace(/^(sudo )?(\.\/)?/, '')
    .replace(/^qm agent \d+/, 'qm agent');
  const unknown = (isKnown: (option: string) => boolean) =>
    optionsIn(text).flatMap((option) => (isKnown(option) ? [] : [`unknown option --${option}`]));
  if (text.startsWith('--')) {
    const tests = [
      ...commands.values(),
      ...manifest.methods.map((method) => accepts(paramsOf(manifest, method))),
    ];
    return unknown((option) => otherOptions.includes(option) || tests.some((test) => test(option)));
  }
  const words = text.split(/\s+/);
  const [program = '', verb = '', path = ''] = words;
  if (program === 'ryokan' && programs.has(verb)) return problemsOf(words.slice(1).join(' '));
  if (!programs.has(program)) {
    // The manual abbreviates `ryokan up --data DIR` to `up --data DIR`.
    return usageOf(program).length > 0 && optionsIn(text).length > 0 ? problemsOf(`ryokan ${text}`) : [];
  }
  if (verb === 'help' || verb === '…') return [];
  if (program === 'pvesh' && verbs[verb] && path.startsWith('/')) {
    const match = methodsAt(manifest, path).find(({ method }) => method.verb === verbs[verb]);
    if (!match) return ['unknown API path'];
    return unknown((option) => option === 'OPTION' || accepts(paramsOf(manifest, match.method))(option));
  }
  // A program or a group of commands, such as `pvenode` or `pvenode updates`.
  if ([...commands.keys()].some((name) => name.startsWith(`${text} `))) return [];
  const name = words
    .map((_, index) => words.slice(0, index + 1).join(' '))
    .findLast((prefix) => commands.has(prefix) && (prefix !== 'ryokan' || verb.startsWith('-')));
  const test = commands.get(name ?? '');
  return test ? unknown(test) : ['unknown command'];
}

it.each([
  ['qm strat 100', 'unknown command'],
  ['sudo ./ryokan patch', 'unknown command'],
  ['ha-manager set vm:100 --failbak 0', 'unknown option --failbak'],
  ['sudo ./ryokan down --all', 'unknown option --all'],
  ['pvesh get /cluster/nothing', 'unknown API path'],
  ['pvesh set /cluster/options --hst 0', 'unknown option --hst'],
  ['--no-such-option 1', 'unknown option --no-such-option'],
])('rejects %s', (line, problem) => expect(problemsOf(line)).toEqual([problem]));

it('finds only commands and options that exist in the manual', () => {
  const lines = readGuideAndReadme().flatMap(({ path, tokens }) =>
    allTokens(tokens)
      .flatMap((token) => (token.type === 'code' || token.type === 'codespan' ? [String(token.text)] : []))
      .flatMap((code) => code.replace(/\\\n/g, ' ').split(/\n|&&| \| /))
      .map((line) => ({ path, line: line.replace(/\s+#\s.*$/, '').trim() })),
  );
  expect(lines.length).toBeGreaterThan(1000);
  expect(
    lines.flatMap(({ path, line }) => problemsOf(line).map((problem) => `${path}: ${line}: ${problem}`)),
  ).toEqual([]);
});

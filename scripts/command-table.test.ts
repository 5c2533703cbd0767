import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { clientCommands } from '@ryokan/admin/client-commands.ts';
import { commandHelpText, helpText } from '@ryokan/admin/command.ts';
import { commandTable } from '@ryokan/admin/command-table.ts';
import { overviewCommands, overviewText } from '@ryokan/admin/overview.ts';
import { allMethods } from '@ryokan/api/method.ts';
import { commandNames } from '../packages/cli/src/discovery/command-names.ts';
import '@ryokan/api/methods/index.ts';
import { productVersion } from '@ryokan/api/version.ts';
import { expect, test } from 'vitest';
import { commandGroups } from '../packages/cli/src/commands/local-commands.ts';
import { buildCliManifest } from '../packages/cli/src/manifest-build.ts';
import { inProject } from './checkout.ts';
import { developmentCommands } from './command-table.ts';
import { launcherCommands } from './generate/launcher-commands.ts';

const allCommands = [...commandTable, ...developmentCommands];
const names = allCommands.flat().map(({ name }) => name);
const units = readdirSync(inProject('packaging')).filter((name) => name.endsWith('.service'));

test.each(units)('%s runs a command of the built program', (unit) => {
  const text = readFileSync(inProject('packaging', unit), 'utf8');
  const commands = [...text.matchAll(/^Exec\w+=@RYOKAN@ (\S+)/gm)].map(([, name]) => name);
  expect(commands).toHaveLength(1);
  expect(commandTable.flat().map(({ name }) => name)).toContain(commands[0]);
});

test('the help text lists exactly the commands from the command tables and the CLI', () => {
  const named = [...helpText(allCommands).matchAll(/\.\/ryokan ([\w|-]+)/g)].flatMap(([, words = '']) =>
    words.split('|'),
  );
  const clientNames = readdirSync(inProject('bin')).filter((name) => name !== 'ryokan');
  const internal = ['serve', 'take-over', 'shutdown-guests', 'shutdown-san', 'upgrade-shell'];
  expect(new Set(named)).toEqual(
    new Set([...names.filter((name) => !internal.includes(name)), ...clientNames]),
  );
});

test('every command of the CLI is installed under its own name', () => {
  const { manifest } = buildCliManifest(allMethods(), productVersion);
  expect(['ryokan', ...clientCommands.map(({ name }) => name)].sort()).toEqual(commandGroups(manifest));
});

test.each([
  '.',
  'packages/admin',
  'packages/api',
  'packages/cli',
  'packages/installer',
  'packages/server',
  'packages/web',
])('%s/package.json has the version of the product', (folder) => {
  expect(JSON.parse(readFileSync(inProject(folder, 'package.json'), 'utf8')).version).toBe(productVersion);
});

test('command names are unique across both tables', () => {
  expect(names).toEqual([...new Set(names)]);
});

test("the launcher's generated copy of the command tables is up to date", () => {
  const committed = readFileSync(inProject('scripts', 'commands.sh'), 'utf8');
  expect(committed, "run './ryokan generate'").toBe(launcherCommands());
});

const launcher = (...args: string[]) => execFileSync(inProject('ryokan'), args, { encoding: 'utf8' });

test('the launcher prints the help texts that are generated from the command tables', () => {
  expect(launcher('help')).toBe(`${overviewText({ isCheckout: true })}\n`);
  expect(launcher('help', 'all')).toContain(helpText(commandTable));
  expect(launcher('help', 'develop')).toBe(`${helpText(developmentCommands)}\n`);
});

test.each([true, false])('the overview fits a screen of 80 by 24 characters (checkout: %s)', (isCheckout) => {
  const lines = overviewText({ isCheckout }).split('\n');
  expect(lines.length).toBeLessThan(24);
  expect(lines.filter((line) => line.length > 80)).toEqual([]);
});

test('the overview names only commands that exist', () => {
  const { manifest } = buildCliManifest(allMethods(), productVersion);
  const known = [
    ...names,
    ...commandGroups(manifest),
    ...commandNames(manifest).map((name) => name.split(' ')[1]),
  ];
  expect(overviewCommands.filter((name) => !known.includes(name))).toEqual([]);
});

test.each([
  ['test --help', 'test'],
  ['help up', 'up'],
  ['status -h', 'status'],
  ['lab help', 'lab'],
])('the launcher answers %s with the help of that command', (line, expected) => {
  const command = allCommands.flat().find(({ name }) => name === expected);
  expect(execFileSync(inProject('ryokan'), line.split(' '), { encoding: 'utf8' })).toBe(
    `${command && commandHelpText(command)}\n`,
  );
});

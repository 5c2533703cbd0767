/**
 * The development commands of `./ryokan`. Run `./ryokan generate` after any change to this table, even to a
 * help text. That command updates the copy that the launcher reads.
 */
import type { CommandTable } from '@ryokan/admin/command.ts';
import { buildCommand } from './build/prepare.ts';
import { check } from './check/check.ts';
import { writeGenerated } from './generate/generated-files.ts';
import { isoCommand } from './iso/iso.ts';
import { writeScreenshots } from './manual/screenshots.ts';
import { packageCommand } from './package/package.ts';
import { releaseCommand } from './release/release.ts';
import { runBench, runTests } from './test/run-tests.ts';
import { areas, suites } from './test/suites.ts';

export const developmentCommands: CommandTable = [
  [
    {
      name: 'test',
      help: [
        {
          usage: 'test [PATH...] [-t TITLE]',
          description:
            'Runs the unit tests and a selection of integration tests, in up to 10 minutes. ' +
            'With PATH, runs the test files whose path contains it. All but the unit tests need sudo',
        },
        {
          usage: 'test AREA [PATH...]',
          description: `Runs the unit and integration tests of one area: ${Object.keys(areas).join(', ')}`,
        },
        {
          usage: 'test remaining|release',
          description:
            'remaining runs the integration tests that the default selection omits. release runs all suites, ' +
            'which takes hours',
        },
        {
          usage: 'test debian13 [--mount DIR] [--install PACKAGE] [PATH...|--run [COMMAND...]]',
          description:
            'Runs the integration tests, or those that PATH selects, on the programs of Debian 13 in a ' +
            'throwaway system. --run runs a command or a shell there instead',
        },
        {
          usage: `test ${suites.map(({ name }) => name).join('|')} [PATH...]`,
          description: 'Runs one suite. docs/testing.md describes the suites and their settings',
        },
        {
          usage: 'test changed|ci [--since COMMIT]',
          description:
            'changed runs the tests that the changes since COMMIT affect; default: main. ci runs what .ci/run ' +
            'runs after the default selection',
        },
        {
          usage: 'test ... [--plan] [--resume] [--budget 40m] [--shard 1/3] [--host]',
          description:
            '--plan only prints the selection. --resume omits what has passed on this build. --budget starts no ' +
            'file that would exceed the time. --shard runs one of several parts. --host does not use Debian 13',
        },
        {
          usage: 'test status [AREA|SUITE|PATH...] [--accept-skips]',
          description: 'Lists the tests that have not passed on this build',
        },
        {
          usage: 'test save',
          description:
            'Writes the results of this build to .ci/results.jsonl, so that another machine can resume',
        },
        {
          usage: 'test durations',
          description: 'Writes the recorded durations to scripts/test/durations.json',
        },
      ],
      run: runTests,
    },
    {
      name: 'check',
      help: [{ usage: 'check', description: 'Checks types, lint, format, import rules and generated files' }],
      run: check,
    },
    {
      name: 'generate',
      help: [{ usage: 'generate', description: 'Writes docs/generated/ and scripts/commands.sh' }],
      run: writeGenerated,
    },
    {
      name: 'screenshots',
      help: [{ usage: 'screenshots', description: 'Writes the images of the manual to docs/guide/images/' }],
      run: writeScreenshots,
    },
    {
      name: 'build',
      help: [
        {
          usage: 'build [--packages]',
          description: 'Builds dist/. With --packages, also installs the missing Debian packages of a node',
        },
      ],
      run: buildCommand,
    },
    {
      name: 'package',
      help: [
        {
          usage: 'package [--key FILE] [--output DIR]',
          description:
            'Builds the Debian 13 packages and a signed apt repository in DIR; default: dist/packages. FILE is ' +
            'a secret OpenPGP key; default: ~/.config/ryokan/archive-key.asc, which is created if it is missing',
        },
      ],
      run: packageCommand,
    },
    {
      name: 'iso',
      help: [
        {
          usage: 'iso [--output DIR] [--packages DIR] [--cache DIR]',
          description:
            'Builds the installer ISO and its checksum; default: in dist. --packages takes the Debian packages ' +
            'from a folder instead of building them. Debian is cached for a week; default: in /var/cache/ryokan-iso',
        },
      ],
      needsRoot: true,
      run: isoCommand,
    },
    {
      name: 'release',
      help: [
        {
          usage: 'release --output DIR --base-url URL [--key FILE] [--accept-skips]',
          description:
            'Adds this build to DIR, which a static web server publishes at URL: ISO, apt repository, signed ' +
            'checksums, bill of materials, manual and download page. The build must have passed all tests',
        },
      ],
      needsRoot: true,
      run: releaseCommand,
    },
    {
      name: 'bench',
      help: [
        { usage: 'bench [NAME...]', description: 'Runs the benchmarks' },
        { usage: 'bench --against COMMIT [NAME...]', description: 'Compares with an earlier commit' },
      ],
      run: runBench,
    },
  ],
];

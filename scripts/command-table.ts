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
            'Runs the quick tier: most unit tests and a few integration tests, in up to 10 minutes. ' +
            'With PATH, runs the test files whose path contains it. All but the unit tests need sudo',
        },
        {
          usage: 'test AREA [PATH...]',
          description: `Runs the unit and integration tests of one area: ${Object.keys(areas).join(', ')}`,
        },
        {
          usage: 'test gate|labs|exploration [PATH...]',
          description:
            'A release needs the gate, which takes up to 150 minutes, and the labs that are due. exploration ' +
            'runs the long random tests with new seeds',
        },
        {
          usage: 'test debian13 [--mount DIR] [--install PACKAGE] [PATH...|--run [COMMAND...]]',
          description:
            'Runs the integration tests, or those that PATH selects, on the programs of Debian 13 in a ' +
            'throwaway system. --run runs a command or a shell there instead',
        },
        {
          usage: `test ${suites.map(({ name }) => name).join('|')} [PATH...]`,
          description: 'Runs one suite; see docs/testing.md',
        },
        {
          usage: 'test changed|ci [--since COMMIT]',
          description:
            'changed runs the unit tests and the areas that have changed since COMMIT; default: main. ci runs ' +
            'the tests of .ci/run',
        },
        {
          usage: 'test ... [--plan] [--resume] [--host]',
          description:
            '--plan only prints the selection. --resume omits what has passed with these sources. --host does ' +
            'not use Debian 13',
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
          usage: 'release --output DIR --base-url URL [--key FILE]',
          description:
            'Adds this build to DIR, which a static web server publishes at URL: ISO, apt repository, signed ' +
            'checksums, bill of materials, manual and download page. The gate and the due labs must have passed',
        },
      ],
      needsRoot: true,
      run: releaseCommand,
    },
    {
      name: 'bench',
      help: [
        {
          usage: 'bench [--debian13] [NAME...]',
          description:
            'Runs the named benchmarks, or those of docs/performance.md, which take up to 45 minutes. --debian13 uses the programs of Debian 13, and installs those that Ryokan is compared with',
        },
        {
          usage: 'bench --publish [--resume]',
          description:
            'Runs them on Debian 13, and writes docs/performance.md and the figures of the README. --resume repeats only the benchmarks that left a gap',
        },
        { usage: 'bench --against COMMIT [NAME...]', description: 'Compares with an earlier commit' },
      ],
      run: runBench,
    },
  ],
];

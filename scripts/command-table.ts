/**
 * The development commands of `./ryokan`. After changing this table, including a help text, run
 * `./ryokan generate`, which updates the copy that the launcher reads.
 */
import type { CommandTable } from '@ryokan/admin/command.ts';
import { buildCommand } from './build/prepare.ts';
import { check } from './check/check.ts';
import { writeGenerated } from './generate/generated-files.ts';
import { runBench, runTests } from './test/run-tests.ts';

export const developmentCommands: CommandTable = [
  [
    {
      name: 'test',
      help: [
        {
          usage: 'test [unit|integration|lab|fuzz|soak|cluster|ha|PATH]',
          description:
            'Runs the tests. Only run when specified: lab (whole operating systems, many guests), fuzz ' +
            '(20,000 generated calls; RYOKAN_FUZZ_SEED repeats a run), soak (half an hour of killed ' +
            'processes; RYOKAN_SOAK_SEED, RYOKAN_SOAK_SECONDS), cluster (ten minutes of faults in a ' +
            'cluster of three nodes; RYOKAN_CLUSTER_SEED, RYOKAN_CLUSTER_SECONDS), ha (10,000 random ' +
            'runs of the HA simulator; RYOKAN_HA_SEED, RYOKAN_HA_RUNS)',
        },
      ],
      run: runTests,
    },
    {
      name: 'check',
      help: [{ usage: 'check', description: 'Checks types, lint, format, import zones and generated files' }],
      run: check,
    },
    {
      name: 'generate',
      help: [{ usage: 'generate', description: 'Writes docs/generated/ and scripts/commands.sh' }],
      run: writeGenerated,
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
      name: 'bench',
      help: [{ usage: 'bench [NAME...]', description: 'Runs the benchmarks' }],
      run: runBench,
    },
  ],
];

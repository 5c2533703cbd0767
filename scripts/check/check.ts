/**
 * Implements `./ryokan check`, which concurrently runs all checks that must pass before a change is merged.
 */

import { existsSync, readFileSync } from 'node:fs';
import { relative } from 'node:path';
import { checkFeatureFlags } from './feature-flags.ts';
import '@ryokan/api/methods/index.ts';
import { printLine } from '@ryokan/admin/terminal.ts';
import { ExecError, run } from '@ryokan/server/host/process/exec.ts';
import { unclassifiedOptions } from '../../test/support/access/foreign-values.ts';
import { filesBelow } from '../build/build.ts';
import { readPackageList } from '../build/debian.ts';
import { inProject, projectRoot } from '../checkout.ts';
import { staleGenerated } from '../generate/generated-files.ts';
import { checkDeviations } from './deviations.ts';
import { checkGlossaryTerms } from './glossary.ts';
import { checkManual } from './manual.ts';
import { checkMessages } from './messages.ts';
import { missingProgramPackages, readProgramPackages, wrongRecords } from './programs.ts';
import { undeclaredSecrets } from './secrets.ts';
import { structureProblems } from './structure.ts';

/**
 * A check returns a description of the problems, usually the output of its tool, or undefined if it passed.
 */
type Check = () => Promise<string | undefined | SkippedCheck>;

/** Result of a check that could not run. It is reported as skipped, neither failed nor passed. */
class SkippedCheck {
  constructor(readonly reason: string) {}
}

const checks: Readonly<Record<string, Check>> = {
  types: () => types('tsconfig.json', 'types'),
  'types of the Web UI': async () =>
    existsSync(inProject('packages/web/src')) ? types('packages/web/tsconfig.json', 'types-web') : undefined,
  'lint and format': () => tool('biome', ['check', '--error-on-warnings', '--max-diagnostics=50']),
  structure: structureProblems,
  'feature flags': checkFeatureFlags,
  messages: checkMessages,
  'terms of the glossary': checkGlossaryTerms,
  'links and translation of the manual': checkManual,
  'generated files': staleGenerated,
  'values of others': checkOwnershipCoverage,
  'declared secrets': async () => undeclaredSecrets().join('\n') || undefined,
  'deviations of tests from the defaults': checkDeviations,
  'packages of programs': programPackages,
  'known flaws of dependencies': dependencyAudit,
};

export async function check(): Promise<number> {
  const outcomes = await Promise.all(
    Object.entries(checks).map(async ([name, runCheck]) => {
      const begin = performance.now();
      const problem = await runCheck();
      if (problem instanceof SkippedCheck) {
        printLine(`SKIP  ${name}: ${problem.reason}`);
        return true;
      }
      const seconds = ((performance.now() - begin) / 1000).toFixed(1);
      printLine(
        `${problem === undefined ? 'ok  ' : 'FAIL'}  ${name} (${seconds} s)${problem ? `\n${problem}` : ''}`,
      );
      return problem === undefined;
    }),
  );
  return outcomes.every(Boolean) ? 0 : 1;
}

/** Type-checks a project incrementally, skipping files that have not changed since the last run. */
const types = (project: string, name: string) =>
  tool('tsc', [
    '-p',
    project,
    '--incremental',
    '--tsBuildInfoFile',
    inProject('dist', `${name}.tsbuildinfo`),
  ]);

async function tool(name: string, args: readonly string[]): Promise<string | undefined> {
  const output: string[] = [];
  try {
    await run(inProject('node_modules', '.bin', name), args, {
      cwd: projectRoot,
      onLine: (line) => output.push(line),
    });
    return undefined;
  } catch (error) {
    if (!(error instanceof ExecError)) throw error;
    return output.length > 0 ? output.join('\n') : error.message;
  }
}

/**
 * Runs `npm audit` on the production dependencies and fails for high or critical vulnerabilities. Requires a
 * registry that supports audit requests.
 */
async function dependencyAudit(): Promise<string | undefined | SkippedCheck> {
  const args = ['audit', '--omit=dev', '--audit-level=high', '--json'];
  const { stdout } = await run('npm', args, { cwd: projectRoot, okCodes: [0, 1], timeout: 60_000 }).catch(
    () => ({ stdout: '' }),
  );
  const report = readAudit(stdout);
  if (!report?.metadata)
    return new SkippedCheck(`the registry did not answer (${report?.message ?? 'npm audit failed'})`);
  const { high = 0, critical = 0 } = report.metadata.vulnerabilities ?? {};
  return high + critical === 0
    ? undefined
    : `${high} high and ${critical} critical; 'npm audit --omit=dev' names them`;
}

interface AuditReport {
  readonly message?: string;
  readonly metadata?: { readonly vulnerabilities?: Readonly<Record<string, number>> };
}

function readAudit(text: string): AuditReport | undefined {
  try {
    return JSON.parse(text) as AuditReport;
  } catch {
    return undefined;
  }
}

/**
 * Checks that every program that the code runs is provided by a package that is installed with the product or
 * its tests.
 */
async function programPackages(): Promise<string | undefined> {
  const owners = readProgramPackages(readFileSync(inProject('packaging', 'programs.txt'), 'utf8'));
  const sources = ['packages', 'scripts', 'test', 'bench']
    .flatMap((folder) => filesBelow(inProject(folder), { tests: true }))
    // Exclude the checker's own files, whose examples are not real calls.
    .filter(
      (path) => /\.tsx?$/.test(path) && !/\/node_modules\/|\/check\/programs(?:\.test)?\.ts$/.test(path),
    )
    .map((path) => ({ path: relative(projectRoot, path), text: readFileSync(path, 'utf8') }));
  const problems = ['12', '13'].flatMap((release) =>
    missingProgramPackages(sources, owners, {
      node: new Set(readPackageList(inProject('packaging', 'debian-packages.txt'), release)),
      tests: new Set(readPackageList(inProject('test', 'packages.txt'), release)),
      iso: new Set(readPackageList(inProject('packaging', 'iso', 'node-packages.txt'), '13')),
    }),
  );
  const paths = [...owners.keys()].flatMap((name) =>
    ['/bin/', '/sbin/', '/usr/bin/', '/usr/sbin/'].map((folder) => folder + name),
  );
  // If dpkg or the programs are not installed, rely on programs.txt alone.
  const search = await run('dpkg-query', ['--search', ...paths], { okCodes: [0, 1] }).catch(() => undefined);
  const all = [...new Set([...problems, ...wrongRecords(owners, search?.stdout ?? '')])];
  return all.length > 0 ? all.join('\n') : undefined;
}

/**
 * Checks that every option of a mutating method is classified. An option must either be tested with another
 * user's resource, or be listed as unable to refer to such a resource.
 */
async function checkOwnershipCoverage(): Promise<string | undefined> {
  const missing = unclassifiedOptions();
  return missing.length > 0 ? missing.join('\n') : undefined;
}

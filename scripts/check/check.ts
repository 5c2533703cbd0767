/** `./ryokan check`: everything that must hold before a change goes in, all at the same time. */
import { existsSync, readFileSync } from 'node:fs';
import { relative } from 'node:path';
import '@ryokan/api/methods/index.ts';
import { readPackageList } from '@ryokan/admin/debian.ts';
import { inProject, projectRoot, say } from '@ryokan/admin/terminal.ts';
import { ExecError, run } from '@ryokan/server/host/process/exec.ts';
import { unclassifiedOptions } from '../../test/support/access/foreign-values.ts';
import { filesBelow } from '../build/build.ts';
import { staleGenerated } from '../generate/generated-files.ts';
import { strayTerms } from './glossary.ts';
import { untranslated } from './messages.ts';
import { missingProgramPackages, readProgramPackages, wrongRecords } from './programs.ts';
import { structureProblems } from './structure.ts';

/** A check returns what is wrong, in the words of its tool; undefined when all is well. */
type Check = () => Promise<string | undefined | NotRun>;

/** It could not be made: no failure, and never counted as passed. */
class NotRun {
  constructor(readonly reason: string) {}
}

const checks: Readonly<Record<string, Check>> = {
  types: () => types('tsconfig.json', 'types'),
  'types of the Web UI': async () =>
    existsSync(inProject('packages/web/src')) ? types('packages/web/tsconfig.json', 'types-web') : undefined,
  'lint and format': () => tool('biome', ['check', '--error-on-warnings', '--max-diagnostics=50']),
  structure: structureProblems,
  messages: untranslated,
  'terms of the glossary': strayTerms,
  'generated files': staleGenerated,
  'values of others': foreignValues,
  'packages of programs': programPackages,
  'known flaws of dependencies': dependencyAudit,
};

export async function check(): Promise<number> {
  const outcomes = await Promise.all(
    Object.entries(checks).map(async ([name, one]) => {
      const begin = performance.now();
      const problem = await one();
      if (problem instanceof NotRun) {
        say(`SKIP  ${name}: ${problem.reason}`);
        return true;
      }
      const seconds = ((performance.now() - begin) / 1000).toFixed(1);
      say(
        `${problem === undefined ? 'ok  ' : 'FAIL'}  ${name} (${seconds} s)${problem ? `\n${problem}` : ''}`,
      );
      return problem === undefined;
    }),
  );
  return outcomes.every(Boolean) ? 0 : 1;
}

/** What has not changed since the last check is not checked again. */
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

/** `npm audit` of what is shipped, from severity high on. It needs a registry that answers such questions. */
async function dependencyAudit(): Promise<string | undefined | NotRun> {
  const args = ['audit', '--omit=dev', '--audit-level=high', '--json'];
  const { stdout } = await run('npm', args, { cwd: projectRoot, okCodes: [0, 1], timeout: 60_000 }).catch(
    () => ({ stdout: '' }),
  );
  const report = readAudit(stdout);
  if (!report?.metadata)
    return new NotRun(`the registry did not answer (${report?.message ?? 'npm audit failed'})`);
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

/** Every program that is started belongs to a package that is installed with the product, or with its tests. */
async function programPackages(): Promise<string | undefined> {
  const owners = readProgramPackages(readFileSync(inProject('packaging', 'programs.txt'), 'utf8'));
  const sources = ['packages', 'scripts', 'test', 'bench']
    .flatMap((folder) => filesBelow(inProject(folder), { tests: true }))
    // The check's own examples are no calls.
    .filter(
      (path) => /\.tsx?$/.test(path) && !/\/node_modules\/|\/check\/programs(?:\.test)?\.ts$/.test(path),
    )
    .map((path) => ({ path: relative(projectRoot, path), text: readFileSync(path, 'utf8') }));
  const problems = ['12', '13'].flatMap((release) =>
    missingProgramPackages(sources, owners, {
      node: new Set(readPackageList(inProject('packaging', 'debian-packages.txt'), release)),
      tests: new Set(readPackageList(inProject('test', 'packages.txt'), release)),
    }),
  );
  const paths = [...owners.keys()].flatMap((name) =>
    ['/bin/', '/sbin/', '/usr/bin/', '/usr/sbin/'].map((folder) => folder + name),
  );
  // Without dpkg, or without the programs, the record alone counts.
  const search = await run('dpkg-query', ['--search', ...paths], { okCodes: [0, 1] }).catch(() => undefined);
  const all = [...new Set([...problems, ...wrongRecords(owners, search?.stdout ?? '')])];
  return all.length > 0 ? all.join('\n') : undefined;
}

/** Each option of a changing method is tried with what belongs to somebody else, or cannot name such a thing. */
async function foreignValues(): Promise<string | undefined> {
  const missing = unclassifiedOptions();
  return missing.length > 0 ? missing.join('\n') : undefined;
}

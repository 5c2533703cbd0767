/**
 * Implements `./ryokan test` and `./ryokan bench`. Installs the prerequisites, runs the suites and prints a
 * combined summary.
 */
import { existsSync } from 'node:fs';
import { note, Problem } from '@ryokan/admin/terminal.ts';
import { build, bundle } from '../build/build.ts';
import { ensurePackages, missingPackages, readPackageList } from '../build/debian.ts';
import { inProject } from '../checkout.ts';
import { runOnDebian13, wouldNestDebian13 } from './debian13.ts';
import { runInForeground, runSuite } from './run-suite.ts';
import { selectTests } from './select-tests.ts';
import { type FinalResult, printTestSummary } from './test-results.ts';

export async function runTests(args: string[]): Promise<number> {
  if (args[0] === 'debian13')
    return runOnDebian13(args.slice(1), () => preparePackages(true).then(() => build()));
  const { runs, options } = selectTests(args);
  await preparePackages(runs.some(({ suite }) => suite.needsRoot));
  const results: FinalResult[] = [];
  for (const run of runs) {
    const { name, needsRoot } = run.suite;
    if (needsRoot && !isRoot()) {
      results.push({
        passed: [],
        failed: [],
        skipped: [{ name: `all ${name} tests`, reason: 'they need root' }],
      });
      continue;
    }
    if (needsRoot) await build();
    const nested = run.files.filter(wouldNestDebian13);
    const reason = 'it starts its own Debian 13 system; run it without debian13';
    if (nested.length > 0)
      results.push({ passed: [], failed: [], skipped: nested.map((file) => ({ name: file, reason })) });
    const files = run.files.filter((file) => !nested.includes(file));
    if (files.length > 0) results.push(...(await runSuite({ ...run, files }, options)));
  }
  return printTestSummary(results);
}

const isRoot = () => process.getuid?.() === 0;

/**
 * Installs the node's packages, which unit tests also use (qemu-img, zstd), plus the test packages if
 * integration tests will run.
 */
async function preparePackages(integration: boolean): Promise<void> {
  if (isRoot()) {
    await ensurePackages(integration ? integrationPackages() : nodePackages());
    return;
  }
  const missing = await missingPackages(nodePackages());
  if (missing.length > 0) note(`not installed, so that some tests fail: ${missing.join(' ')}`);
}

const nodePackages = () => readPackageList(inProject('packaging', 'debian-packages.txt'));

function integrationPackages(): string[] {
  return [...new Set([...nodePackages(), ...readPackageList(inProject('test', 'packages.txt'))])];
}

export async function runBench(args: string[]): Promise<number> {
  const source = inProject('bench', 'main.ts');
  if (!existsSync(source)) throw new Problem('there is no bench/main.ts');
  await ensurePackages(integrationPackages());
  await build();
  // The bundled files of test/support/AREA expect the root of the checkout three levels above them.
  await bundle([{ in: source, out: 'main' }], inProject('dist', 'scripts', 'bench'));
  // Parsing a CA bundle would slow down the start of every worker.
  const env = { NODE_EXTRA_CA_CERTS: undefined };
  return runInForeground(process.execPath, [inProject('dist', 'scripts', 'bench', 'main.js'), ...args], env);
}

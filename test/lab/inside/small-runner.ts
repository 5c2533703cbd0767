/**
 * Minimal single-process replacement for the parts of vitest that these tests use, because vitest takes
 * minutes to start under emulation. test/support/lab/kernel-lab.ts substitutes it for `vitest` when it
 * bundles the tests.
 */
import {
  ASYMMETRIC_MATCHERS_OBJECT,
  chai,
  GLOBAL_EXPECT,
  getState,
  JestAsymmetricMatchers,
  JestChaiExpect,
  JestExtend,
  setState,
} from '@vitest/expect';

type Work = () => unknown;
type TestBody = (context: typeof testContext) => unknown;

/** Thrown by `skip` to end the test. The message is the reason. */
class Skipped extends Error {}

const testContext = {
  skip(...args: [reason: string] | [condition: boolean, reason: string]): void {
    if (args.length === 1) throw new Skipped(args[0]);
    if (args[0]) throw new Skipped(args[1]);
  },
};

class Group {
  readonly hooks = {
    beforeAll: [] as Work[],
    beforeEach: [] as Work[],
    afterEach: [] as Work[],
    afterAll: [] as Work[],
  };
  readonly children: (Group | { readonly name: string; readonly work: Work })[] = [];
  constructor(
    readonly name: string,
    readonly parent?: Group,
  ) {}
}

let current = new Group('');
const root = current;

export function describe(name: string, define: Work): void {
  const group = new Group(`${current.name} ${name}`.trim(), current);
  current.children.push(group);
  current = group;
  define();
  current = group.parent ?? root;
}

function addTest(name: string, body: TestBody): void {
  current.children.push({ name: `${current.name} ${name}`, work: () => body(testContext) });
}

const addTestForEach =
  <Value>(values: readonly Value[]) =>
  (name: string, body: (value: Value, context: typeof testContext) => unknown) => {
    for (const value of values)
      addTest(name.replace(/%\w/, String(value)), (context) => body(value, context));
  };

export const it = Object.assign(addTest, { each: addTestForEach, for: addTestForEach });
export const test = it;
export const beforeAll = (work: Work) => void current.hooks.beforeAll.push(work);
export const beforeEach = (work: Work) => void current.hooks.beforeEach.push(work);
export const afterEach = (work: Work) => void current.hooks.afterEach.push(work);
export const afterAll = (work: Work) => void current.hooks.afterAll.push(work);

for (const plugin of [JestExtend, JestChaiExpect, JestAsymmetricMatchers]) chai.use(plugin);
const globals = globalThis as Record<PropertyKey, unknown>;
export const expect = Object.assign(
  (value: unknown, message?: string) => chai.expect(value, message),
  chai.expect,
  globals[ASYMMETRIC_MATCHERS_OBJECT],
);
setState({ ...getState(expect as never), assertionCalls: 0 }, expect as never);
globals[GLOBAL_EXPECT] = expect;

type Entry = Group | { readonly name: string };

/** Regular expressions, separated by `|` in the argument. A test runs if its full name matches one of them. */
const selectors = (process.argv[2] ?? '').split('|').map((pattern) => new RegExp(pattern));
const matches = (entry: Entry, selector: RegExp): boolean =>
  entry instanceof Group
    ? entry.children.some((child) => matches(child, selector))
    : selector.test(entry.name);
const isWanted = (entry: Entry): boolean => selectors.some((selector) => matches(entry, selector));
const outcome = { passed: 0, failed: 0, skipped: 0 };

async function runGroup(group: Group, before: readonly Work[], after: readonly Work[]): Promise<void> {
  if (!isWanted(group)) return;
  for (const hook of group.hooks.beforeAll) await hook();
  const [first, last] = [
    [...before, ...group.hooks.beforeEach],
    [...group.hooks.afterEach, ...after],
  ];
  for (const child of group.children) {
    if (child instanceof Group) await runGroup(child, first, last);
    else if (isWanted(child)) await runTest(child.name, [...first, child.work], last);
  }
  for (const hook of group.hooks.afterAll) await hook();
}

async function runTest(name: string, steps: readonly Work[], after: readonly Work[]): Promise<void> {
  const begin = performance.now();
  const problems: unknown[] = [];
  let skipReason: string | undefined;
  try {
    for (const step of steps) await step();
  } catch (error) {
    if (error instanceof Skipped) skipReason = error.message;
    else problems.push(error);
  }
  for (const hook of after) await Promise.resolve(hook()).catch((error: unknown) => problems.push(error));
  if (skipReason !== undefined && problems.length === 0) {
    outcome.skipped++;
    console.log(`skip ${name}: ${skipReason}`);
    return;
  }
  const seconds = ((performance.now() - begin) / 1000).toFixed(1);
  outcome[problems.length === 0 ? 'passed' : 'failed']++;
  console.log(`${problems.length === 0 ? 'ok  ' : 'FAIL'} ${name} (${seconds} s)`);
  for (const problem of problems) console.log(problem instanceof Error ? problem.stack : problem);
}

setImmediate(async () => {
  try {
    // Without this check, renaming a test would silently remove it from the run.
    const unmatched = selectors.find((selector) => !matches(root, selector));
    if (unmatched) throw new Error(`no test title matches ${unmatched}`);
    await runGroup(root, [], []);
  } catch (error) {
    outcome.failed++;
    console.log(error);
  }
  console.log(`${outcome.passed} passed, ${outcome.failed} failed, ${outcome.skipped} skipped`);
  process.exit(outcome.failed === 0 && outcome.passed > 0 ? 0 : 1);
});

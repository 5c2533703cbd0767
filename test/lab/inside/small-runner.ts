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

export const it = Object.assign(
  (name: string, work: Work) => void current.children.push({ name: `${current.name} ${name}`, work }),
  {
    each:
      <Value>(values: readonly Value[]) =>
      (name: string, work: (value: Value) => unknown) => {
        for (const value of values) it(name.replace(/%\w/, String(value)), () => work(value));
      },
  },
);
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

/** Only tests whose full name matches this pattern are run. */
const nameFilter = new RegExp(process.argv[2] ?? '');
const isWanted = (entry: Group | { readonly name: string }): boolean =>
  entry instanceof Group ? entry.children.some(isWanted) : nameFilter.test(entry.name);
const outcome = { passed: 0, failed: 0 };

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
  try {
    for (const step of steps) await step();
  } catch (error) {
    problems.push(error);
  }
  for (const hook of after) await Promise.resolve(hook()).catch((error: unknown) => problems.push(error));
  const seconds = ((performance.now() - begin) / 1000).toFixed(1);
  outcome[problems.length === 0 ? 'passed' : 'failed']++;
  console.log(`${problems.length === 0 ? 'ok  ' : 'FAIL'} ${name} (${seconds} s)`);
  for (const problem of problems) console.log(problem instanceof Error ? problem.stack : problem);
}

setImmediate(async () => {
  try {
    await runGroup(root, [], []);
  } catch (error) {
    outcome.failed++;
    console.log(error);
  }
  console.log(`${outcome.passed} passed, ${outcome.failed} failed`);
  process.exit(outcome.failed === 0 ? 0 : 1);
});

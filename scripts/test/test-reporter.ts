/**
 * A vitest reporter that sends the result of each file to `./ryokan test` as the file ends. The built-in JSON
 * reporter writes only at the end of the run, and omits the reasons for skipped tests.
 */
import { writeFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { basename } from 'node:path';
import type { Reporter, TestCase, TestModule, TestSuite, Vitest } from 'vitest/node';
import { cancelDescriptor, type FileResult, resultDescriptor, type SkippedTest } from './test-results.ts';

const maxErrorLength = 500;
const slowTestSeconds = 30;

const send = (result: FileResult) => writeFileSync(resultDescriptor, `${JSON.stringify(result)}\n`);

export default class ResultReporter implements Reporter {
  #cancel = () => {};
  #cancellation: Socket | undefined;

  onInit(vitest: Vitest): void {
    // Unlike a signal, a cancellation runs the hooks that stop the test's nodes.
    this.#cancel = () => void vitest.cancelCurrentRun('keyboard-input');
  }

  /** Vitest forgets a cancellation that comes before the first file starts. */
  onTestModuleStart(): void {
    this.#cancellation ??= new Socket({ fd: cancelDescriptor }).on('end', this.#cancel).resume().unref();
  }

  /** Reports a failure at once, because the run may be killed before the file ends. */
  onTestCaseResult(test: TestCase): void {
    const { state } = test.result();
    if (state === 'failed') send(fileResult(test.module));
    // Without a terminal, vitest prints nothing until the file ends, which can take an hour.
    const seconds = Math.round((test.diagnostic()?.duration ?? 0) / 1000);
    if (state === 'failed' || seconds >= slowTestSeconds)
      process.stdout.write(`    ${state} after ${seconds} s: ${test.fullName}\n`);
  }

  onTestModuleEnd(module: TestModule): void {
    send(fileResult(module));
  }

  /** The result without a file marks the end of the run. */
  onTestRunEnd(_modules: readonly TestModule[], unhandledErrors: readonly { message: string }[]): void {
    const failed = unhandledErrors.map((error) => `error outside of a test: ${firstLine(error.message)}`);
    send({ passed: [], failed, skipped: [] });
  }
}

function fileResult(module: TestModule): FileResult {
  const file = module.relativeModuleId;
  const tests = [...module.children.allTests()];
  const passed: string[] = [];
  const failed: string[] = [];
  const skipped: SkippedTest[] = [];
  for (const test of tests) {
    const name = `${file} > ${test.fullName}`;
    const result = test.result();
    if (result.state === 'passed') passed.push(name);
    else if (result.state === 'failed') failed.push(name);
    else
      skipped.push({
        name,
        reason: (result.state === 'skipped' && result.note) || `'${outermostSkipped(test).name}' did not run`,
      });
  }
  if (!module.ok() && failed.length === 0)
    failed.push(`${file}: ${firstLine(errorsOutsideTests(module)[0]?.message ?? 'failed')}`);
  const errors = tests
    .flatMap((test) => test.result().errors ?? [])
    .map(({ message, stacks }) => {
      const frame = stacks?.find((frame) => basename(frame.file) === basename(file));
      return `${file}${frame ? `:${frame.line}` : ''}: ${message.replace(/\s+/g, ' ').slice(0, maxErrorLength)}`;
    });
  return { file, passed, failed, errors, skipped };
}

/** Returns the test or suite to which `skipIf` was applied. */
function outermostSkipped(item: TestCase | TestSuite): TestCase | TestSuite {
  const { parent } = item;
  return parent.type === 'suite' && parent.options.mode === 'skip' ? outermostSkipped(parent) : item;
}

/** Vitest attributes a failed hook or import to the file or suite instead of to a test. */
const errorsOutsideTests = (module: TestModule) =>
  [module, ...module.children.allSuites()].flatMap((group) => group.errors());

function firstLine(text: string): string {
  return text.split('\n', 1)[0] ?? '';
}

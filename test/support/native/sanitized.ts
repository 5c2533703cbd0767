/** Builds C programs for tests, so that a memory error or undefined behavior aborts them with a report on stderr. */
import { compile, nativePrograms } from '../../../scripts/build/native.ts';

/** Without -no-pie, the runtime of gcc 12 fails at random on kernels with 32 bits of address randomization. */
const sanitizerFlags = ['-O1', '-g', '-fsanitize=address,undefined', '-fno-sanitize-recover=all', '-no-pie'];

export const compileSanitized = (sources: readonly string[], linkFlags: readonly string[], target: string) =>
  compile(sources, [...sanitizerFlags, ...linkFlags], target);

/** Unlike the shipped guard, the result is linked dynamically, as AddressSanitizer requires. */
export function buildSanitized(name: 'guard' | 'helper' | 'tunnel', target: string): Promise<void> {
  const { sources, linkFlags } = nativePrograms[name];
  return compileSanitized(
    sources,
    linkFlags.filter((flag) => flag !== '-static'),
    target,
  );
}

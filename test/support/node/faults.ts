/**
 * Injects a fault into one step of a task on a test node. Call `const faults = await prepareFaults()`, start
 * a node with `faults.env`, and call `faults.arm(n, action)` before the request. fault-preload.ts defines
 * what counts as a step.
 */
import { chmod, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

/**
 * Faults that can be injected at a step:
 * - `fail`: the step fails.
 * - `cut`: the connection drops.
 * - `stall`: like `cancel`, but the step is delayed (QMP commands only).
 * - `cancel`: the task is stopped as the step begins, and the step still runs.
 * - `kill`: the worker is killed before the step.
 * - `kill-after`: the worker is killed right after the step.
 */
export const faultActions = ['fail', 'cut', 'stall', 'cancel', 'kill', 'kill-after'] as const;
/**
 * The additional action `halt` suspends the worker just before it spawns a program. The worker stays
 * suspended until it is killed or receives SIGCONT.
 */
export type FaultAction = (typeof faultActions)[number] | 'halt';

export interface FaultPlan {
  /** Unique ID of the plan. The step counter resets when the ID changes. */
  readonly id: string;
  /**
   * Step number, starting at 1, or step name such as `commit`. The second step with that name is
   * `commit (2)`.
   */
  readonly step: number | string;
  readonly action: FaultAction;
}

export interface Faults {
  /** Environment variables to start the node with. */
  readonly env: Readonly<Record<string, string>>;
  arm(step: FaultPlan['step'], action: FaultAction): Promise<void>;
  /**
   * Removes the plan. Returns the name of the step at which the fault was injected, or undefined if the task
   * never reached it.
   */
  disarm(): Promise<string | undefined>;
  remove(): Promise<void>;
}

export async function prepareFaults(): Promise<Faults> {
  // The gateway also loads the preload script and does not run as root, so the directory must be
  // world-readable.
  const folder = await mkdtemp('/tmp/ryf-');
  await chmod(folder, 0o755);
  const preload = join(folder, 'preload.cjs');
  await build({
    entryPoints: [fileURLToPath(new URL('fault-preload.ts', import.meta.url))],
    outfile: preload,
    bundle: true,
    platform: 'node',
    format: 'cjs',
    logLevel: 'warning',
  });
  let plans = 0;
  const [plan, steps] = [join(folder, 'plan.json'), join(folder, 'steps')];
  return {
    env: { NODE_OPTIONS: `--require=${preload}`, RYOKAN_TEST_FAULTS: folder },
    async arm(step, action) {
      await rm(steps, { force: true });
      await writeFile(plan, JSON.stringify({ id: String(++plans), step, action } satisfies FaultPlan));
    },
    async disarm() {
      await rm(plan, { force: true });
      const lines = await readFile(steps, 'utf8').catch(() => '');
      return /^\d+ \d+ (?:fail|cut|stall|cancel|kill|kill-after|halt) (.*)$/m.exec(lines)?.[1];
    },
    remove: () => rm(folder, { recursive: true, force: true }),
  };
}

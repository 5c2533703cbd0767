/** The data of a run, as stored in test-output/bench.json and, for the published run, in docs/generated/. */
import type { Figure } from '../lib/figure.ts';
import type { Machine } from '../lib/machine.ts';

/** What the process of one benchmark reports. */
export interface Outcome {
  readonly figures: readonly Figure[];
  /** The installed version of each peer's package. */
  readonly peers?: Readonly<Record<string, string>>;
  /** Why there are no figures. `isFailure` is false if the benchmark cannot run on this machine. */
  readonly problem?: { readonly reason: string; readonly isFailure: boolean };
}

export interface Result extends Outcome {
  readonly bench: string;
  readonly seconds: number;
}

export interface Run {
  /** The version of the build; see scripts/build-version.mjs. */
  readonly version: string;
  /** Git's ID of the folder `packages`, which shows whether a later commit has the same product. */
  readonly productTree?: string | undefined;
  /** The start of the run, in ISO 8601. */
  readonly time: string;
  readonly machine: Machine;
  /** The commit that served as the baseline. */
  readonly against?: string | undefined;
  readonly results: readonly Result[];
}

export const failure = (reason: string): Outcome => ({ figures: [], problem: { reason, isFailure: true } });

export const secondsOf = ({ results }: Run): number => results.reduce((sum, { seconds }) => sum + seconds, 0);

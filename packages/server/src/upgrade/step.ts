/** The interface of a data upgrade. README.md explains how to add one. */
import type { Services } from '../node/services.ts';

export interface StepContext {
  /**
   * True if the data comes from a release without this step, which includes a restored backup of such a release and
   * a cluster that this node has joined. False on a new installation and when the step is repeated.
   */
  readonly isUpgrade: boolean;
  /** Set until the step has completed once on a new installation, unless a restore or a join comes first. */
  readonly isNewInstallation?: boolean;
}

export interface UpgradeStep {
  /** Stored in the records, so it never changes. */
  readonly name: string;
  /** A step that changes documents of the config store runs only with a quorum, on an up-to-date replica. */
  readonly changes: 'files' | 'documents';
  /** Set only if it is unsafe to run without the step. Its failure then prevents the daemon from starting. */
  readonly isEssential?: true;
  /** Must be safe to repeat and to interrupt. Resolves to `later` if a part has to wait, such as a busy guest. */
  // biome-ignore lint/suspicious/noConfusingVoidType: most steps return nothing
  run(services: Services, context: StepContext): Promise<void | 'later'>;
}

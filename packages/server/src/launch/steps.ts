/** What a launch needs from the API layer above it. */
import type { Method } from '@ryokan/api/method.ts';
import type { RawParams } from '@ryokan/api/validate.ts';
import type { TaskContext } from '../tasks/task.ts';

export interface StepOptions {
  /** For work that the node does on its own behalf, with values that the user cannot choose. */
  readonly asRoot?: boolean;
  /** VMID of a cached public image, which every user may clone. */
  readonly publicTemplate?: number | undefined;
  /** Replaces the task's signal, for cleaning up after an abort. */
  readonly signal?: AbortSignal;
}

export interface LaunchTask extends TaskContext {
  /** Runs a method on the new guest's node with the permissions of the task's user. A step that fails is rolled back. */
  step(method: Method, params: RawParams, options?: StepOptions): Promise<void>;
}

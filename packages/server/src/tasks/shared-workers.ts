/**
 * Lets tasks that mostly wait share a worker. Starting a worker takes far more CPU time and memory than the shutdown
 * of a guest. If a shared worker dies, all of its tasks fail, and the daemon runs the undos of each.
 */

/** A start has its own worker, because it reads the guest's storage, which can block the whole process. */
export const sharesWorker = (taskType: string): boolean => ['qmshutdown', 'vzshutdown'].includes(taskType);

/** More tasks would queue for the worker's one thread on a machine with many cores. */
const maxTasks = 64;
/** A worker that has been silent for this long may hang, so it gets no more tasks. */
const maxSilenceMs = 5000;

interface Group<Worker> {
  readonly worker: Promise<Worker>;
  tasks: number;
  /** True if the worker must exit after its tasks. */
  isSpent: boolean;
  /** When the worker was taken or has last finished a task. Undefined while the tasks wait for it. */
  heardAtMs?: number;
}

export class SharedWorkers<Worker> {
  private readonly groups = new Map<Worker, Group<Worker>>();
  /** The group that new tasks join. */
  private newest: Group<Worker> | undefined;

  constructor(private readonly takeWorker: () => Promise<Worker>) {}

  take(): Promise<Worker> {
    if (!this.newest || !acceptsTask(this.newest)) this.newest = this.newGroup();
    this.newest.tasks++;
    return this.newest.worker;
  }

  /** Counts the tasks of a worker that an earlier daemon has started. It may run another release, so it gets no more. */
  adopt(worker: Worker, tasks: number): void {
    this.groups.set(worker, { worker: Promise.resolve(worker), tasks, isSpent: true });
  }

  /** Records the end of one task, and returns the state of its worker. That worker need not be a shared one. */
  release(worker: Worker, isSpent: boolean): 'busy' | 'spent' | 'idle' {
    const group = this.groups.get(worker);
    if (!group) return isSpent ? 'spent' : 'idle';
    group.isSpent ||= isSpent;
    group.heardAtMs = performance.now();
    if (--group.tasks > 0) return 'busy';
    this.forget(worker);
    return group.isSpent ? 'spent' : 'idle';
  }

  forget(worker: Worker): void {
    if (this.groups.get(worker) === this.newest) this.newest = undefined;
    this.groups.delete(worker);
  }

  private newGroup(): Group<Worker> {
    const worker = this.takeWorker().then(
      (taken) => {
        group.heardAtMs = performance.now();
        this.groups.set(taken, group);
        return taken;
      },
      (error: unknown) => {
        group.isSpent = true;
        throw error;
      },
    );
    const group: Group<Worker> = { worker, tasks: 0, isSpent: false };
    return group;
  }
}

const acceptsTask = ({ tasks, isSpent, heardAtMs = Infinity }: Group<unknown>): boolean =>
  tasks < maxTasks && !isSpent && performance.now() - heardAtMs < maxSilenceMs;

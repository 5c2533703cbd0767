/** Takes a stack from one state to the next, or back. A `StackRecord` lets a later task continue from any step. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { defaultWatchSeconds } from '@ryokan/api/methods/lxc/lxc-application.ts';
import { msg } from '@ryokan/api/text.ts';
import { recordOutage } from '../../guests/core/outages.ts';
import { loadGuest, withLockedGuest } from '../../guests/guest.ts';
import {
  readStackRecord,
  removeRecord,
  type StackRecord,
  saveRecord,
} from '../../guests/image-update-record.ts';
import { runScript, type Stack } from '../../guests/stack/commands.ts';
import { readStackState } from '../../guests/stack/containers.ts';
import { waitUntilIdle } from '../../snapshot-jobs/reservation.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { GoBackSpace } from '../update/go-back-space.ts';
import { isRecordCurrent, isTemporary, recordedGuest, reserved, uncancelable } from '../update/steps.ts';
import { untilShutdown } from '../update/until-shutdown.ts';
import { asideFolder, commit, prepareCommit } from './commit.ts';
import { ServiceFailure } from './failure.ts';
import { keptFinding, listed } from './findings.ts';
import { pointTags, removeReplacedImages } from './images.ts';
import { type Project, resolveProject } from './model.ts';
import { reachablePorts } from './ports.ts';
import { discard, type Staged, stage } from './staging.ts';
import { endBootUnit, recordStart, startProject, stopServices } from './start.ts';
import { readUsedVolumes } from './volumes.ts';
import {
  ensureRunning,
  noSpaceToGoBack,
  planSnapshot,
  restartPrevious,
  revertChange,
  snapshotStack,
} from './way-back.ts';

export interface ChangeContext {
  readonly stack: Stack;
  readonly task: TaskContext;
  readonly hasShutdownBegun: () => boolean;
}

interface ChangePlan extends Pick<StackRecord, 'tags' | 'wasHealthy' | 'waitSeconds'> {
  readonly project: Project;
  readonly staged: Staged;
  readonly takesSnapshot: boolean;
  /** The files that were edited in the guest. */
  readonly edits: readonly string[];
}

/** After this time, users may have been working with the new version for too long to revert their data unasked. */
const maxRollbackAgeMs = 24 * 3_600_000;

class Change {
  constructor(
    private readonly context: ChangeContext,
    private record: StackRecord,
  ) {}

  async save(changes: Partial<StackRecord>): Promise<void> {
    this.record = await saveRecord(this.context.stack.services.paths, { ...this.record, ...changes });
  }

  async start(project: Project, offeredPorts: readonly string[]): Promise<void> {
    const { stack, task } = this.context;
    await startProject(
      stack,
      project,
      { timeoutSeconds: this.record.waitSeconds, settleSeconds: defaultWatchSeconds },
      task,
    );
    await recordStart(stack, project, offeredPorts);
  }

  /** Ends the change. Goes back and rejects if `advance` rejects. */
  async settle(advance: () => Promise<void>): Promise<void> {
    const { stack, task } = this.context;
    const { vmid } = stack;
    try {
      await advance();
    } catch (cause) {
      // The services can return without a quorum as long as nothing has been changed.
      if (this.context.hasShutdownBegun() || (isTemporary(cause) && this.record.step !== 'stopping'))
        throw cause;
      task.log(textOf(cause));
      await this.goBack(cause);
      throw new RyokanError(
        'failed',
        msg`[stack.wentBack] stack ${vmid} has its previous state again: ${textOf(cause)}`,
        { cause },
      );
    }
    removeRecord(stack.services.paths, vmid);
    const { snapshot, tags } = this.record;
    if (snapshot)
      task.log(
        msg`[stack.previousState] the previous state is kept for 7 days in the snapshot '${snapshot}'. To go back, run 'ryokan rollback ${vmid} ${snapshot}'`,
      );
    await removeReplacedImages(stack, tags);
  }

  private async goBack(failure: unknown): Promise<void> {
    const { stack, hasShutdownBegun } = this.context;
    const { services, vmid } = stack;
    const task = uncancelable(this.context.task);
    try {
      await task.rollBack();
      await this.save({ failure: String(textOf(failure)) });
      await untilShutdown({ vmid, hasShutdownBegun }, task, (bounded) => this.returnToPrevious(bounded));
    } catch (cause) {
      if (hasShutdownBegun() || isTemporary(cause)) throw cause;
      // Repeating this unattended could discard data that users have written since.
      removeRecord(services.paths, vmid);
      await task.rollBack();
      const text = msg`[stack.notGoneBack] the change of stack ${vmid} failed (${textOf(failure)}), and so did going back: ${textOf(cause)}. Check the guest's snapshots and 'ryokan logs ${vmid}'`;
      await ensureRunning({ services, vmid }, task).catch((error: unknown) => task.warn(textOf(error)));
      if (!loadGuest(services, vmid).isRunning()) recordOutage(services, vmid, text);
      throw new RyokanError('failed', text, { cause });
    } finally {
      if (failure instanceof ServiceFailure) await failure.saveOutput(stack);
    }
    removeRecord(services.paths, vmid);
  }

  private async returnToPrevious(task: TaskContext): Promise<void> {
    const stack = { ...this.context.stack, signal: task.signal };
    const { step, snapshot, began, waitSeconds } = this.record;
    if (step === 'changing' || step === 'starting') {
      if (snapshot && Date.now() - began > maxRollbackAgeMs + waitSeconds * 1000)
        throw new RyokanError(
          'state',
          msg`[stack.tooLateToGoBack] the snapshot '${snapshot}' is more than a day old, so the guest is not rolled back unasked`,
        );
      await revertChange(stack, this.record, task);
      await this.save({ step: 'restarting' });
    }
    await restartPrevious(stack, this.record, task);
  }
}

/** Backups and migrations wait until the stack has one of its two states. */
export async function switchOver(context: ChangeContext, plan: ChangePlan): Promise<void> {
  const { stack, task } = context;
  const { services, vmid } = stack;
  const { project, staged, tags, wasHealthy, waitSeconds, edits } = plan;
  // A backup may have begun during the pull.
  await waitUntilIdle(services, vmid, task);
  const space = new GoBackSpace(services, { vmid, keepsData: false });
  const reserveSpace = (hasRestorePoint: boolean) =>
    withLockedGuest(services, vmid, task, () => space.reserveOnStorages(false, { hasRestorePoint }));
  return reserved(services, vmid, task, async () => {
    const snapshot = plan.takesSnapshot ? await planSnapshot(stack) : undefined;
    if (snapshot)
      await reserveSpace(false).catch((error: unknown) => {
        throw error instanceof RyokanError && error.code === 'no-space'
          ? noSpaceToGoBack(vmid, error.cause ?? error)
          : error;
      });
    const record = { ...recordedGuest(services, vmid), began: Date.now(), tags, wasHealthy, waitSeconds };
    const change = new Change(context, await saveRecord(services.paths, { ...record, step: 'stopping' }));
    await change.settle(async () => {
      // With the services stopped, the snapshot has every write that the old version has confirmed.
      task.log(msg`[stack.stoppingServices] stopping the services`);
      await stopServices(stack);
      if (edits.length > 0)
        task.log(
          msg`[stack.editsAside] the files that were edited in the guest go back too if the change fails, and are kept in ${asideFolder}: ${listed(edits)}`,
        );
      const kept = await prepareCommit(stack, staged, snapshot === undefined);
      const late = kept.filter((path) => !staged.kept.includes(path));
      if (late.length > 0) task.warn(keptFinding(late));
      await pointTags(stack, tags, 'before');
      if (snapshot) await snapshotStack(stack, snapshot, task);
      if (snapshot) await reserveSpace(true);
      const wayBack = snapshot ? { snapshot } : { volumes: await readUsedVolumes(stack) };
      await change.save({ step: 'changing', ...wayBack });
      await commit(stack, staged);
      await pointTags(stack, tags, 'after');
      // After a power failure, the record must not be ahead of the guest's disk.
      await runScript(stack, 'sync -f . /var/lib/docker');
      await change.save({ step: 'starting' });
      await change.start(project, reachablePorts(project));
    });
  }).finally(() => space.release());
}

/** Completes a change whose task has died. The new version stays if it had been put in place, and becomes healthy. */
export function resumeChange(context: ChangeContext): Promise<void> {
  const { stack, task } = context;
  const { services, vmid } = stack;
  return reserved(services, vmid, task, async () => {
    const record = readStackRecord(services.paths, vmid);
    if (!record) return;
    if (!isRecordCurrent(services, record)) return removeRecord(services.paths, vmid);
    task.log(msg`[stack.resumesChange] completing the interrupted change of stack ${vmid}`);
    const change = new Change(context, record);
    await change.settle(async () => {
      if (record.step !== 'starting' || record.failure !== undefined)
        throw new RyokanError(
          'failed',
          record.failure ?? msg`[stack.interrupted] the change was interrupted`,
        );
      await ensureRunning(stack, task);
      // Two runs of Compose would both create the missing containers.
      await runScript(stack, endBootUnit);
      const staged = await stage(stack, {}, '');
      const project = await resolveProject(stack, staged).finally(() => discard(stack, staged));
      // This task runs as root, and must not forward ports that the user who began the change may not.
      const offered = (await readStackState(stack)).record?.ports ?? [];
      await change.start(project, offered);
      if (reachablePorts(project).some((port) => !offered.includes(port)))
        task.warn(
          msg`[stack.forwardLater] The new ports are not forwarded yet. Run 'ryokan apply ${vmid} --forward'.`,
        );
    });
  });
}

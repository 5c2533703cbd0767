/**
 * Tracks which accelerator this node uses for its guests, as determined by the self-test or the node setting.
 */
import { join } from 'node:path';
import { textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import {
  type AcceleratorResult,
  type AcceleratorSetting,
  type LoadOptions,
  loadAccelerator,
  type TestOptions,
} from '../host/hardware/accelerator.ts';
import { finding, type HealthCheck } from '../host/health-check.ts';
import { changeSettings } from '../host/node-settings.ts';
import type { DataPaths } from '../host/paths.ts';

/** Delays between repetitions of a self-test that keeps timing out. */
const retestDelaysMs = [30_000, 120_000, 600_000, 3_600_000];

/** The reason that a node reports between its start and the first result. */
export const pendingReason = msg`[kvm.testRuns] The self-test is still running`;

export class NodeAccelerator {
  private retest: NodeJS.Timeout | undefined;
  /** Tests run one at a time, so that a repetition cannot overwrite the result of a changed setting. */
  private lastTest: Promise<unknown> = Promise.resolve();
  private result: AcceleratorResult = {
    accelerator: 'tcg',
    reason: pendingReason,
    tookMs: 0,
  };

  constructor(
    private readonly paths: DataPaths,
    /**
     * Returns the CPU model and the user account that real VMs run with, so that the self-test uses the same
     * settings.
     */
    private readonly vmSettings: () => Pick<TestOptions, 'cpu' | 'uid' | 'gid'>,
    private readonly onChange: (result: AcceleratorResult) => void,
  ) {}

  get current(): AcceleratorResult {
    return this.result;
  }

  /**
   * Runs the self-test unless a cached result is still valid. Never rejects. If the test fails, the node
   * falls back to emulation. A test that timed out is repeated in the background. Until the last
   * repetition, a node on which KVM has worked before keeps using it, because its host is probably just busy.
   */
  test(setting: AcceleratorSetting, force = false, delaysMs = retestDelaysMs): Promise<AcceleratorResult> {
    const tested = this.lastTest.then(async () => {
      clearTimeout(this.retest);
      const [delayMs, ...later] = delaysMs;
      this.result = await this.find({ setting, force, keepEarlierPass: delayMs !== undefined });
      this.onChange(this.result);
      if (this.result.isTentative && delayMs !== undefined)
        this.retest = setTimeout(() => void this.test(setting, true, later), delayMs).unref();
      return this.result;
    });
    this.lastTest = tested.catch(() => {});
    return tested;
  }

  /** Saves the accelerator setting of the node and reruns the self-test. */
  async set(setting: AcceleratorSetting): Promise<AcceleratorResult> {
    await changeSettings(this.paths, { accelerator: setting });
    return this.test(setting, true);
  }

  private async find(options: Omit<LoadOptions, 'stateFile'>): Promise<AcceleratorResult> {
    try {
      const stateFile = join(this.paths.run, 'accelerator.json');
      return await loadAccelerator({ stateFile, ...options, ...this.vmSettings() });
    } catch (error) {
      return {
        accelerator: 'tcg',
        reason: msg`[kvm.testFailed] The self-test failed: ${textOf(error)}`,
        tookMs: 0,
      };
    }
  }
}

export const acceleratorCheck = (node: NodeAccelerator): HealthCheck => ({
  id: 'accelerator',
  run() {
    const { accelerator, reason } = node.current;
    if (accelerator !== 'tcg') return [];
    const text = msg`[node.noKvm] KVM is not available: guests are emulated (TCG) and run many times slower. ${reason}`;
    const remedy = msg`[health.kvmRemedy] Correct the cause. Usually, virtualization is off in the firmware, or nested virtualization on the host. Then run 'ryokan accelerator auto'.`;
    return [finding('no-kvm', 'warning', text, { remedy })];
  },
});

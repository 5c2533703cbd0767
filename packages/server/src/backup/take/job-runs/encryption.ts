/** Finds the jobs that cannot keep encrypted disks encrypted, and the encrypted data that no stored key could recover. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import { type Section, sectionValue } from '../../../config-store/documents/section-document.ts';
import { type Finding, finding, type HealthCheck } from '../../../host/health-check.ts';
import { isOn } from '../../../storage/core/config/storage-config.ts';
import { isEnabled, jobs } from '../../../tasks/jobs/jobs.ts';
import { hasSelection, jobSectionType, selectionIn } from '../../core/job-selection.ts';
import type { RunOptions } from '../../core/node-defaults.ts';
import { destinationAddress } from '../../core/options.ts';
import { planRun } from '../../core/run-plan.ts';
import type { BackupServices } from '../../core/services.ts';
import { encryptionProblem, mayStoreUnencrypted } from '../../keep/encryption.ts';
import { isRecoveryKeyClaimed } from '../../keep/node-config/recovery-key.ts';
import { selectedGuests } from '../selection.ts';

/** Returns why the job would fail for each of its guests that have an encrypted disk, by VMID. */
function jobProblems(services: BackupServices, job: Section): Map<number, Text> {
  const problems = new Map<number, Text>();
  if (!isEnabled(job) || !hasSelection(job) || isOn(sectionValue(job, 'test-only'))) return problems;
  const [storage, dumpdir, decrypt] = ['storage', 'dumpdir', 'decrypt'].map((key) => sectionValue(job, key));
  const { options } = planRun({ storage, dumpdir } as RunOptions);
  const decrypts = decrypt === undefined ? options.decrypt === true : isOn(decrypt);
  const wish = { destination: destinationAddress(options), decrypts };
  if (!mayStoreUnencrypted(wish)) return problems;
  const selection = selectionIn(job);
  for (const { vmid } of selectedGuests(services, selection as RunOptions, selection.node)) {
    const problem = encryptionProblem(services, vmid, wish);
    if (problem) problems.set(vmid, problem);
  }
  return problems;
}

/** Throws if a job would newly fail for a guest. A job that fails already can still be changed for its other guests. */
export function assertJobCanEncrypt(services: BackupServices, job: Section, before?: Section): void {
  const known = before && jobProblems(services, before);
  for (const [vmid, problem] of jobProblems(services, job))
    if (!known?.has(vmid)) throw new RyokanError('parameter', problem);
}

export const encryptionCheck = (services: BackupServices): HealthCheck => ({
  id: 'encryption',
  run: async () => [...unclaimedKeyFindings(services), ...jobFindings(services)],
});

function unclaimedKeyFindings({ store }: BackupServices): Finding[] {
  if (isRecoveryKeyClaimed(store)) return [];
  const keys = [catalog.diskKey, catalog.retainedBackupKey].flatMap(({ prefix }) => store.list(prefix));
  if (keys.length === 0) return [];
  const text = msg`[health.recoveryKeyUnclaimed] Disks or backups are encrypted, but the node recovery key has not been stored. Their keys would be lost with the configuration.`;
  const remedy = msg`[health.recoveryKeyRemedy] Run 'vzdump recovery-key' as root, and store the key outside the cluster.`;
  return [finding('encryption-recovery-key', 'warning', text, { remedy, isShared: true })];
}

const jobFindings = (services: BackupServices): Finding[] =>
  jobs(services.store, jobSectionType).flatMap((job) => {
    const problems = jobProblems(services, job);
    const [first] = problems.values();
    if (!first) return [];
    const text = msg`[health.jobCannotEncrypt] The backup job '${job.id}' cannot back up these VMs with encrypted disks: ${[...problems.keys()].join(', ')}.`;
    return finding(`encryption-job-${job.id}`, 'danger', text, { remedy: first, isShared: true });
  });

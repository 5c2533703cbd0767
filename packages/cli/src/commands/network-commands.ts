/**
 * `ryokan network apply` applies network changes on a trial basis. On a local terminal, the user confirms
 * with Enter. A remote user must confirm from a new login, which proves that the node is still reachable.
 */
import { exitCode, LocalError, UsageError } from '../errors.ts';
import type { LocalCommand } from '../local-command.ts';
import { isRecord } from '../output/render.ts';
import { printable } from '../output/width.ts';
import type { Session } from '../session.ts';
import { finishTask } from '../task-follow.ts';

interface Trial {
  readonly phase: string;
  readonly remaining: number;
  readonly log: readonly string[];
}

async function readTrial(session: Session, path: string): Promise<Trial | undefined> {
  const { data } = await session.api.call('GET', path, {});
  const trial = isRecord(data) ? data.trial : undefined;
  return isRecord(trial) ? (trial as unknown as Trial) : undefined;
}

/** Maximum time to wait for the node to start applying the change. */
const startTimeoutSeconds = 30;

const isFinished = ({ phase }: Trial): boolean => /^(kept|reverted|failed)$/.test(phase);

/**
 * Polls until the trial is waiting for confirmation, and returns it. Throws `LocalError` if the trial ends
 * first or never starts.
 */
async function waitForTrialStart(session: Session, path: string): Promise<Trial> {
  let begun = false;
  for (let waited = 0; begun || waited < startTimeoutSeconds; waited += 0.5) {
    const trial = await readTrial(session, path);
    if (trial?.phase === 'waiting') return trial;
    // Ignore a finished trial that is left over from an earlier change.
    begun ||= trial !== undefined && !isFinished(trial);
    if (begun && trial && isFinished(trial)) throw trialError('not applied', trial);
    await session.system.sleep(500);
  }
  throw new LocalError("the change was not applied. 'pvenode task list' shows why");
}

const trialError = (what: string, { log }: Trial): LocalError =>
  new LocalError(`${what}: ${printable(log.slice(-2).join('; '))}`);

/** Polls until another session confirms the trial. Throws `LocalError` if the change is reverted or fails. */
async function waitForConfirmation(session: Session, path: string): Promise<void> {
  for (;;) {
    const trial = await readTrial(session, path);
    if (!trial || trial.phase === 'kept') return;
    if (isFinished(trial)) throw trialError('not kept', trial);
    await session.system.sleep(500);
  }
}

const applyCommand: LocalCommand = {
  spec: { words: 'ryokan network apply', args: [], params: {}, required: [], implied: [] },
  description:
    'Applies the pending network configuration and asks whether to keep it. Unless you confirm it, it is reverted after 45 seconds.',
  paramHelp: {},
  run: async (session) => {
    const network = `/nodes/${encodeURIComponent(session.localNode)}/network`;
    const path = `${network}/pending-change`;
    await session.api.call('PUT', network, {});
    const { remaining } = await waitForTrialStart(session, path);
    const { system } = session;
    const isRemote = system.remoteSessionStart(session.dataDir) !== undefined;
    const effect = 'The new network configuration is in effect.';
    if (!isRemote && system.askLine) {
      await system.askLine(`${effect} Press Enter within ${remaining} seconds to keep it: `);
      await session.api.call('PUT', path, {});
    } else {
      const where = isRemote ? 'log in to the node again and ' : '';
      system.out(`${effect} To keep it, ${where}run 'ryokan network keep' within ${remaining} seconds.\n`);
      await waitForConfirmation(session, path);
    }
    system.out('The new network configuration is kept.\n');
    return exitCode.ok;
  },
};

const text = { type: 'string' } as const;

const pinningCommand: LocalCommand = {
  spec: {
    words: 'pve-network-interface-pinning generate',
    args: [],
    params: { interface: text, prefix: text, 'target-name': text },
    required: [],
    implied: [],
  },
  description: "Pins the current names of all physical network interfaces, like 'ryokan network pin'.",
  paramHelp: {
    interface: { description: 'An interface that must exist. The others are pinned too.' },
    prefix: { description: 'Not supported, because the interfaces keep their names.' },
    'target-name': { description: 'Must be the current name of the interface.' },
  },
  run: async (session, { params }) => {
    if (params.prefix !== undefined || (params['target-name'] ?? params.interface) !== params.interface)
      throw new UsageError(
        'Ryokan pins the current names and does not rename interfaces. Omit --prefix and --target-name',
      );
    const network = `/nodes/${encodeURIComponent(session.localNode)}/network`;
    if (params.interface)
      await session.api.call('GET', `${network}/${encodeURIComponent(String(params.interface))}`, {});
    const { data } = await session.api.call('POST', `${network}/pinned-names`, {});
    session.system.out('All interfaces keep their current names, so no reboot is needed.\n');
    return finishTask(session, data, { write: session.system.out });
  },
};

export const networkCommands: readonly LocalCommand[] = [applyCommand, pinningCommand];

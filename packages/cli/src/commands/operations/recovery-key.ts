/** Asks the user to store the node recovery key before a command encrypts a disk or a storage. */
import type { ParamValues } from '../../arguments.ts';
import { isRecord } from '../../output/render.ts';
import type { Session } from '../../session.ts';

const path = '/cluster/recovery-key';
const reason =
  'The node recovery key has not been stored. After the loss of the node, it recovers the encryption keys.';
const warning = `${reason} Run 'vzdump recovery-key' as root, and store the key elsewhere.`;

const encrypts = (params: ParamValues): boolean =>
  params['encryption-key'] !== undefined ||
  params.format === 'luks' ||
  Object.values(params).some((value) => /(?:^|,)format=luks(?:,|$)/.test(String(value)));

/** Never stops the command, which a script may run. Returns the warning to print if the key is still on the node. */
export async function askToStoreRecoveryKey(
  { api, system, output }: Session,
  params: ParamValues,
): Promise<string | undefined> {
  if (!encrypts(params) || params['dry-run'] === '1' || output.format !== 'text') return undefined;
  // A user who may not read the state of the key cannot fetch it either.
  const info = await api.call('GET', path, {}).catch(() => undefined);
  if (!isRecord(info?.data) || info.data.created !== undefined) return undefined;
  if (!system.askLine || !system.stdoutIsTerminal) return warning;
  const answer = await system.askLine(`${reason}\nIt is shown only once. Show it now (yes/no)? `);
  if (!/^y(es)?$/i.test(answer.trim())) return warning;
  const claimed = await api.call('POST', path, {}).catch(() => undefined);
  if (!isRecord(claimed?.data)) return warning;
  system.err(`Node recovery key: ${String(claimed.data.key)}\n`);
  await system.askLine('Store it outside the cluster, and then press Enter. ');
  return undefined;
}

/** Writes to stderr, so that a script receives only the key. The response of a dry run has no key. */
export function adviseToStoreRecoveryKey({ system }: Session, response: unknown): void {
  if (isRecord(response) && typeof response.key === 'string')
    system.err(
      'Store this key outside the cluster, such as in a password manager. It is not shown again, and you need it to rebuild a lost node.\n',
    );
}

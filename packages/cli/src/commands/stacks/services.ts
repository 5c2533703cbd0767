/** Shows the services of a stack, and runs Compose's own commands for `logs` and `exec`. */
import type { StackService } from '@ryokan/api/methods/guests/stacks.ts';
import { logsScript, projectFilters, stackScript } from '@ryokan/api/schema/images/stack.ts';
import type { ParsedArguments } from '../../arguments.ts';
import { UsageError } from '../../errors.ts';
import { singleParam } from '../../local-command.ts';
import { tableStyle } from '../../output/render.ts';
import { table } from '../../output/table.ts';
import { printable } from '../../output/width.ts';
import type { Session } from '../../session.ts';
import { type GuestRow, guestLabel } from '../everyday/find-guest.ts';
import { GuestProcess, writerOf } from '../everyday/guest-stream.ts';

type Place = Pick<GuestRow, 'node' | 'vmid'>;

export const stackPath = ({ node, vmid }: Place): string =>
  `/nodes/${encodeURIComponent(node)}/stacks/${vmid}`;

export const serviceParam = { service: { type: 'string' } } as const;
export const serviceHelp = { service: { description: 'One service of a stack.' } };

/** Returns the option `service`. Throws if the guest has no services. */
export function serviceOf(guest: GuestRow, parsed: ParsedArguments, command: string): string | undefined {
  const service = singleParam(parsed, 'service');
  if (service === undefined || guest.stack) return service;
  throw new UsageError(`${guestLabel(guest)} is not a stack, so it has no services`, command);
}

export async function readServices({ api }: Session, guest: Place): Promise<StackService[]> {
  return ((await api.call('GET', stackPath(guest), {})).data as { services: StackService[] }).services;
}

function portsCell({ ports }: StackService): string {
  const cells = ports.map(({ port, target, proto, address }) => {
    return `${address ?? `${port} (in the guest)`} -> ${target}${proto === 'udp' ? '/udp' : ''}`;
  });
  return [...cells.slice(0, 8), ...(cells.length > 8 ? [`${cells.length - 8} more`] : [])].join(', ');
}

export function serviceTable({ output }: Session, services: readonly StackService[]): string {
  if (services.length === 0) return "The stack has no services. Add them with 'ryokan apply'.\n";
  const rows = services.map((service) => {
    const { name, state, image, 'exit-code': code } = service;
    return [name, code ? `${state} (${code})` : state, image, portsCell(service)];
  });
  const columns = ['SERVICE', 'STATE', 'IMAGE', 'ADDRESSES'].map((title) => ({ title }));
  return table(columns, rows, { ...tableStyle(output), border: false, width: undefined });
}

/** Prints the last lines of the service that has made a launch or a change fail, if one has. */
export async function printFailure({ api, system }: Session, guest: Place): Promise<void> {
  // The task has already reported its error.
  const response = await api.call('GET', `${stackPath(guest)}/logs`, { failed: '1' }).catch(() => undefined);
  const text = (response?.data as { text: string } | undefined)?.text.trimEnd();
  if (text)
    system.err(
      `Its last lines:\n${text
        .split('\n')
        .map((line) => `  ${printable(line)}\n`)
        .join('')}`,
    );
}

export async function printStackLogs(
  session: Session,
  guest: GuestRow,
  parsed: ParsedArguments,
): Promise<number> {
  const service = singleParam(parsed, 'service');
  const args = [
    `--tail=${singleParam(parsed, 'all') === '1' ? 'all' : (singleParam(parsed, 'lines') ?? 100)}`,
    ...(singleParam(parsed, 'follow') === '1' ? ['--follow'] : []),
    ...(service ? ['--no-log-prefix', '--', service] : []),
  ];
  const command = await GuestProcess.start(session, guest, stackScript(logsScript, args));
  return command.wait({ stdout: writerOf(process.stdout), stderr: writerOf(process.stderr) });
}

/**
 * `docker compose exec` would mix its warnings about the file into the output of the command. Docker passes no signal on,
 * so an interrupted script ends the command's processes itself, and finds them by a mark in their environment.
 */
const execScript = `service=$1 flags=$2 mark=RYOKAN_EXEC=$$.$(date +%s%N); shift 2
list() { docker ps ${projectFilters} "$@"; }
signal() { kill "$1" $(grep -lszxF "$mark" /proc/[0-9]*/environ | cut -d/ -f3) 2>/dev/null || :; }
names=$(list --filter "label=com.docker.compose.service=$service" --format '{{.Names}}')
if [ -n "$names" ]; then
  # The shell reports the end of Docker to a closed pipe before it runs the trap.
  trap : PIPE
  trap 'signal -TERM; sleep 1; signal -KILL; exit 143' HUP INT TERM
  code=0; docker exec "$flags" -e "$mark" "$(echo "$names" | sort -V | head -n 1)" "$@" || code=$?
  exit $code
fi
running=$(list --format '{{.Label "com.docker.compose.service"}}' | sort -u | paste -sd ' ')
printf "the stack has no running service '%s'. Running services: %s\\n" "$service" "\${running:-none}" >&2
exit 1`;

export const commandInService = (service: string, argv: readonly string[], hasTerminal: boolean): string[] =>
  stackScript(execScript, [service, hasTerminal ? '-it' : '-i', ...argv]);

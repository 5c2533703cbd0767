/** Judges a system that has no service check, by comparing its systemd services and TCP ports before and after an update. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { listOf } from '../host/health-check.ts';
import { type GuestWork, runShell } from './packages/step.ts';

export interface RunningServices {
  readonly units: string[];
  readonly ports: number[];
}

interface Unit {
  readonly active: string;
  readonly sub: string;
  readonly isEnabled: boolean;
  readonly pid: string;
}

export interface Observation {
  readonly units: ReadonlyMap<string, Unit>;
  readonly ports: ReadonlySet<number>;
}

const script = `
if [ -d /run/systemd/system ]; then
  systemctl show --all -p Id,ActiveState,SubState,UnitFileState,MainPID '*.service' || exit
fi
grep -hs ' 0A ' /proc/net/tcp /proc/net/tcp6; exit 0`;

const maxWatched = 200;
/** Ports from here on are usually chosen by the kernel, and differ at each start. */
const firstEphemeralPort = 32_768;
/** The loopback addresses in the notation of /proc/net/tcp. Logins and editors open ports there. */
const loopback = /^(?:(?:0{16}FFFF0000)?.{6}7F|0{24}01000000)$/;
/** These units belong to logins or to the update itself. */
const passingUnit = /^(?:ryokan-update-|run-|user@|user-runtime-dir@|ssh@|sshd@)|getty/;

/** The text is untrusted. */
export function parseObservation(text: string): Observation {
  const units = new Map<string, Unit>();
  for (const block of text.split('\n\n')) {
    const [id = '', active = '', sub = '', file = '', pid = ''] = [
      'Id',
      'ActiveState',
      'SubState',
      'UnitFileState',
      'MainPID',
    ].map((key) => new RegExp(`^${key}=(.*)$`, 'm').exec(block)?.[1]);
    if (/^\w[\w.:@\\-]{0,99}$/.test(id) && !passingUnit.test(id))
      units.set(id, { active, sub, pid, isEnabled: /^(?:enabled|generated)/.test(file) });
  }
  const ports = [...text.matchAll(/^ {0,4}\d{1,9}: ([0-9A-F]{8,32}):([0-9A-F]{4}) /gm)]
    .flatMap(([, address = '', port = '']) => (loopback.test(address) ? [] : Number.parseInt(port, 16)))
    .filter((port) => port < firstEphemeralPort);
  return { units, ports: new Set(ports) };
}

export async function observe(work: GuestWork): Promise<Observation> {
  const { code, stdout } = await runShell(work, script);
  if (code === 0) return parseObservation(stdout);
  throw new RyokanError(
    'state',
    msg`[patch.noServiceList] systemd in the guest has not listed its services (exit code ${code})`,
  );
}

/** Returns what is running now, together with what ran before an earlier update that has failed. */
export function runningServices({ units, ports }: Observation, earlier?: RunningServices): RunningServices {
  const running = [...units].flatMap(([name, { sub }]) => (sub === 'running' ? name : []));
  return {
    units: [...new Set([...(earlier?.units ?? []), ...running])].slice(0, maxWatched),
    ports: [...new Set([...(earlier?.ports ?? []), ...ports])].slice(0, maxWatched),
  };
}

/** A unit that is not enabled runs on demand, and may exit. */
const isDown = ({ active, sub, isEnabled }: Unit): boolean =>
  active === 'failed' || sub.startsWith('auto-restart') || (isEnabled && active !== 'active');

/** Returns what no longer works. It is final if waiting cannot help. */
export function findRegression(
  before: RunningServices,
  { units, ports }: Observation,
): { readonly reason: Text; readonly isFinal: boolean } | undefined {
  const down = [...units].filter(([name, unit]) => before.units.includes(name) && isDown(unit));
  if (down.length > 0)
    return {
      reason: msg`[patch.unitsDown] these services ran before the update, but no longer do: ${listOf(down.map(([name]) => name))}`,
      isFinal: down.some(([, { active }]) => active === 'failed'),
    };
  const closed = before.ports.filter((port) => !ports.has(port));
  if (closed.length === 0) return undefined;
  return {
    reason: msg`[patch.portsClosed] these TCP ports were open before the update, but no longer are: ${listOf(closed)}`,
    isFinal: false,
  };
}

/** Returns the enabled services that have another process now. A service in a crash loop is often found running. */
export const restartedUnits = (before: RunningServices, first: Observation, second: Observation): string[] =>
  before.units.filter((name) => {
    const unit = second.units.get(name);
    return unit?.isEnabled && unit.sub === 'running' && unit.pid !== first.units.get(name)?.pid;
  });

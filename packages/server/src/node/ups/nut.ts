/** Reads a UPS from a server of Network UPS Tools (RFC 9271). Reading needs no login. */
import { connect } from 'node:net';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';

export interface UpsReading {
  /** The words of `ups.status`, such as OL (on line), OB (on battery) and LB (low battery). */
  readonly flags: readonly string[];
  readonly model?: string | undefined;
  readonly chargePercent?: number | undefined;
  readonly loadPercent?: number | undefined;
  readonly runtimeSeconds?: number | undefined;
}

export const fullChargePercent = 95;

const defaultPort = '3493';
const timeoutMs = 8000;
const maxResponseLength = 256 * 1024;

/** `source` is NAME@HOST[:PORT]. */
export const readUps = async (source: string): Promise<UpsReading> =>
  parseReading(await listVariables(source));

export function parseReading(response: string): UpsReading {
  const lines = [...response.matchAll(/^VAR \S+ (\S+) "(.{0,256})"$/gm)];
  const values = new Map(lines.map(([, name, value = '']) => [name, value.replace(/\\(.)/g, '$1').trim()]));
  const flags = values.get('ups.status')?.split(/ +/) ?? [];
  // A driver that has just started reports WAIT.
  if (!flags.some((flag) => ['OL', 'OB', 'OFF', 'BYPASS', 'FSD', 'CAL'].includes(flag)))
    throw refusal(/^ERR ([A-Z-]{1,40})/.exec(response)?.[1]);
  const number = (name: string) => {
    const value = Number.parseFloat(values.get(name) ?? '');
    return Number.isFinite(value) && value >= 0 ? value : undefined;
  };
  const chargePercent = number('battery.charge');
  // CyberPower's UT series reports OL DISCHRG during an outage. Some APC models do so on mains power with a full battery.
  const isUnreportedOutage =
    flags.includes('DISCHRG') && number('input.voltage') === 0 && (chargePercent ?? 100) < fullChargePercent;
  return {
    flags: isUnreportedOutage ? flags.map((flag) => (flag === 'OL' ? 'OB' : flag)) : flags,
    model: [values.get('ups.mfr'), values.get('ups.model')].filter(Boolean).join(' '),
    chargePercent,
    loadPercent: number('ups.load'),
    // Some models without an estimate always report 0. An empty battery also sets LB.
    runtimeSeconds: number('battery.runtime') || undefined,
  };
}

const refusal = (code: string | undefined) =>
  new RyokanError(
    'state',
    code === 'UNKNOWN-UPS'
      ? msg`[ups.unknownName] the NUT server has no UPS of this name. 'upsc -l' on the server lists the names`
      : msg`[ups.noData] the NUT server reports no state (${code ?? 'ups.status'}). Check its driver, its access list and the cable to the UPS`,
  );

async function listVariables(source: string): Promise<string> {
  const [, name, ipv6, host = '', port = defaultPort] =
    /^([^@]+)@(?:\[(.+)\]|([^:]+))(?::(\d+))?$/.exec(source) ?? [];
  const socket = connect({ host: ipv6 ?? host, port: Number(port) }).setEncoding('utf8');
  const incomplete = () =>
    new RyokanError('state', msg`[ups.noResponse] the NUT server sent no complete response`);
  const timer = setTimeout(() => socket.destroy(incomplete()), timeoutMs);
  try {
    socket.write(`LIST VAR ${name}\n`);
    let response = '';
    for await (const chunk of socket) {
      response += String(chunk);
      if (/^(?:END LIST|ERR) .*\n/m.test(response)) return response;
      if (response.length > maxResponseLength) break;
    }
    throw incomplete();
  } finally {
    clearTimeout(timer);
    socket.destroy();
  }
}

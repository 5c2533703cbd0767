/** Runs the service check of a local guest once. */
import { once, setMaxListeners } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import type { Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { errorCode } from '../../host/files.ts';
import { withTimeLimit } from '../../util/timeout.ts';
import type { GuestServices } from '../core/guest-services.ts';
import { runInGuest } from '../exec/run.ts';
import { type Guest, loadGuest } from '../guest.ts';
import { findGuestAddresses, watchGuestAddresses } from '../network/addresses.ts';
import { isWindows } from './definition.ts';
import type { PortProbe, Probe, ProbeResult, ServiceCheck } from './types.ts';

const pass: ProbeResult = { outcome: 'pass' };
const fail = (reason: AnyText): ProbeResult => ({ outcome: 'fail', reason });
const unknown = (reason: AnyText): ProbeResult => ({ outcome: 'unknown', reason });
const noSuchProgram = 127;

/** Rejects only if `signal` is aborted. */
export async function runProbe(
  services: GuestServices,
  vmid: number,
  { probe, timeoutSeconds }: ServiceCheck,
  signal: AbortSignal,
): Promise<ProbeResult> {
  signal.throwIfAborted();
  // Aborting the signal closes the connection.
  const done = new AbortController();
  setMaxListeners(0, signal);
  signal.addEventListener('abort', () => done.abort(), { signal: done.signal });
  const limit = withTimeLimit(done.signal, timeoutSeconds * 1000);
  try {
    return await resultOf(services, vmid, probe, limit);
  } catch (error) {
    signal.throwIfAborted();
    return limit.aborted
      ? fail(msg`[check.noAnswer] there was no answer within ${timeoutSeconds} s`)
      : unknown(textOf(error));
  } finally {
    done.abort();
  }
}

async function resultOf(services: GuestServices, vmid: number, probe: Probe, signal: AbortSignal) {
  if (probe.kind === 'custom') return probe.run(services, vmid, signal);
  if (probe.kind !== 'command') return probePort(services, loadGuest(services, vmid), probe, signal);
  const { code } = await runInGuest(services, vmid, probe.command, {
    signal,
    asProgram: true,
    maxOutputBytes: 1024,
  });
  if (code === noSuchProgram)
    return unknown(msg`[check.noProgram] the guest does not have the program of the check`);
  return code === 0 ? pass : fail(msg`[check.exitCode] the command has ended with exit code ${code}`);
}

const closed = ({ port }: PortProbe) =>
  fail(msg`[check.portClosed] port ${String(port)} accepts no connection`);
const noResponse = ({ port, kind }: PortProbe) =>
  fail(msg`[check.noResponse] port ${String(port)} sends no successful ${kind.toUpperCase()} response`);

async function probePort(
  services: GuestServices,
  guest: Guest,
  probe: PortProbe,
  signal: AbortSignal,
): Promise<ProbeResult> {
  const { vmid, driver, config } = guest;
  const hasAgent = driver.config.summarize(vmid, config.properties).agent === true;
  const findAddresses = () =>
    watchGuestAddresses(services, vmid).then(() => findGuestAddresses(services, vmid));
  let socket: Socket | undefined;
  try {
    socket = await driver.connect(services, vmid, { port: probe.port, signal, findAddresses });
  } catch (error) {
    const code = errorCode(error) ?? '';
    if (!['ECONNREFUSED', 'ECONNRESET', 'EHOSTUNREACH', 'ENETUNREACH', 'ETIMEDOUT'].includes(code))
      throw error;
    // A firewall may be in the way, or the service may listen only on the VM's loopback address.
    if (!hasAgent) return closed(probe);
  }
  if (socket) return probe.kind === 'tcp' ? pass : httpResult(socket, probe, signal);
  if (!hasAgent)
    return unknown(
      msg`[check.unreachable] the node knows no address at which it can reach only this guest. For a VM, turn on the guest agent`,
    );
  const command = isWindows(config.properties) ? windowsCommand(probe) : unixCommand(probe);
  const { code } = await runInGuest(services, vmid, command, { signal, maxOutputBytes: 1024 });
  if (code === noSuchProgram)
    return unknown(
      msg`[check.noClient] the node cannot reach the port, and the VM has no program that could. Install curl and bash in it`,
    );
  if (code === 0) return pass;
  return probe.kind === 'tcp' ? closed(probe) : noResponse(probe);
}

/** Follows no redirect and reads no body. The certificate is not verified, because the peer can only be the guest. */
async function httpResult(
  socket: Socket,
  probe: Extract<PortProbe, { path: string }>,
  signal: AbortSignal,
): Promise<ProbeResult> {
  const { kind, port, path } = probe;
  const createConnection = () =>
    kind === 'https' ? connectTls({ socket, rejectUnauthorized: false, servername: 'localhost' }) : socket;
  const headers = { host: `localhost:${port}`, 'user-agent': 'ryokan-check', connection: 'close' };
  const sent = request({ path, headers, createConnection, signal }).on('error', () => {});
  try {
    const [{ statusCode = 0 }] = (await once(sent.end(), 'response', { signal })) as [IncomingMessage];
    return statusCode >= 200 && statusCode < 400
      ? pass
      : fail(msg`[check.httpStatus] port ${String(port)} responds with HTTP status ${statusCode}`);
  } catch {
    signal.throwIfAborted();
    return noResponse(probe);
  } finally {
    sent.destroy();
  }
}

const urlOf = (probe: Extract<PortProbe, { path: string }>) =>
  `${probe.kind}://localhost:${probe.port}${probe.path}`;
const curlOptions = ['--fail', '--silent', '--insecure', '--globoff', '--noproxy', '*', '--output'];

/** Some builds of BusyBox have an nc without -z. */
function unixCommand(probe: PortProbe): string[] {
  const script =
    probe.kind === 'tcp'
      ? `command -v bash && exec bash -c ': </dev/tcp/127.0.0.1/${probe.port}'; nc -z 127.0.0.1 ${probe.port} || nc 127.0.0.1 ${probe.port} -e true`
      : 'url=$1; shift; command -v curl && exec curl "$@" /dev/null "$url"; exec wget -q -O /dev/null --no-check-certificate "$url"';
  return ['/bin/sh', '-c', script, 'sh', ...(probe.kind === 'tcp' ? [] : [urlOf(probe), ...curlOptions])];
}

const windowsCommand = (probe: PortProbe): string[] =>
  probe.kind === 'tcp'
    ? [
        'powershell.exe',
        '-NoProfile',
        '-Command',
        `(New-Object Net.Sockets.TcpClient).Connect('127.0.0.1', ${probe.port})`,
      ]
    : ['curl.exe', ...curlOptions, 'NUL', urlOf(probe)];

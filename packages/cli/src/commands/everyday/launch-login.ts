/** The login side of `ryokan launch`: the default SSH keys, the wait for SSH, and the printed commands. */
import type { LaunchedGuest } from '@ryokan/api/methods/guests/launch.ts';
import { exitCode } from '../../errors.ts';
import { machineReadableText } from '../../output/render.ts';
import type { Session } from '../../session.ts';
import { connectionLines } from './connection.ts';
import { note } from './guest-command.ts';
import { generatedKeyPath, generateKey, localKeys } from './ssh-keys.ts';

/** Returns the saved keys of root@pam and the local keys. Creates one if there is none, because `ryokan ssh` needs it. */
export async function defaultKeys(session: Session, beforeNewKey: () => Promise<void>): Promise<string[]> {
  const { system, api } = session;
  const { data } = await api.call('GET', '/access/users/root@pam/ssh-keys', {});
  if (!localKeys(system).some(({ hasPrivateKey }) => hasPrivateKey)) {
    await beforeNewKey();
    await generateKey(generatedKeyPath(system));
    note(session, `You have no SSH key on this node, so ${generatedKeyPath(system)} was created.`);
  }
  const saved = (data as { key: string }[]).map(({ key }) => key);
  return [...new Set([...saved, ...localKeys(system).map(({ publicKey }) => publicKey)])];
}

async function waitForSsh(session: Session, path: string, seconds: number): Promise<LaunchedGuest[]> {
  const deadline = Date.now() + seconds * 1000;
  for (let shown = ''; ; await session.system.sleep(500)) {
    const guests = (await session.api.call('GET', path, {})).data as LaunchedGuest[];
    const first = guests.find(({ state }) => state === 'waiting');
    if (!first || Date.now() >= deadline) return guests;
    const line = `waiting for ${first.address ? `SSH at ${first.address}` : 'an address'} (${first.name}); Ctrl-C ends only the wait`;
    if (line !== shown) note(session, line);
    shown = line;
  }
}

function applicationLines({ vmid, name, state, address }: LaunchedGuest): string {
  const status = state === 'stopped' ? 'has stopped' : `is running${address ? ` at ${address}` : ''}`;
  return `CT ${vmid} (${name}) ${status}. Its output:\n  ryokan logs ${vmid} --follow\n`;
}

/**
 * Waits for SSH in the guests that the launch result at `path` lists, and prints how to log in. Returns the exit code,
 * which is that of a refusal if a guest has not responded in time.
 */
export async function showLogins(session: Session, path: string, seconds: number): Promise<number> {
  const { system, output } = session;
  const guests = await waitForSsh(session, path, seconds);
  const machine = await machineReadableText(guests, output.format);
  const lines = guests.map((guest) =>
    guest.application ? applicationLines(guest) : connectionLines(session, guest, guest.connection),
  );
  system.out(machine ?? lines.join(''));
  const silent = guests.filter(
    ({ state, application }) => !application && (state === 'waiting' || state === 'stopped'),
  );
  if (seconds === 0 || silent.length === 0) return exitCode.ok;
  system.err(
    `SSH does not respond in ${silent.map(({ name }) => name).join(', ')}. Check 'ryokan console NAME', and that the bridge has a DHCP server.\n`,
  );
  return exitCode.refused;
}

/** Implements `ryokan notification setup`, which asks where alerts go, sends a test message, and asks if it has arrived. */
import type { ParamValues } from '../../arguments.ts';
import { exitCode, LocalError, UsageError } from '../../errors.ts';
import type { LocalCommand } from '../../local-command.ts';
import { isRecord, machineReadableText } from '../../output/render.ts';
import type { System } from '../../system.ts';

const words = 'ryokan notification setup';
const base = '/cluster/notifications';

/** Asks for the required values that the command line lacks. An SMTP login is asked for together with the server. */
async function askForTarget({ askLine, askSecret }: System, params: ParamValues, types: readonly string[]) {
  const ask = async (name: string, prompt: string, read = askLine, fallback = '') => {
    if (params[name] !== undefined || !read) return;
    const answer = await read(prompt);
    const value = (name === 'password' ? answer : answer.trim()) || fallback;
    if (value !== '') params[name] = value;
  };
  await ask('type', `Where should alerts go (${types.join(', ')})? [smtp] `, askLine, 'smtp');
  if (params.type === undefined) throw new UsageError('without a terminal, give the type or --target', words);
  if (!types.includes(String(params.type)))
    throw new UsageError(`the type must be one of: ${types.join(', ')}`, words);
  if (params.type !== 'smtp') {
    const asksAll = params.url === undefined && askLine;
    await ask('url', 'URL (not shown): ', askSecret);
    if (params.type === 'gotify') await ask('token', 'Token: ', askSecret);
    if (params.type === 'ntfy' && asksAll) await ask('token', 'Token (Enter for none): ', askSecret);
    return;
  }
  await ask('mailto', 'Your email address: ');
  if (params.server === undefined) {
    await ask('server', 'Mail server: ');
    const mode = 'Encryption (tls, starttls, insecure) [tls]: ';
    if (params.port === undefined) await ask('mode', mode);
    await ask('port', 'Port (Enter for the usual one): ');
    await ask('username', 'User name (Enter for none): ');
  }
  if (params.username !== undefined) await ask('password', 'Password: ', askSecret);
}

export const alertSetupCommand: LocalCommand = {
  spec: { words, args: ['type'], params: {}, required: [], implied: [] },
  inherits: { method: 'cluster.notifications.alerts.setup', except: ['dry-run'] },
  description: 'Asks where alerts go, sends a test message, and asks whether it has arrived.',
  paramHelp: {},
  run: async ({ api, system, output }, parsed) => {
    const params: ParamValues = { ...parsed.params };
    for (const name of parsed.prompts) params[name] = await system.askSecret(`${name}: `);
    if (params.target === undefined)
      await askForTarget(system, params, ['smtp', 'slack', 'teams', 'discord', 'ntfy', 'gotify']);
    const listed = (await api.call('GET', `${base}/targets`, {})).data;
    const { data } = await api.call('POST', `${base}/alerts`, params);
    const target = isRecord(data) ? String(data.target) : '';
    const say = (text: string) => output.quiet || system.out(text);
    const machine = await machineReadableText(data, output.format);
    if (machine !== undefined || params.test === '0') {
      say(machine ?? `Alerts go to '${target}'.\n`);
      return exitCode.ok;
    }
    say(`Sent a test message to '${target}'.\n`);
    const answer = (await system.askLine?.('Has it arrived (yes/no/later)? '))?.trim() ?? '';
    if (/^y(es)?$/i.test(answer)) {
      await api.call('PUT', `${base}/alerts`, { target });
      say(`Alerts go to '${target}'.\n`);
    } else if (/^no?$/i.test(answer)) {
      const isNew = Array.isArray(listed) && !listed.some((row) => isRecord(row) && row.name === target);
      const type = params.type === 'smtp' || params.type === 'gotify' ? params.type : 'webhook';
      if (isNew) await api.call('DELETE', `${base}/endpoints/${type}/${target}`, { unsubscribe: '1' });
      throw new LocalError(
        `alerts are not set up. Check the address and the spam folder, then run '${words}' again`,
      );
    } else say(`When it has arrived, run 'ryokan notification confirm ${target}'.\n`);
    return exitCode.ok;
  },
};

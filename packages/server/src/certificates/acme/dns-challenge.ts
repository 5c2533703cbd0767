/** Adds and removes the TXT records of DNS challenges (RFC 8555, section 8.4) with the scripts of acme.sh. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { datacenterOption } from '../../config-store/documents/datacenter-options.ts';
import { type Section, sectionValue } from '../../config-store/documents/section-document.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { ExecError, run } from '../../host/process/exec.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { UndoTable } from '../../tasks/undo.ts';
import { requireProviderScripts } from './dns-providers.ts';
import { listPlugins, parsePluginData, requirePlugin } from './plugins.ts';

const removeRecordUndo = 'acme.txt-record';
const nobodyId = 65534;
const scriptTimeoutMs = 600_000;

/**
 * Calls one function of a provider's script. The arguments are acme.sh, that script, the function, the record's name
 * and its value. The variables arrive on stdin. acme.sh would save them to disk and pass them to curl as arguments,
 * which every local user can read, so both functions are replaced. So is `_hmac` (RFC 2104), which would pass its key
 * to openssl as an argument. acme.sh sets `HTTP_HEADER` and `USER_AGENT` only in its own commands, and providers read
 * status codes and cookies from that file.
 */
export const providerCall = String.raw`
HOME=$(mktemp -d) || exit
trap 'rm -rf "$HOME"' EXIT
export HOME TMPDIR=$HOME
cd "$HOME" || exit
while IFS= read -r -d '' assignment; do export "$assignment"; done
. "$1" true
HTTP_HEADER=$HOME/http.header
[ -n "$USER_AGENT" ] || USER_AGENT=$DEFAULT_USER_AGENT
. "$2"
_save_conf() { :; }
_clear_conf() { :; }
curl() {
  local plain=() config=
  while (($#)); do
    case $1 in
      -H | -d | --data | -u | --user) [ -z "$2" ] || config+="$1 $(curl_quote "$2")"$'\n'; shift ;;
      http://* | https://*) config+="--url $(curl_quote "$1")"$'\n' ;;
      *) plain+=("$1") ;;
    esac
    shift
  done
  command curl "${'$'}{plain[@]}" --config <(printf %s "$config")
}
curl_quote() { printf '"%s"' "$(printf %s "$1" | sed -z 's/[\\"]/\\&/g; s/\n/\\n/g; s/\r/\\r/g')"; }
_hmac() {
  local key byte inner= outer= digest="openssl dgst -$1"
  [[ $1 =~ ^sha(1|256)$ && -n $2 ]] || return 1
  key=$(printf %s "$2" | tr -cd '[:xdigit:]')
  [[ $key =~ .{129} ]] && key=$(printf "$(printf %s "$key" | sed 's/../\\x&/g')" | $digest -r | cut -d ' ' -f 1)
  while read -r -n 2 byte; do
    printf -v inner '%s\\x%02x' "$inner" $((0x$byte ^ 0x36))
    printf -v outer '%s\\x%02x' "$outer" $((0x$byte ^ 0x5c))
  done < <(printf %-128s "$key" | tr ' ' 0)
  { printf "$outer"; { printf "$inner"; cat; } | $digest -binary; } |
    if [ -n "$3" ]; then $digest -r | cut -d ' ' -f 1; else $digest -binary; fi
}
"$3" "$4" "$5"
`;

export interface TxtRecord {
  readonly name: string;
  readonly value: string;
}

async function changeRecord(
  store: ConfigStore,
  plugin: Section,
  action: 'add' | 'rm',
  { name, value }: TxtRecord,
  signal?: AbortSignal,
): Promise<void> {
  const api = sectionValue(plugin, 'api') ?? '';
  const variables = parsePluginData(sectionValue(plugin, 'data') ?? '');
  const proxy = datacenterOption(store, 'http_proxy');
  const all = new Map([
    ...(proxy === undefined ? [] : ['http_proxy', 'https_proxy'].map((key) => [key, proxy] as const)),
    ...variables,
  ]);
  const command = ['bash', '-c', providerCall, 'acme.sh', ...requireProviderScripts(api)];
  const output: string[] = [];
  try {
    await run('setpriv', ['--no-new-privs', '--', ...command, `dns_${api}_${action}`, name, value], {
      uid: nobodyId,
      gid: nobodyId,
      cwd: '/',
      env: { PATH: '/usr/local/bin:/usr/bin:/bin', LC_ALL: 'C.UTF-8', NO_TIMESTAMP: '1' },
      input: [...all].map(([key, text]) => `${key}=${text}\0`).join(''),
      timeout: scriptTimeoutMs,
      ...(signal ? { signal } : {}),
      onLine: (line) => void (line.trim() !== '' && output.push(line.trim()) > 4 && output.shift()),
    });
  } catch (error) {
    if (!(error instanceof ExecError)) throw error;
    signal?.throwIfAborted();
    // The ExecError is not kept as the cause, because its output is not masked.
    const reason = maskValues(output.join(' | '), all.values()).slice(0, 500) || `exit code ${error.code}`;
    throw new RyokanError(
      'failed',
      msg`[certificate.recordFailed] ACME plugin '${plugin.id}' failed to change the TXT record ${name}: ${reason}`,
    );
  }
}

/** Hides credentials that a provider repeats in an error. Very short values are switches, not secrets. */
export function maskValues(text: string, values: Iterable<string>): string {
  return [...values]
    .filter((value) => value.length >= 4)
    .flatMap((value) => [value, encodeURIComponent(value), Buffer.from(value).toString('base64')])
    .sort((a, b) => b.length - a.length)
    .reduce((masked, value) => masked.replaceAll(value, '<masked>'), text);
}

/** Adds the record. The task's rollback removes it, also after the worker was killed. */
export async function addTxtRecord(
  store: ConfigStore,
  plugin: Section,
  record: TxtRecord,
  task: TaskContext,
): Promise<void> {
  task.log(msg`[certificate.addingRecord] Adding the TXT record ${record.name} with plugin '${plugin.id}'`);
  task.undo(removeRecordUndo, { plugin: plugin.id, name: record.name, value: record.value });
  await changeRecord(store, plugin, 'add', record, task.signal);
}

/** Removes the record after the validation. A failure is a warning, because it does not affect the certificate. */
export async function removeTxtRecord(
  store: ConfigStore,
  plugin: Section,
  record: TxtRecord,
  task: Pick<TaskContext, 'signal' | 'warn' | 'keep'>,
): Promise<void> {
  try {
    await changeRecord(store, plugin, 'rm', record, task.signal);
  } catch (error) {
    if (!(error instanceof RyokanError) || task.signal.aborted) throw error;
    task.warn(
      msg`[certificate.recordLeft] Remove the TXT record ${record.name} at your DNS provider: ${textOf(error)}`,
    );
  }
  task.keep();
}

export function acmeUndos(undos: UndoTable, { store }: { readonly store: ConfigStore }): void {
  undos.onLocal(removeRecordUndo, async ({ plugin, name, value }, { interrupted }) => {
    const record = { name: String(name), value: String(value) };
    // The daemon runs the undos of interrupted tasks before it starts to serve, so it cannot wait for long.
    const signal = interrupted ? AbortSignal.timeout(30_000) : undefined;
    await changeRecord(store, requirePlugin(listPlugins(store), String(plugin)), 'rm', record, signal);
  });
}

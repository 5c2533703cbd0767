/** Finds out where and how apt on this machine gets Debian's packages, for a build of any release. */
import { readTextIfPresent } from '../../host/files.ts';
import { run } from '../../host/process/exec.ts';

export interface AptMirror {
  readonly main: string;
  /** Undefined if this machine has no source of security updates. */
  readonly security: string | undefined;
  /** True if this machine uses the suite of stable updates, which a partial mirror may lack. */
  readonly hasUpdates: boolean;
}

/** Returns the first HTTP address for an apt URI, without a login. See apt-transport-mirror(1). */
function httpUrlOf(uri: string): string | undefined {
  const list = /^mirror\+file:(?:\/\/)?(\/.*?)\/?$/.exec(uri)?.[1];
  const [url] = /^https?:\/\/\S+/m.exec(list === undefined ? uri : (readTextIfPresent(list) ?? '')) ?? [];
  return url?.replace(/\/\/[^/]*@/, '//').replace(/\/$/, '');
}

/** `targets` has one line of suite, component and URI for each index. `suite` is the release of this machine. */
export function mirrorIn(targets: string, suite: string): AptMirror | undefined {
  const rows = targets.split('\n').map((line) => line.split(' '));
  const urlOf = (suffix: string) =>
    [suite, 'stable', 'oldstable']
      .flatMap((name) =>
        rows.filter(([release, component]) => release === name + suffix && component === 'main'),
      )
      .flatMap(([, , uri = '']) => httpUrlOf(uri) ?? [])[0];
  const main = urlOf('');
  if (main === undefined) return undefined;
  return { main, security: urlOf('-security'), hasUpdates: urlOf('-updates') === main };
}

/** Also works before the first `apt-get update`. */
export async function aptMirror(suite: string): Promise<AptMirror | undefined> {
  const format = ['--format', '$(RELEASE) $(COMPONENT) $(REPO_URI)', 'Created-By: Packages'];
  return mirrorIn((await run('apt-get', ['indextargets', '--no-release-info', ...format])).stdout, suite);
}

/** Returns the proxy that apt's configuration names for a URL, or 'DIRECT'. See apt-transport-http(1). */
export async function aptProxy(url: string): Promise<string | undefined> {
  const { protocol, hostname } = new URL(url);
  const { stdout } = await run('apt-config', ['dump', '--format', '%f %v%n', 'Acquire']);
  const rows = stdout.split('\n').map((line) => line.split(' '));
  return [`${protocol}:proxy::${hostname}`, `${protocol}:proxy`, 'http::proxy']
    .map((key) => rows.find(([name]) => name?.toLowerCase() === `acquire::${key}`)?.[1])
    .find(Boolean);
}

/**
 * The pam realm authenticates host accounts through Debian's `pamtester`, so the host's whole PAM stack
 * applies, including locked and expired accounts and LDAP. Second factors fail because they need more than a
 * password. The service name is `ryokan`. If /etc/pam.d/ryokan does not exist, PAM falls back to `other`,
 * which on Debian is the common stack. Passwords are passed on stdin, never on the command line.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { ExecError, run } from '../../host/process/exec.ts';
import { ConcurrencyLimit } from '../../util/concurrency-limit.ts';
import { deadline } from '../../util/deadline.ts';
import type { Verdict } from './verdict.ts';

const service = 'ryokan';
/**
 * A failed login takes about 2 s because of pam_unix's delay. Exceeding this timeout means that the PAM stack
 * is hanging, unless it is busy: an overloaded node must still let its administrator in.
 */
const timeout = deadline(15_000, 'cpu+progress');
/** Limits concurrent pamtester processes. Further logins are queued. */
const concurrency = new ConcurrencyLimit(8, 64);

/**
 * Names that Debian's useradd accepts, within the Linux length limit. They cannot be mistaken for a
 * command-line option.
 */
const accountName = /^[A-Za-z_][A-Za-z0-9_.-]{0,31}$/;

/** Maximum length of a prompt response that libpam reads. */
const maxPasswordBytes = 511;

/**
 * Returns whether the password fits on one prompt line. A password with newlines or NULs, or one longer than
 * libpam reads, can never be valid.
 */
const isValidPamPassword = (password: string): boolean =>
  password !== '' && !/[\n\r\0]/.test(password) && Buffer.byteLength(password) <= maxPasswordBytes;

/**
 * Checks that the password is correct and that the account is usable (not locked, expired or due for a
 * password change). Throws RyokanError 'failed' if PAM cannot be queried.
 */
export async function checkPamPassword(name: string, password: string, remote: string): Promise<Verdict> {
  if (!accountName.test(name)) return { ok: false, refusal: 'no name of a host account' };
  if (!isValidPamPassword(password)) return { ok: false, refusal: 'no possible password of a host account' };
  // PAM modules use the client address for logging and access decisions. Strip characters that cannot occur
  // in an address.
  const rhost = remote.replace(/[^\w.:-]/g, '');
  const args = [...(rhost ? ['-I', `rhost=${rhost}`] : []), service, name, 'authenticate', 'acct_mgmt'];
  try {
    await concurrency.run(() => run('/usr/bin/pamtester', args, { input: `${password}\n`, timeout }));
    return { ok: true };
  } catch (error) {
    // pamtester exits with 1 if authentication fails. Any other failure means that the check could not be
    // run.
    if (error instanceof ExecError && error.code === 1)
      return { ok: false, refusal: parseRefusalReason(error.stderr) };
    throw pamError(error);
  }
}

/** Extracts the reason from output such as `Password: pamtester: Authentication failure`. */
function parseRefusalReason(stderr: string): string {
  return /pamtester: (.+)/.exec(stderr)?.[1]?.trim() ?? 'refused by PAM';
}

function pamError(cause: unknown): unknown {
  if (!(cause instanceof ExecError)) return cause;
  // The code is also -1 after a timeout.
  const advice =
    cause.code === -1 && cause.message.includes('ENOENT')
      ? msg`[access.pamtesterMissing] check that the package 'pamtester' is installed`
      : msg`[access.seeHostLog] see the system log of the node`;
  return new RyokanError(
    'failed',
    msg`[access.pamFailed] failed to check the password with PAM: ${cause.message} (${advice})`,
    {
      cause,
    },
  );
}

/** Sets the password of a host account. Throws RyokanError on failure. */
export async function setPamPassword(name: string, password: string): Promise<void> {
  if (!accountName.test(name))
    throw new RyokanError(
      'parameter',
      msg`[access.invalidHostAccount] '${name}' cannot be an account of the host: the name is invalid`,
    );
  if (!isValidPamPassword(password)) {
    throw new RyokanError(
      'parameter',
      msg`[access.invalidHostPassword] a password of a host account must be one line of at most 511 bytes`,
    );
  }
  try {
    await run('/usr/sbin/chpasswd', [], { input: `${name}:${password}\n`, timeout });
  } catch (cause) {
    throw new RyokanError(
      'failed',
      msg`[access.hostPasswordFailed] failed to set the password of host account '${name}': ${reason(cause)}`,
      {
        cause,
      },
    );
  }
}

const reason = (cause: unknown): string =>
  cause instanceof ExecError ? cause.stderr.trim() || cause.message : String(cause);

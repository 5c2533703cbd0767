/** The tasks that order, renew and revoke the web certificate, and their preconditions. */

import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { expiresWithin } from '../../cluster/pki/issuing.ts';
import { sectionValue } from '../../config-store/documents/section-document.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { CertificateServices } from '../services.ts';
import {
  readUsableWebCertificate,
  readWebCertificate,
  readWebCertificateText,
  renewalTime,
  replaceWebCertificate,
  type WebCertificate,
  webCertificateLock,
} from '../web-certificate.ts';
import { withAcmeClient } from './client.ts';
import { requireProviderScripts } from './dns-providers.ts';
import { accountOfNode, type OrderPlan, planOrder } from './node-config.ts';
import { obtainCertificate } from './order.ts';
import { RetryLaterError } from './pacing.ts';
import { plannedRenewal, rateLimitFile, replacedId } from './renewal-info.ts';

type Parts = Pick<CertificateServices, 'store' | 'paths' | 'settings' | 'locks'>;

/** Proxmox VE allows a renewal without `force` from this time before the expiry. */
const manualRenewalMs = 30 * 86_400_000;

/** Like `planOrder`, and also throws if this node lacks the script of a DNS provider. */
export function requireOrderPlan({
  store,
  settings,
}: Pick<Parts, 'store'> & { readonly settings: { readonly node: string } }): OrderPlan {
  const plan = planOrder(store, settings.node);
  for (const { plugin } of plan.domains)
    if (plugin.type === 'dns') requireProviderScripts(sectionValue(plugin, 'api') ?? '');
  return plan;
}

export function requireWebCertificate(pki: string): WebCertificate {
  const web = readWebCertificate(pki);
  if (web) return web;
  throw new RyokanError('state', msg`[certificate.none] the node has no custom certificate. Order one first`);
}

export function assertRenewable(pki: string, force: boolean | undefined): void {
  const { leaf, source } = requireWebCertificate(pki);
  if (force) return;
  if (source !== 'acme')
    throw new RyokanError(
      'state',
      msg`[certificate.uploaded] the current certificate was uploaded. Use the force option to replace it with one from ACME`,
    );
  if (
    !expiresWithin(leaf, manualRenewalMs) &&
    Date.now() < Math.min(renewalTime(leaf), plannedRenewal(pki, leaf))
  )
    throw new RyokanError(
      'state',
      msg`[certificate.notDue] the certificate does not expire in the next 30 days. Use the force option to renew it anyway`,
    );
}

/**
 * Runs one ACME task at a time and installs the certificate that `work` returns, or removes the current one.
 * An order takes minutes, so it does not block uploads. A certificate that was uploaded meanwhile is kept.
 */
function changeCertificate(
  { paths, locks }: Parts,
  task: TaskContext,
  work: () => Promise<WebCertificate | undefined>,
): Promise<void> {
  const change = async () => {
    const before = readWebCertificateText(paths.pki);
    const next = await work();
    await locks.with(webCertificateLock, async () => {
      if (readWebCertificateText(paths.pki) !== before)
        throw new RyokanError(
          'conflict',
          msg`[certificate.changedMeanwhile] the custom certificate was changed during this task, and is kept`,
        );
      await replaceWebCertificate(paths.pki, next);
    });
    task.log(
      next
        ? msg`[certificate.installed] Installed the certificate, which is valid until ${new Date(next.leaf.validTo).toISOString()}`
        : msg`[certificate.removed] Removed the certificate. The node presents its own certificate again`,
    );
  };
  return locks.with('acme', change, { signal: task.signal });
}

/** `assertAllowed` runs under the lock, because another task may have installed a certificate since the request. */
export const orderCertificate = (parts: Parts, task: TaskContext, assertAllowed: () => void): Promise<void> =>
  changeCertificate(parts, task, async () => {
    assertAllowed();
    const { pki } = parts.paths;
    const current = readUsableWebCertificate(pki);
    try {
      return await obtainCertificate(
        parts.store,
        requireOrderPlan(parts),
        task,
        current && replacedId(pki, current.leaf),
      );
    } catch (error) {
      if (error instanceof RetryLaterError) await rateLimitFile.write(pki, { retryAt: error.retryAt });
      throw error;
    }
  });

export const revokeCertificate = (parts: Parts, task: TaskContext): Promise<void> =>
  changeCertificate(parts, task, async () => {
    const { leaf } = requireWebCertificate(parts.paths.pki);
    // Certificate authorities refuse to revoke an expired certificate.
    if (expiresWithin(leaf, 0)) return undefined;
    await withAcmeClient(
      parts.store,
      accountOfNode(parts.store, parts.settings.node),
      task.signal,
      (client) =>
        client.revokeCertificate(leaf.toString()).catch((error: unknown) => {
          // An earlier task may have been interrupted after the revocation.
          if (!/already (been )?revoked/i.test(messageOf(error))) throw error;
        }),
    );
    task.log(msg`[certificate.revoked] Revoked the certificate`);
    return undefined;
  });

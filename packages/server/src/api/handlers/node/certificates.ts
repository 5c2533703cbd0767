/** Handlers for the certificates of this node. */
import { ParameterError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import {
  certificateAcmeIndex,
  certificateIndex,
  certificateOrder,
  certificateReissue,
  certificateRemove,
  certificateRenew,
  certificateRevoke,
  certificateUpload,
  nodeCertificates,
  savedCertificate,
  savedCertificateConfirm,
} from '@ryokan/api/methods/node/certificates.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import {
  assertRenewable,
  orderCertificate,
  requireOrderPlan,
  requireWebCertificate,
  revokeCertificate,
} from '../../../certificates/acme/certificate-tasks.ts';
import { assertBrowsersAccept } from '../../../certificates/browser-support.ts';
import { identityRows, webCertificateRow } from '../../../certificates/certificate-info.ts';
import { installSavedFiles, requireSavedFiles, unusedSavedFiles } from '../../../certificates/saved-files.ts';
import {
  assertReplaceable,
  parseWebCertificate,
  readUsableWebCertificate,
  replaceWebCertificate,
  type WebCertificate,
  webCertificateLock,
} from '../../../certificates/web-certificate.ts';
import {
  certificateFiles,
  reissueIdentity,
  replaceAuthority,
} from '../../../cluster/pki/node-certificate.ts';
import { readServedCertificate } from '../../../cluster/pki/served-certificate.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import type { Services } from '../../../node/services.ts';
import { partnerNames } from '../../../sites/documents.ts';
import { childrenOf } from '../../directory.ts';
import { type HandlerTable, Reply } from '../../handler-table.ts';

export function certificateHandlers(table: HandlerTable, services: Services): void {
  const { paths, locks } = services;
  for (const index of [certificateIndex, certificateAcmeIndex])
    table.on(index, () => childrenOf(index, 'name'));
  table.on(nodeCertificates, () => {
    const web = readUsableWebCertificate(paths.pki);
    return [...identityRows(readServedCertificate(paths.pki).cert), ...(web ? [webCertificateRow(web)] : [])];
  });
  table.on(
    certificateUpload,
    (params) =>
      locks.with(webCertificateLock, async () => {
        const uploaded = parseUpload(paths.pki, params);
        await replaceWebCertificate(paths.pki, uploaded);
        return webCertificateRow(uploaded);
      }),
    {
      plan(params) {
        parseUpload(paths.pki, params);
        skipInDryRun('install the custom certificate');
      },
    },
  );
  table.on(
    certificateRemove,
    async () => {
      await locks.with(webCertificateLock, () => replaceWebCertificate(paths.pki, undefined));
      return null;
    },
    { plan: () => void skipInDryRun('remove the custom certificate') },
  );
  table.on(savedCertificate, () => {
    const certificate = unusedSavedFiles(services)?.certificate;
    return certificate ? { unused: webCertificateRow(certificate) } : {};
  });
  table.on(
    savedCertificateConfirm,
    async () => {
      await locks.with(webCertificateLock, () => installSavedFiles(services));
      return null;
    },
    {
      plan() {
        requireSavedFiles(services);
        skipInDryRun('install the custom certificate');
      },
    },
  );
  table.on(
    certificateReissue,
    async (params) => {
      assertNoSiteIsCutOff(services, params);
      const reissue = params.authority ? replaceAuthority : reissueIdentity;
      await locks.with(webCertificateLock, () => reissue(paths.pki, services.settings.node));
      if (!params.authority) return null;
      const warning = msg`[certificate.authorityReplaced] The node has a new certificate authority. Import ${certificateFiles(paths.pki).ca} into the browsers and clients that trusted the old one.`;
      return new Reply(null, withTexts({ warnings: [warning] }));
    },
    {
      plan(params) {
        assertNoSiteIsCutOff(services, params);
        skipInDryRun(`issue a new node certificate${params.authority ? ' from a new authority' : ''}`);
      },
    },
  );
  for (const [method, assertAllowed] of [
    [certificateOrder, assertReplaceable],
    [certificateRenew, assertRenewable],
  ] as const)
    table.onTask(method, {
      check({ force }) {
        assertAllowed(paths.pki, force);
        requireOrderPlan(services);
      },
      run: ({ force }, task) => orderCertificate(services, task, () => assertAllowed(paths.pki, force)),
    });
  table.onTask(certificateRevoke, {
    check: () => void requireWebCertificate(paths.pki),
    run: (_params, task) => revokeCertificate(services, task),
  });
}

/** A paired site pins the authority, and stops copying backups when it changes. */
function assertNoSiteIsCutOff(
  { store }: Services,
  { authority, force }: ParamsOf<typeof certificateReissue>,
) {
  const sites = authority && !force ? partnerNames(store) : [];
  if (sites.length > 0)
    throw new ParameterError({
      authority: msg`[certificate.authorityPinned] paired sites trust the current authority, and may lose their connection: ${sites.join(', ')}. Run 'pvenode cert reissue --authority 1 --force 1', and then pair them again with 'ryokan site invite' and 'ryokan site pair'`,
    });
}

function parseUpload(
  pki: string,
  { certificates, key, force }: ParamsOf<typeof certificateUpload>,
): WebCertificate {
  assertReplaceable(pki, force);
  const keyText =
    key || (certificates.includes('PRIVATE KEY-----') ? certificates : readUsableWebCertificate(pki)?.key);
  if (keyText === undefined)
    throw new ParameterError({
      key: msg`[certificate.keyRequired] a key is required, because the node has no custom certificate yet`,
    });
  const uploaded = parseWebCertificate(certificates, keyText, 'upload');
  assertBrowsersAccept(uploaded.leaf);
  return uploaded;
}

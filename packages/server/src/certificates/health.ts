/** Reports certificates of the API port that expire, and ACME renewals that fail or cannot succeed. */
import { X509Certificate } from 'node:crypto';
import { readlinkSync } from 'node:fs';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { isBrokenLink, linkedFiles } from '../cluster/pki/linked-files.ts';
import { certificateFiles } from '../cluster/pki/node-certificate.ts';
import { readServedCertificate } from '../cluster/pki/served-certificate.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { type Finding, finding, type HealthCheck } from '../host/health-check.ts';
import { requireOrderPlan } from './acme/certificate-tasks.ts';
import { browserProblem } from './browser-support.ts';
import { type RenewalParts, readRenewalState } from './renewal.ts';
import { savedFileFindings } from './saved-files.ts';
import { pemCertificates, readWebCertificate, type WebCertificate } from './web-certificate.ts';

type Parts = Pick<RenewalParts, 'paths' | 'settings'> & { readonly store: ConfigStore };
const dayMs = 86_400_000;
const expiryOf = ({ validTo }: X509Certificate): string => new Date(validTo).toISOString();

export const certificateCheck = (parts: Parts, now = Date.now): HealthCheck => ({
  id: 'certificates',
  run: () => [
    ...webFindings(parts, now()),
    ...linkFindings(parts),
    ...savedFileFindings(parts),
    ...identityFindings(parts, now()),
    ...authorityFindings(parts, now()),
  ],
});

function webFindings(parts: Parts, now: number): Finding[] {
  let web: WebCertificate | undefined;
  try {
    web = readWebCertificate(parts.paths.pki);
  } catch (error) {
    if (!(error instanceof RyokanError)) throw error;
    const remedy = msg`[certificate.damagedRemedy] Install the certificate again with 'pvenode cert set' or 'pvenode acme cert order'.`;
    return [finding('certificate-damaged', 'danger', textOf(error), { remedy })];
  }
  if (!web) return [];
  return [
    ...browserFindings(web),
    ...startFindings(web, now),
    ...expiryFindings(web, now),
    ...chainFindings(web, now),
    ...(web.source === 'acme' ? renewalFindings(parts, web) : []),
  ];
}

/** A deploy hook may have installed a certificate that an upload would refuse. */
function browserFindings({ leaf }: WebCertificate): Finding[] {
  const evidence = browserProblem(leaf);
  if (!evidence) return [];
  const text = msg`[certificate.notForBrowsers] Some browsers cannot use the custom certificate of this node.`;
  const remedy = msg`[certificate.uploadRemedy] Upload a new certificate, or order one through ACME.`;
  return [finding('certificate-browsers', 'warning', text, { evidence, remedy })];
}

/** The clock of the node may be slightly behind that of the certificate authority. */
const clockToleranceMs = 600_000;

function startFindings({ leaf }: WebCertificate, now: number): Finding[] {
  const start = new Date(leaf.validFrom);
  if (start.getTime() - now <= clockToleranceMs) return [];
  const text = msg`[certificate.notYetValid] The custom certificate of this node is not valid before ${start.toISOString()}.`;
  const remedy = msg`[certificate.notYetValidRemedy] Check the clock of the node. If it is correct, install a certificate that is valid now.`;
  return [finding('certificate-not-yet-valid', 'danger', text, { remedy })];
}

/** The limits are shorter for short-lived certificates, and start after the usual time for a renewal. */
function expiryFindings({ leaf, source }: WebCertificate, now: number): Finding[] {
  const remainingMs = Date.parse(leaf.validTo) - now;
  const lifetimeMs = Date.parse(leaf.validTo) - Date.parse(leaf.validFrom);
  if (remainingMs > Math.min(30 * dayMs, lifetimeMs / 4)) return [];
  const days = Math.floor(remainingMs / dayMs);
  return [
    finding(
      'certificate-expiry',
      remainingMs < Math.min(7 * dayMs, lifetimeMs / 10) ? 'danger' : 'warning',
      remainingMs <= 0
        ? msg`[certificate.expired] The custom certificate of this node has expired, so browsers reject it.`
        : msg`[certificate.expires] The custom certificate of this node expires in ${days} days.`,
      {
        evidence: msg`[certificate.validUntil] Valid until ${expiryOf(leaf)}`,
        remedy:
          source === 'acme'
            ? renewRemedy
            : msg`[certificate.uploadRemedy] Upload a new certificate, or order one through ACME.`,
      },
    ),
  ];
}

/** Reports an intermediate certificate that expires before the leaf. Clients use their own copy of a root. */
function chainFindings({ cert, leaf, source }: WebCertificate, now: number): Finding[] {
  const [first] = pemCertificates(cert)
    .map((pem) => new X509Certificate(pem))
    .filter(
      ({ subject, issuer, validTo }) => subject !== issuer && Date.parse(validTo) < Date.parse(leaf.validTo),
    )
    .sort((a, b) => Date.parse(a.validTo) - Date.parse(b.validTo));
  if (!first) return [];
  const remainingMs = Date.parse(first.validTo) - now;
  if (remainingMs > 30 * dayMs) return [];
  const name = first.subject.replaceAll('\n', ', ');
  const text =
    remainingMs <= 0
      ? msg`[certificate.chainExpired] The intermediate certificate '${name}' of this node has expired.`
      : msg`[certificate.chainExpires] The intermediate certificate '${name}' of this node expires in ${Math.floor(remainingMs / dayMs)} days.`;
  return [
    finding('certificate-chain-expiry', remainingMs < 7 * dayMs ? 'danger' : 'warning', text, {
      evidence: msg`[certificate.validUntil] Valid until ${expiryOf(first)}`,
      remedy:
        source === 'acme'
          ? msg`[certificate.chainRenewRemedy] Run 'pvenode acme cert renew --force 1' on the node to get the current chain.`
          : msg`[certificate.chainRemedy] Upload the certificate again with the current chain of its authority.`,
    }),
  ];
}

const renewRemedy = msg`[certificate.renewRemedy] Correct the cause, then run 'pvenode acme cert renew' on the node.`;

function renewalFindings({ store, paths, settings }: Parts, { leaf }: WebCertificate): Finding[] {
  const state = readRenewalState(paths.pki);
  if (state?.fingerprint === leaf.fingerprint256 && state.failures > 0) {
    const text = msg`[certificate.renewalFailed] The automatic renewal of this node's certificate has failed.`;
    return [finding('certificate-renewal', 'warning', text, { evidence: state.error, remedy: renewRemedy })];
  }
  try {
    requireOrderPlan({ store, settings });
    return [];
  } catch (error) {
    if (!(error instanceof RyokanError)) throw error;
    const text = msg`[certificate.cannotRenew] The certificate of this node cannot be renewed with the current ACME settings.`;
    const remedy =
      error.code === 'unsupported'
        ? msg`[certificate.acmeShRemedy] Install or update acme.sh on the node, or correct the provider of the DNS plugin.`
        : msg`[certificate.settingsRemedy] Correct the ACME account, domains and plugins of the node.`;
    return [finding('certificate-renewal', 'warning', text, { evidence: textOf(error), remedy })];
  }
}

/** The node renews its identity 30 days before the expiry, unless the cluster prevents that. */
function identityFindings({ paths }: Parts, now: number): Finding[] {
  const identity = new X509Certificate(readServedCertificate(paths.pki).cert);
  if (Date.parse(identity.validTo) - now > 14 * dayMs) return [];
  const text = msg`[certificate.identityExpires] The node's own certificate is overdue for renewal.`;
  return [
    finding('node-certificate-expiry', 'warning', text, {
      evidence: msg`[certificate.validUntil] Valid until ${expiryOf(identity)}`,
      remedy: msg`[certificate.identityRemedy] Bring all nodes online, or remove those that are gone. The node then renews the certificate.`,
    }),
  ];
}

/** The node does not replace its CA by itself, because clients have imported it. */
function authorityFindings({ paths }: Parts, now: number): Finding[] {
  const authority = new X509Certificate(pemCertificates(readServedCertificate(paths.pki).cert).at(-1) ?? '');
  const remainingMs = Date.parse(authority.validTo) - now;
  if (remainingMs > 90 * dayMs) return [];
  const text =
    remainingMs <= 0
      ? msg`[certificate.authorityExpired] The certificate authority of this node has expired.`
      : msg`[certificate.authorityExpires] The certificate authority of this node expires in ${Math.floor(remainingMs / dayMs)} days.`;
  return [
    finding('node-authority-expiry', remainingMs < 7 * dayMs ? 'danger' : 'warning', text, {
      evidence: msg`[certificate.validUntil] Valid until ${expiryOf(authority)}`,
      remedy: msg`[certificate.authorityRemedy] Run 'pvenode cert reissue --authority 1' on the node. Then import the new ${certificateFiles(paths.pki).ca} into the clients that trusted the old one.`,
    }),
  ];
}

function linkFindings({ paths }: Parts): Finding[] {
  const broken = [certificateFiles(paths.pki), linkedFiles(paths.pki)]
    .flatMap(({ cert, key }) => [cert, key])
    .filter(isBrokenLink);
  if (broken.length === 0) return [];
  const text = msg`[certificate.linkBroken] A certificate that was installed as a symbolic link cannot be read, because the target is missing.`;
  return [
    finding('certificate-link', 'warning', text, {
      evidence: broken.map((link) => `${link} -> ${readlinkSync(link)}`).join(', '),
      remedy: msg`[certificate.linkRemedy] Restore the target, and the node uses it again. If it is no longer needed, delete the link.`,
    }),
  ];
}

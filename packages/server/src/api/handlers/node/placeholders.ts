/**
 * Placeholder responses for unsupported features that monitoring tools query. Also lists the node's
 * certificates.
 */
import { X509Certificate } from 'node:crypto';
import {
  emptyClusterLists,
  nodeCertificates,
  nodeSubscription,
} from '@ryokan/api/methods/node/placeholders.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function placeholderHandlers(table: HandlerTable, { certificate }: DaemonServices): void {
  for (const list of emptyClusterLists) table.on(list, () => []);
  table.on(nodeSubscription, () => ({
    status: 'notfound',
    message: 'Ryokan has no subscriptions: every feature is free to use.',
  }));
  table.on(nodeCertificates, () => certificateRows(certificate.cert));
}

/** Monitoring tools expect the certificate file names of Proxmox VE. */
const fileNames = ['pve-ssl.pem', 'pve-root-ca.pem'];

function certificateRows(chain: string) {
  const certificates = chain.match(/-----BEGIN CERTIFICATE-----[\s\S]*?-----END CERTIFICATE-----/g) ?? [];
  return certificates.map((pem, index) => {
    const { fingerprint256, subject, issuer, validFrom, validTo, subjectAltName } = new X509Certificate(pem);
    const seconds = (date: string) => Math.floor(Date.parse(date) / 1000);
    return {
      filename: fileNames[index] ?? `chain-${index}.pem`,
      fingerprint: fingerprint256,
      subject: oneLine(subject),
      issuer: oneLine(issuer),
      notbefore: seconds(validFrom),
      notafter: seconds(validTo),
      san: (subjectAltName ?? '')
        .split(', ')
        .map((name) => name.replace(/^[^:]*:/, ''))
        .filter(Boolean),
      pem,
    };
  });
}

/** Formats a distinguished name on one line, like `/O=Ryokan/CN=node1`. */
const oneLine = (name: string): string =>
  name
    .split('\n')
    .map((part) => `/${part}`)
    .join('');

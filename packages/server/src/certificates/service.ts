/** Keeps the gateway's web certificate current: adopts installed files, reloads the gateway and starts renewals. */
import { type FSWatcher, watch } from 'node:fs';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { hasServedCertificate } from '../cluster/pki/served-certificate.ts';
import { ConflictError, update } from '../config-store/store.ts';
import { every } from '../host/every.ts';
import { recordUnexpected } from '../host/unexpected-errors.ts';
import { notify } from '../notifications/outbox.ts';
import { wording } from '../notifications/templates/wording.ts';
import { adoptInstalledCertificate, type UnusedCertificate } from './adoption.ts';
import { renewIfDue } from './renewal.ts';
import { followSavedFiles } from './saved-files.ts';
import type { CertificateServices } from './services.ts';
import {
  readUsableWebCertificate,
  readWebCertificateText,
  type WebCertificate,
  webCertificateName,
  webFingerprintOf,
  webFingerprintPath,
} from './web-certificate.ts';

const checkIntervalMs = 10_000;

export class WebCertificateService {
  private text: string | undefined;
  private certificate: WebCertificate | undefined;

  constructor(private readonly parts: Omit<CertificateServices, 'locks'>) {}

  /** Undefined if the node has none, or if it is damaged. The gateway then presents the node's identity. */
  get current(): WebCertificate | undefined {
    return this.certificate;
  }

  /** Reads the certificate, after adopting one that was installed as `node.pem` or in /etc/pve. Never rejects. */
  async load(): Promise<void> {
    const { paths, settings, log } = this.parts;
    try {
      this.read();
      if (!hasServedCertificate(paths.pki)) return;
      await followSavedFiles(this.parts);
      this.read();
      const report = (file: string, unused: UnusedCertificate) =>
        unused === 'deployed' ? this.reportSetAside(file) : this.reportReplaced(file);
      if (!(await adoptInstalledCertificate(paths.pki, settings.node, this.certificate, report))) return;
      log.info('the certificate that was installed as node.pem is now the custom certificate, web.pem');
      this.read();
    } catch (error) {
      recordUnexpected(error, 'the custom certificate');
    }
  }

  /** Calls `reload` after each change of the certificate, until the returned function is called. */
  watch(reload: () => void): () => void {
    let served = this.certificate;
    const serve = () => {
      if (served === this.certificate) return;
      served = this.certificate;
      reload();
    };
    const check = every('the custom certificate', checkIntervalMs, async () => {
      await this.load();
      serve();
      if (this.certificate)
        await renewIfDue({ ...this.parts, notify: (event) => notify(this.parts, event) }, this.certificate);
      await this.publishFingerprint();
    });
    const watcher = this.watchFile(() => {
      // The reload must not wait for a check that is blocked by a cluster without quorum.
      this.read();
      serve();
      check.trigger();
    });
    const { store, settings } = this.parts;
    const stopWatch = store.watch(`nodes/${settings.node}/pveproxy-ssl.`, check.trigger);
    return () => {
      void check.stop();
      stopWatch();
      watcher?.close();
    };
  }

  private reportSetAside(file: string): Promise<void> {
    const { node } = this.parts.settings;
    this.parts.log.warn(
      { file },
      'a certificate was installed as node.pem, but the ACME certificate is kept',
    );
    return notify(this.parts, {
      severity: 'warning',
      time: Date.now(),
      fields: { type: 'acme', hostname: node },
      ...wording(
        msg`[notice.certificateUnused] A certificate that was installed on node '${node}' is not used`,
        [
          msg`[notice.certificateOfOther] A certificate was installed as node.pem on node '${node}', probably by the deploy hook of another ACME client.`,
          msg`[notice.certificateKept] The node keeps the certificate that it has ordered itself, and continues to renew it.`,
          '',
          msg`[notice.certificateSwitch] Remove the hook, or switch to its certificate with 'pvenode cert set ${file} --force 1'.`,
        ],
      ),
    });
  }

  private reportReplaced(file: string): Promise<void> {
    const { node } = this.parts.settings;
    return notify(this.parts, {
      severity: 'warning',
      time: Date.now(),
      fields: { type: 'acme', hostname: node },
      ...wording(msg`[notice.certificateReplaced] The custom certificate of node '${node}' was replaced`, [
        msg`[notice.certificateOfHook] A certificate was installed as node.pem on node '${node}', probably by the deploy hook of an ACME client.`,
        msg`[notice.certificateReplacedBody] It has replaced the custom certificate.`,
        '',
        msg`[notice.certificateRevert] If that was not intended, remove the hook and run 'pvenode cert set ${file} --force 1'.`,
      ]),
    });
  }

  private read(): void {
    const { pki } = this.parts.paths;
    const text = readWebCertificateText(pki);
    if (text === this.text) return;
    this.certificate = readUsableWebCertificate(pki);
    this.text = text;
  }

  /** The watch only shortens the delay. If it fails, the periodic check finds the change or reports the error. */
  private watchFile(onChange: () => void): FSWatcher | undefined {
    const ignore = (err: unknown) => void this.parts.log.warn({ err }, 'cannot watch the custom certificate');
    try {
      return watch(this.parts.paths.pki, { persistent: false }, (_event, name) => {
        try {
          if (name === webCertificateName) onChange();
        } catch (error) {
          ignore(error);
        }
      }).on('error', ignore);
    } catch (error) {
      return ignore(error);
    }
  }

  private async publishFingerprint(): Promise<void> {
    const { store, settings } = this.parts;
    const fingerprint = this.certificate?.leaf.fingerprint256;
    if (webFingerprintOf(store, settings.node) === fingerprint) return;
    const text = fingerprint === undefined ? null : `${fingerprint}\n`;
    try {
      await update(store, webFingerprintPath(settings.node), () => text, { author: settings.node });
    } catch (error) {
      // The store refuses writes without quorum and during a join. The next check tries again.
      if (!(error instanceof RyokanError || error instanceof ConflictError)) throw error;
    }
  }
}

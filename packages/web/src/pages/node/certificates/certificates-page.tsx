import { Button } from '@patternfly/react-core';
import type { ResultOf } from '@ryokan/api/method.ts';
import { acmeAccountList } from '@ryokan/api/methods/cluster/acme.ts';
import {
  certificateReissue,
  certificateRemove,
  nodeCertificates,
  savedCertificate,
  savedCertificateConfirm,
} from '@ryokan/api/methods/node/certificates.ts';
import { nodeConfigGet } from '@ryokan/api/methods/node/node-options.ts';
import { useState } from 'react';
import { useCan } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { type ApiRequest, requestOf } from '../../../api/request.ts';
import { Badge } from '../../../components/badge.tsx';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { AuthorityDownload } from '../../../components/console/authority-download.tsx';
import { Facts, Panel } from '../../../components/facts.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { Loading } from '../../../components/feedback/loading.tsx';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';
import { useNow } from '../../../util/use-now.ts';
import type { NodeTabProps } from '../node-page.tsx';
import { AcmePanel } from './acme-panel.tsx';
import { UploadCertificateDialog } from './upload-dialog.tsx';
import './certificates.css';

type Certificate = ResultOf<typeof nodeCertificates>[number];

/** Shows the certificate that browsers see, the ACME settings for it, and the node's own certificate. */
export default function CertificatesPage({ node }: NodeTabProps) {
  const t = useT();
  const can = useCan();
  const answer = useCall(nodeCertificates, { node }, { everyMs: 10_000 });
  const showsAcme = can('/', 'Sys.Audit');
  // The ACME panel would move the panel below it if its data arrived later.
  const config = useCall(nodeConfigGet, { node }, { enabled: showsAcme });
  const accounts = useCall(acmeAccountList, {});
  const mayModify = can(`/nodes/${node}`, 'Sys.Modify');
  const unused = useCall(savedCertificate, { node }, { enabled: mayModify }).data?.unused;
  if (showsAcme && !(config.isFetched && accounts.isFetched)) return <Loading />;
  return (
    <Loaded answer={answer}>
      {(rows) => {
        const custom = rows.find(({ source }) => source !== undefined);
        const own = rows.find(({ filename }) => filename === 'pve-ssl.pem');
        const authority = rows.find(({ filename }) => filename === 'pve-root-ca.pem');
        return (
          <div className="ry-summary ry-certificates">
            <CustomPanel node={node} custom={custom} />
            {showsAcme ? <AcmePanel node={node} source={custom?.source} /> : null}
            <Panel
              title={t('certs.own')}
              actions={
                mayModify ? (
                  <ChangeButton
                    label={t('certs.reissue')}
                    body={t('certs.reissueBody')}
                    request={requestOf(certificateReissue, { node })}
                  />
                ) : null
              }
            >
              <p>{t('certs.ownBody')}</p>
              {own ? <CertificateFacts certificate={own} /> : null}
            </Panel>
            {authority ? <AuthorityPanel node={node} authority={authority} mayModify={mayModify} /> : null}
            {unused ? (
              <Panel
                title={t('certs.saved')}
                actions={
                  <ChangeButton
                    label={t('certs.useSaved')}
                    body={t('certs.useSavedBody')}
                    request={requestOf(savedCertificateConfirm, { node })}
                  />
                }
              >
                <CertificateFacts certificate={unused} />
              </Panel>
            ) : null}
          </div>
        );
      }}
    </Loaded>
  );
}

function AuthorityPanel(props: { node: string; authority: Certificate; mayModify: boolean }) {
  const t = useT();
  const { node, authority } = props;
  const actions = (
    <>
      <AuthorityDownload pem={authority.pem} />
      {props.mayModify ? (
        <ChangeButton
          label={t('certs.renewAuthority')}
          body={t('certs.renewAuthorityBody')}
          request={requestOf(certificateReissue, { node, authority: true })}
        />
      ) : null}
    </>
  );
  return (
    <Panel title={t('certs.authority')} actions={actions}>
      <p>{t('certs.authorityBody')}</p>
      {authority.subject.endsWith('CN=Ryokan node authority') ? (
        <p>{t('certs.authoritySharedName')}</p>
      ) : null}
      <CertificateFacts certificate={authority} />
    </Panel>
  );
}

function ChangeButton({ label, body, request }: { label: string; body: string; request: ApiRequest }) {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <Button size="sm" variant="secondary" onClick={() => setOpen(true)}>
        {label}
      </Button>
      {isOpen ? (
        <ConfirmDialog
          title={label}
          confirm={label}
          onClose={() => setOpen(false)}
          request={request}
          refresh={[nodeCertificates, savedCertificate]}
        >
          <p>{body}</p>
        </ConfirmDialog>
      ) : null}
    </>
  );
}

function CustomPanel({ node, custom }: { node: string; custom: Certificate | undefined }) {
  const t = useT();
  const can = useCan();
  const [open, setOpen] = useState<'upload' | 'remove'>();
  const close = () => setOpen(undefined);
  const actions = (
    <>
      <Button size="sm" variant="secondary" onClick={() => setOpen('upload')}>
        {t('certs.upload')}
      </Button>
      {custom ? (
        <Button size="sm" variant="secondary" isDanger onClick={() => setOpen('remove')}>
          {t('action.remove')}
        </Button>
      ) : null}
    </>
  );
  return (
    <Panel title={t('certs.custom')} actions={can(`/nodes/${node}`, 'Sys.Modify') ? actions : null}>
      {custom ? <CertificateFacts certificate={custom} /> : <p>{t('certs.noCustom')}</p>}
      {open === 'upload' ? (
        <UploadCertificateDialog node={node} replaces={custom !== undefined} onClose={close} />
      ) : null}
      {open === 'remove' ? (
        <ConfirmDialog
          title={t('certs.removeTitle')}
          confirm={t('action.remove')}
          onClose={close}
          request={requestOf(certificateRemove, { node })}
          refresh={[nodeCertificates]}
        >
          <p>{t('certs.removeBody')}</p>
        </ConfirmDialog>
      ) : null}
    </Panel>
  );
}

function CertificateFacts({ certificate }: { certificate: Certificate }) {
  const t = useT();
  const format = useFormat();
  const now = useNow();
  const { san, issuer, notafter, fingerprint, source, 'renew-at': renewAt } = certificate;
  const renewal =
    renewAt === undefined
      ? t('certs.renewalManual')
      : t('certs.renewalAt', { time: format.dateTime(renewAt) });
  return (
    <Facts
      rows={[
        [t('certs.names'), san.join(', ') || certificate.subject],
        [t('certs.issuer'), issuer],
        [
          t('certs.validUntil'),
          <>
            {format.dateTime(notafter)}{' '}
            {notafter < now ? <Badge tone="bad">{t('certs.expired')}</Badge> : null}
          </>,
        ],
        source === undefined ? undefined : [t('certs.renewal'), renewal],
        [
          t('word.fingerprint'),
          <span key="fingerprint" className="ry-id">
            {fingerprint}
          </span>,
        ],
      ]}
    />
  );
}

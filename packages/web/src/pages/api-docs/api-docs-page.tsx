import { Button } from '@patternfly/react-core';
import ArrowLeftIcon from '@patternfly/react-icons/dist/esm/icons/arrow-left-icon';
import { useEffect, useMemo, useRef } from 'react';
import { Link, useParams } from 'react-router';
import { Empty } from '../../components/feedback/empty.tsx';
import { ErrorNotice } from '../../components/feedback/error-notice.tsx';
import { Loading } from '../../components/feedback/loading.tsx';
import { useT } from '../../i18n/index.ts';
import { useNarrow } from '../../util/use-narrow.ts';
import { type ApiDocument, documentUrl, useApiDocument } from './document.ts';
import { OperationList } from './operation-list.tsx';
import { OperationView } from './operation-view.tsx';
import { type Operation, operationAt, operationsOf } from './operations.ts';
import { Overview } from './overview.tsx';
import './api-docs.css';

/**
 * URL segment of the overview. On phones, the base URL shows the operation list, so the overview needs its
 * own URL.
 */
const overviewAddress = 'overview';

/**
 * The API reference. /api-docs lists all operations, and a URL such as /api-docs/GET/nodes/{node}/qemu shows
 * a single one.
 */
export default function ApiDocsPage() {
  const t = useT();
  const { data, error, refetch } = useApiDocument();
  return (
    <div className="ry-page">
      <header className="ry-page-header">
        <div className="ry-page-title">
          <h1>{t('apiDocs.title')}</h1>
        </div>
        <div className="ry-page-actions">
          <a href={documentUrl} download="openapi.json">
            {t('apiDocs.download')}
          </a>
        </div>
      </header>
      {data ? (
        <Documentation document={data} />
      ) : error ? (
        <div className="ry-api-problem">
          <ErrorNotice error={error} onRetry={() => void refetch()} />
        </div>
      ) : (
        <Loading />
      )}
    </div>
  );
}

function Documentation({ document: apiDocument }: { document: ApiDocument }) {
  const t = useT();
  const narrow = useNarrow();
  const address = useParams()['*'] ?? '';
  const operations = useMemo(() => operationsOf(apiDocument), [apiDocument]);
  const chosen = operationAt(operations, address);
  useEffect(() => {
    const name = chosen ? `${chosen.verb} ${chosen.path} · ` : '';
    document.title = `${name}${t('apiDocs.title')} – Ryokan`;
  }, [chosen, t]);
  // Hide the list instead of unmounting it, so that its search text and expanded areas survive navigation.
  const listShown = !narrow || address === '';
  return (
    <div className="ry-api">
      <nav className="ry-api-side" aria-label={t('apiDocs.operations')} hidden={!listShown}>
        {narrow ? (
          <Link to={`/api-docs/${overviewAddress}`} className="ry-api-back">
            {t('apiDocs.overview')}
          </Link>
        ) : null}
        <OperationList operations={operations} {...(chosen ? { chosen } : {})} />
      </nav>
      {narrow && address === '' ? null : (
        <Detail key={address} document={apiDocument} address={address} chosen={chosen} narrow={narrow} />
      )}
    </div>
  );
}

function Detail(props: {
  document: ApiDocument;
  address: string;
  chosen: Operation | undefined;
  narrow: boolean;
}) {
  const t = useT();
  const { address, chosen, narrow } = props;
  const box = useRef<HTMLDivElement>(null);
  // On phones, this view replaces the list and the focused link, so move the focus here.
  useEffect(() => {
    if (narrow) box.current?.focus();
  }, [narrow]);
  return (
    // The container is focusable so that the arrow keys can scroll it even if it has no focusable content.
    <section ref={box} className="ry-api-detail" tabIndex={0} aria-label={t('apiDocs.operation')}>
      {narrow ? (
        <Link to="/api-docs" className="ry-api-back">
          <ArrowLeftIcon /> {t('apiDocs.operations')}
        </Link>
      ) : null}
      {chosen ? (
        <OperationView operation={chosen} document={props.document} />
      ) : address === '' || address === overviewAddress ? (
        <Overview />
      ) : (
        <Empty
          title={t('apiDocs.unknown')}
          action={
            <Button variant="link" component={(link) => <Link {...link} to="/api-docs" />}>
              {t('apiDocs.operations')}
            </Button>
          }
        >
          <span className="ry-id">{address}</span>
        </Empty>
      )}
    </section>
  );
}

import { Button } from '@patternfly/react-core';
import { useT } from '../../i18n/index.ts';
import { saveFile } from '../../util/save-file.ts';

/** Saves a node's certificate authority with the extension and the type that iOS and Windows offer to install. */
export function AuthorityDownload({ pem }: { pem: string }) {
  const t = useT();
  const save = () => saveFile('ryokan-ca.crt', pem, 'application/x-x509-ca-cert');
  return (
    <Button size="sm" variant="secondary" onClick={save}>
      {t('console.downloadAuthority')}
    </Button>
  );
}

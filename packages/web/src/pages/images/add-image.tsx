import { DropdownGroup, DropdownItem, DropdownList } from '@patternfly/react-core';
import { useState } from 'react';
import { useCan } from '../../api/privileges.ts';
import { DropdownMenu } from '../../components/dropdown-menu.tsx';
import TemplateDialog from '../../forms/templates/template-dialog.tsx';
import { UploadDialog } from '../../forms/upload-dialog.tsx';
import { useT } from '../../i18n/index.ts';
import { useOpenRequest } from '../../util/use-open-request.ts';
import DownloadDialog from '../storage/download-dialog.tsx';
import { type FileKind, kindLabels } from './image-rows.ts';

/** The menu that uploads, downloads or builds a file, on the storages on which the user may do that. */
export function AddImage(props: {
  node: string;
  stores: readonly { kind: FileKind; storages: readonly string[] }[];
}) {
  const t = useT();
  const can = useCan();
  const { node } = props;
  const [open, setOpen] = useState<{ kind: FileKind; downloadTo?: string | undefined }>();
  const storagesFor = (kind: FileKind) =>
    props.stores
      .flatMap((store) => (store.kind === kind ? store.storages : []))
      .filter((name) => can(`/storage/${name}`, 'Datastore.AllocateTemplate'));
  const kinds = props.stores.map(({ kind }) => kind).filter((kind) => storagesFor(kind).length > 0);
  useOpenRequest(kinds, (kind) => setOpen({ kind }));
  if (kinds.length === 0) return null;
  const mayDownload =
    can(`/nodes/${node}`, 'Sys.AccessNetwork') || (can('/', 'Sys.Modify') && can('/', 'Sys.Audit'));
  const shared = { node, onClose: () => setOpen(undefined) };
  return (
    <>
      <DropdownMenu
        popperProps={{ position: 'end', preventOverflow: true }}
        toggle={{ variant: 'primary', children: t('images.add') }}
      >
        {(close) =>
          kinds.map((kind) => (
            <DropdownGroup key={kind} label={t(kindLabels[kind])} labelHeadingLevel="h2">
              <DropdownList>
                {[undefined, ...(mayDownload ? storagesFor(kind) : [])].map((downloadTo) => (
                  <DropdownItem
                    key={downloadTo ?? ''}
                    onClick={() => {
                      close();
                      setOpen({ kind, downloadTo });
                    }}
                  >
                    {downloadTo
                      ? t('images.downloadTo', { storage: downloadTo })
                      : t(kind === 'vztmpl' ? 'images.addTemplate' : 'upload.open')}
                  </DropdownItem>
                ))}
              </DropdownList>
            </DropdownGroup>
          ))
        }
      </DropdownMenu>
      {!open ? null : open.downloadTo ? (
        <DownloadDialog {...shared} storage={open.downloadTo} content={open.kind} />
      ) : open.kind === 'vztmpl' ? (
        <TemplateDialog {...shared} storages={storagesFor(open.kind)} />
      ) : (
        <UploadDialog {...shared} storages={storagesFor(open.kind)} content={open.kind} />
      )}
    </>
  );
}

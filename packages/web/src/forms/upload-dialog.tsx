import { Button, Form } from '@patternfly/react-core';
import { volumeList } from '@ryokan/api/methods/storage/storage.ts';
import { sanitizeFileName } from '@ryokan/api/schema/volume-id.ts';
import { type DragEvent, type ReactNode, useEffect, useRef, useState } from 'react';
import { invalidate } from '../api/query.ts';
import { waitForTaskSuccess } from '../api/run.ts';
import { api } from '../api/session.ts';
import { upload } from '../api/upload.ts';
import { Dialog } from '../components/dialog.tsx';
import { Alert } from '../components/feedback/alert.tsx';
import { ErrorNotice } from '../components/feedback/error-notice.tsx';
import { toast, toastError } from '../components/feedback/toasts.tsx';
import { useT } from '../i18n/index.ts';
import { useFormat } from '../util/use-format.ts';
import { type Check, Checks } from './core/checks.tsx';
import { FormContext, useFormState } from './core/form-state.ts';
import { useChoice } from './core/shown-state.ts';
import { useFields } from './core/use-fields.ts';
import { SelectField, TextField } from './fields.tsx';
import { checksumProblem, useSpaceChecks, useStorageChecks, useVolumeExists } from './file-checks.ts';
import { fileNameHelp, isFileName } from './file-name.ts';
import { useChecksum } from './upload/checksum-fields.tsx';
import { runUpload, useRunningUploads } from './upload/running-uploads.ts';
import { UploadProgress } from './upload/upload-progress.tsx';

export interface UploadDialogProps {
  readonly node: string;
  /** Storages that accept this content type. The first is preselected. */
  readonly storages: readonly string[];
  readonly content: 'iso' | 'vztmpl' | 'import';
  readonly onClose: () => void;
  /** Content shown above the form, such as a switch between related dialogs. */
  readonly header?: ReactNode;
  /** Called with the volume ID once the file is stored, unless the dialog has been closed. */
  readonly onDone?: (volid: string) => void;
}

const accepted = {
  iso: '.iso,.img',
  // Browsers match only the last file extension.
  vztmpl: '.gz,.xz,.zst,.bz2,.tar',
  import: '.ova,.ovf,.qcow2,.raw,.img,.vmdk,.vdi,.vhd,.vhdx,.gz,.xz,.zst,.bz2,.zip,.tar',
} as const;

/** Suggests a name that the server accepts unchanged. */
const sanitized = (name: string): string => name.replace(/[^-a-zA-Z0-9_.]/g, '_');

/**
 * Upload dialog with progress, speed and an optional checksum. A file can be dropped anywhere on the dialog.
 * The upload continues if the dialog is closed.
 */
export function UploadDialog(props: UploadDialogProps) {
  const { node, storages, content, header, onClose, onDone } = props;
  const t = useT();
  const [file, setFile] = useState<File>();
  const [{ filename }, bind, set] = useFields({ filename: '' });
  const [storage, setStorage] = useChoice(storages);
  const { algorithm, checksum, checksumFields } = useChecksum('upload');
  const [isStarted, setStarted] = useState(false);
  const [error, setError] = useState<unknown>();
  /** ID of a volume that was found to exist only when the upload was about to start. */
  const [askedVolid, setAskedVolid] = useState<string>();
  const volid = `${storage}:${content}/${sanitizeFileName(filename)}`;
  const [dragOver, setDragOver] = useState(false);
  const id = `${node}/${volid}`;
  const running = useRunningUploads().find((other) => other.id === id);
  const phase = isStarted ? (running?.phase ?? 'sending') : 'choose';
  const isOpen = useRef(true);
  useEffect(() => {
    isOpen.current = true;
    return () => {
      isOpen.current = false;
    };
  }, []);
  const picker = useRef<HTMLInputElement>(null);
  const replaces = useVolumeExists({ node, storage, content }, volid) || askedVolid === volid;
  const spaceChecks = useSpaceChecks({ node, storage, content }, file?.size ?? 0, storages, setStorage);
  const isReady =
    file !== undefined && isFileName(content, filename) && !checksumProblem(algorithm, checksum.trim(), t);
  const form = useFormState(isReady);
  const checks: Check[] = [...useStorageChecks(node, storage), ...spaceChecks];
  if (!file && form.context.isRevealed) checks.push({ state: 'error', text: t('check.noFile') });
  if (file?.size === 0) checks.push({ state: 'warning', text: t('check.emptyFile') });
  if (running) checks.push({ state: 'error', text: t('upload.alreadyRunning', { name: filename }) });
  const isBlocked = checks.some(({ state }) => state === 'error');

  const choose = (next: File | undefined) => {
    if (!next || phase !== 'choose') return;
    setFile(next);
    set({ filename: sanitized(next.name) });
    setError(undefined);
  };
  const start = async () => {
    if (phase !== 'choose' || !form.check() || isBlocked || !file) return;
    setStarted(true);
    setError(undefined);
    const name = filename;
    const exists = new Error(t('upload.exists', { name }));
    try {
      const isStored = await runUpload(
        { id, name, total: file.size },
        async ({ signal, onProgress, onSent }) => {
          const destination = { node, storage, content };
          const present = replaces ? [] : await api.call(volumeList, destination, { signal });
          if (present.some((row) => row.volid === volid)) throw exists;
          signal.throwIfAborted();
          const upid = await upload({
            ...destination,
            file,
            filename,
            checksum,
            algorithm,
            signal,
            onProgress,
          });
          onSent();
          if (upid) await waitForTaskSuccess(upid, signal);
        },
      );
      if (!isStored) return setStarted(false);
      void invalidate(volumeList);
      if (!isOpen.current) return void toast({ variant: 'success', title: t('upload.done', { name }) });
      onDone?.(volid);
      onClose();
    } catch (failure) {
      setStarted(false);
      if (!isOpen.current) toastError(t('upload.failedOf', { name }), failure);
      else if (failure === exists) setAskedVolid(volid);
      else setError(failure);
    }
  };
  const onDrop = (event: DragEvent) => {
    event.preventDefault();
    setDragOver(false);
    choose(event.dataTransfer.files[0]);
  };
  return (
    <Dialog
      size={header ? 'medium' : 'small'}
      title={t(header ? 'templates.add' : 'upload.title')}
      onClose={onClose}
      isSubmitted={isStarted}
      buttons={
        <>
          {isStarted ? (
            <Button key="background" variant="secondary" onClick={onClose}>
              {t('upload.background')}
            </Button>
          ) : (
            <Button
              variant={replaces ? 'danger' : 'primary'}
              onClick={start}
              // The button stays operable, so that it can show what is missing.
              isAriaDisabled={!isReady || isBlocked}
              inoperableEvents={[]}
            >
              {t(replaces ? 'upload.replace' : 'upload.start')}
            </Button>
          )}
          <Button
            variant="link"
            isDisabled={phase === 'storing'}
            onClick={isStarted ? running?.cancel : onClose}
          >
            {t(isStarted ? 'upload.cancel' : 'action.cancel')}
          </Button>
        </>
      }
    >
      {header}
      <Form
        className={dragOver ? 'ry-drop ry-drop-over' : 'ry-drop'}
        onDragOver={(event) => {
          event.preventDefault();
          setDragOver(true);
        }}
        onDragLeave={() => setDragOver(false)}
        onDrop={onDrop}
        onSubmit={(event) => {
          event.preventDefault();
          // React passes the event on to the form that opened this dialog.
          event.stopPropagation();
          // A replacement must be confirmed with the button.
          if (!replaces) void start();
        }}
      >
        {error ? <ErrorNotice title={t('upload.failed')} error={error} /> : null}
        {replaces && phase === 'choose' ? (
          <Alert isInline variant="warning" title={t('upload.exists', { name: filename })} />
        ) : null}
        {phase === 'choose' ? (
          <FormContext value={form.context}>
            <div className="ry-drop-zone">
              <Button variant="secondary" onClick={() => picker.current?.click()}>
                {t('upload.choose')}
              </Button>
              <input
                ref={picker}
                type="file"
                hidden
                data-testid="upload-file"
                accept={accepted[content]}
                onChange={(event) => choose(event.target.files?.[0])}
              />
              <span className="ry-subtle">{file ? <FileSummary file={file} /> : t('upload.drop')}</span>
            </div>
            {storages.length > 1 ? (
              <SelectField
                id="upload-storage"
                label={t('column.storage')}
                value={storage}
                onChange={setStorage}
                choices={storages}
              />
            ) : null}
            <TextField
              {...bind('filename', 'upload-name')}
              label={t('upload.name')}
              required={file !== undefined}
              {...fileNameHelp(content, filename, t)}
              mono
            />
            {checksumFields}
            {checks.length > 0 ? <Checks checks={checks} onRemedy={({ run }) => void run()} /> : null}
          </FormContext>
        ) : (
          <UploadProgress
            phase={phase}
            samples={running?.samples ?? []}
            total={file?.size ?? 0}
            name={filename}
          />
        )}
      </Form>
    </Dialog>
  );
}

function FileSummary({ file }: { file: File }) {
  const format = useFormat();
  return (
    <>
      {file.name} · {format.bytes(file.size)}
    </>
  );
}

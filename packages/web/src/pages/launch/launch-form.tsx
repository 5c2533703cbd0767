import {
  launchCreate,
  launchResult,
  launchSizeNames,
  launchSizes,
  maxLaunchCount,
  type OfferedImage,
} from '@ryokan/api/methods/guests/launch.ts';
import { stackSize } from '@ryokan/api/schema/images/stack.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useEffect, useRef, useState } from 'react';
import { useSearchParams } from 'react-router';
import { requestOf } from '../../api/request.ts';
import { waitForTaskSuccess } from '../../api/run.ts';
import { api } from '../../api/session.ts';
import { rulesOf } from '../../forms/core/rules.ts';
import { useChoice, useShownState } from '../../forms/core/shown-state.ts';
import { CheckField, NumberField, SelectField, TextField } from '../../forms/fields.tsx';
import { type Check, FormDialog, stayOpen } from '../../forms/form-dialog.tsx';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';
import { fromRegistry, useApplicationFields } from './application-fields.tsx';
import { useLoginFields } from './login-fields.tsx';
import { type LaunchOptions, usePlaceFields } from './place-fields.tsx';
import { isStackImage, useStackFields } from './stack-fields.tsx';
import { useLaunchSwitches } from './switch-fields.tsx';

const groups = { cloud: 'launch.vms', container: 'word.containers', template: 'launch.templates' } as const;
const groupOf = ({ kind, upload, application }: OfferedImage) =>
  application ? 'launch.applications' : kind === 'cloud' && upload ? 'launch.uploads' : groups[kind];
const keyOf = ({ type, image }: OfferedImage): string => `${type}/${image}`;

export function LaunchForm(props: {
  options: LaunchOptions;
  isLoading: boolean;
  nodes: readonly string[];
  node: string;
  onNode: (node: string) => void;
  onLaunched: (upid: string, keyFile: string | undefined) => void;
  onClose: () => void;
}) {
  const t = useT();
  const { options, node } = props;
  const images = [...options.images, fromRegistry];
  const [imageKey, setImageKey] = useChoice(
    images.map(keyOf),
    useSearchParams()[0].get('image') ?? undefined,
  );
  const image = images.find((candidate) => keyOf(candidate) === imageKey);
  const isTemplate = image?.kind === 'template';
  const isStack = isStackImage(image);
  const [name, setName] = useState('');
  const [displayName, setDisplayName] = useState('');
  const [count, setCount] = useState('1');
  const sizes = [
    ...(isTemplate ? [{ value: '', label: t('launch.sizeOfTemplate') }] : []),
    ...(isStack
      ? [{ value: '', label: t('launch.sizeWithDisk', { ...stackSize, memory: stackSize.memory / 1024 }) }]
      : []),
    ...launchSizeNames.map((value) => {
      const { cores, memory, disk } = launchSizes[value];
      const figures = { cores, memory: memory / 1024 };
      return {
        value,
        label: isTemplate
          ? t('launch.sizeWithoutDisk', figures)
          : t('launch.sizeWithDisk', { ...figures, disk }),
      };
    }),
  ];
  const [sizeName, setSize] = useChoice(sizes.map(({ value }) => value));
  const size = launchSizeNames.find((known) => known === sizeName);
  const ctime = image?.ctime;
  const [refresh, setRefresh] = useShownState(ctime !== undefined || image === fromRegistry, false);
  const application = useApplicationFields(options, image);
  const login = useLoginFields(image);
  const place = usePlaceFields(options, image);
  const stack = useStackFields(image, place.canForwardPorts);
  const switches = useLaunchSwitches(node, image?.type === 'lxc' && !isStack);
  const [task, setTask] = useState<string>();
  const isOpen = useRef(true);
  useEffect(() => {
    isOpen.current = true;
    return () => {
      isOpen.current = false;
    };
  }, []);
  const request = requestOf(launchCreate, {
    node,
    name,
    refresh,
    image: image?.image ?? '',
    container: image?.type === 'lxc',
    count: Number(count),
    ...(size ? { size } : {}),
    ...(displayName ? { 'display-name': displayName } : {}),
    ...login.params,
    ...application.params,
    ...stack.params,
    ...place.params,
    ...switches.params,
  });
  const submit = async (send: () => Promise<string>) => {
    stack.onSubmit?.();
    const upid = await send();
    setTask(upid);
    const failed = await waitForTaskSuccess(upid).then(
      () => [],
      async (error: unknown) => {
        // Once a guest exists, submitting the form again would create it twice.
        const kept = await api.call(launchResult, { node, upid });
        if (kept.length === 0) throw error;
        return kept;
      },
    );
    stack.onCreated?.(failed);
    if (isOpen.current) props.onLaunched(upid, login.keyFile);
    return stayOpen;
  };
  const problems = options.problems.map(
    (problem): Check => ({ state: 'warning', text: localized(textIn(problem, 'message') ?? '') }),
  );
  const choiceOf = (offer: OfferedImage) => ({
    value: keyOf(offer),
    label:
      offer === fromRegistry
        ? t('launch.fromRegistry')
        : `${isStackImage(offer) ? t('stack.title') : offer.description} (${offer.type === 'lxc' ? 'CT' : 'VM'}${offer.kind === 'template' ? ` ${offer.image}` : ''})`,
    group: t(groupOf(offer)),
  });
  const download = image?.signed === 0 ? t('launch.downloadUnsigned') : t('launch.download');
  const firstLaunch = isStack ? t('stack.firstLaunch') : download;
  return (
    <FormDialog
      wide
      title={t(isStack ? 'create.stack' : 'create.launch')}
      submit={t('launch.submit')}
      failed=""
      rules={rulesOf(launchCreate, 'env', 'volume', 'publish')}
      ready={
        image !== undefined &&
        name !== '' &&
        count !== '' &&
        [login, application, stack].every((part) => part.isComplete)
      }
      checks={[...place.checks, ...login.checks, ...problems]}
      checking={props.isLoading}
      task={task}
      request={request}
      onSubmit={submit}
      onClose={props.onClose}
    >
      <div className="ry-form-grid ry-launch-fields">
        <TextField
          id="name"
          label={t('column.name')}
          required
          value={name}
          onChange={(value) => setName(value.trim())}
        />
        <NumberField
          id="count"
          label={t('launch.count')}
          required
          min={1}
          max={maxLaunchCount}
          value={count}
          onChange={setCount}
        />
        <SelectField
          id={image === fromRegistry ? 'source' : 'image'}
          label={t('launch.image')}
          help={image?.cached === 0 ? firstLaunch : undefined}
          value={imageKey}
          onChange={setImageKey}
          choices={images.map(choiceOf)}
        />
        {application.referenceField}
        <SelectField id="size" label={t('column.size')} value={sizeName} onChange={setSize} choices={sizes} />
        {props.nodes.length > 1 ? (
          <SelectField
            id="node"
            label={t('column.node')}
            value={node}
            onChange={props.onNode}
            choices={props.nodes.map((value) => ({ value, label: value }))}
          />
        ) : null}
        {place.fields}
        <TextField
          id="display-name"
          label={t('launch.displayName')}
          value={displayName}
          onChange={setDisplayName}
        />
        {login.passwordField}
        {application.fields}
      </div>
      {stack.fields}
      {stack.forwardField}
      {login.keysField}
      {place.forwardField}
      {switches.fields}
      {ctime === undefined && image !== fromRegistry ? null : (
        <CheckField
          id="refresh"
          label={t('launch.refresh')}
          help={
            ctime === undefined
              ? t('launch.refreshApplicationHelp')
              : t('launch.refreshHelp', {
                  date: new Date(ctime * 1000).toLocaleDateString(document.documentElement.lang),
                })
          }
          value={refresh}
          onChange={setRefresh}
        />
      )}
    </FormDialog>
  );
}

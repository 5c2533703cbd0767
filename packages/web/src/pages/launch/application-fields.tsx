import type { OfferedImage } from '@ryokan/api/methods/guests/launch.ts';
import { parseEnvFile } from '@ryokan/api/schema/images/env-file.ts';
import { parseImageReference } from '@ryokan/api/schema/images/image-reference.ts';
import { isVariable } from '@ryokan/api/schema/lxc-formats.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { useChoice } from '../../forms/core/shown-state.ts';
import { AreaField, SelectField, TextField } from '../../forms/fields.tsx';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';
import type { LaunchOptions } from './place-fields.tsx';

/** The entry of the image list that asks for a reference. No image can have this name. */
export const fromRegistry: OfferedImage = {
  image: '+registry',
  type: 'lxc',
  kind: 'container',
  description: '',
  cached: 1,
  ssh: 0,
  application: 1,
};

const policies = ['no', 'on-failure', 'always'] as const;
const policyLabels = {
  no: 'launch.restartNever',
  'on-failure': 'launch.restartOnFailure',
  always: 'launch.restartAlways',
} as const;

const linesOf = (lines: string): string[] => parseEnvFile(lines).map(({ text }) => text);

/** The reference, variables, volumes, ports, user and restart policy of an application. They are empty for other images. */
export function useApplicationFields(options: LaunchOptions, image: OfferedImage | undefined) {
  const t = useT();
  const [typed, setTyped] = useState('');
  const [env, setEnv] = useState('');
  const [volumes, setVolumes] = useState('');
  const [ports, setPorts] = useState('');
  const [user, setUser] = useState('');
  const [choice, setRestart] = useChoice(policies);
  if (!image?.application) return { params: {}, isComplete: true };
  const needsReference = image === fromRegistry;
  const reference = typed.trim().replace(/^(?:docker|podman)\s+pull\s+/, '');
  const restart = policies.find((policy) => policy === choice && policy !== 'no');
  const known = options.applications?.find((entry) => entry.image === reference);
  const variables = linesOf(env);
  const paths = linesOf(volumes).map((line) => line.trim());
  const publish = ports.split(/[\s,]+/).filter(Boolean);
  const badVariable = variables.findIndex((line) => !isVariable(line));
  return {
    params: {
      // A single word would be taken for the name of a template.
      ...(needsReference ? { image: /[/:]/.test(reference) ? reference : `${reference}:latest` } : {}),
      ...(variables.length > 0 ? { env: variables } : {}),
      ...(paths.length > 0 ? { volume: paths } : {}),
      ...(publish.length > 0 ? { publish } : {}),
      ...(user ? { user } : {}),
      ...(restart ? { restart } : {}),
    },
    isComplete: !needsReference || reference !== '',
    referenceField: needsReference ? (
      <TextField
        id="image"
        label={t('launch.reference')}
        help={known && localized(textIn(known, 'description') ?? '')}
        placeholder="docker.io/library/nginx:stable"
        required
        mono
        suggestions={options.applications?.map((entry) => entry.image) ?? []}
        check={() => (parseImageReference(reference) ? undefined : t('launch.badReference'))}
        value={typed}
        onChange={setTyped}
      />
    ) : null,
    fields: (
      <>
        <SelectField
          id="restart"
          label={t('launch.restart')}
          value={choice}
          onChange={setRestart}
          choices={policies.map((value) => ({ value, label: t(policyLabels[value]) }))}
        />
        <TextField
          id="publish"
          label={t('launch.ports')}
          help={t('launch.portsHelp')}
          placeholder="8080:80"
          mono
          value={ports}
          onChange={setPorts}
        />
        <TextField
          id="user"
          label={t('app.runAs')}
          help={t('app.runAsHelp')}
          placeholder={t('app.ofImage')}
          mono
          trim
          value={user}
          onChange={setUser}
        />
        <AreaField
          id="env"
          label={t('launch.env')}
          help={t('launch.envHelp')}
          mono
          check={() => (badVariable < 0 ? undefined : t('launch.badVariable'))}
          value={env}
          onChange={setEnv}
        />
        <AreaField
          id="volume"
          label={t('launch.volumes')}
          help={t('launch.volumesHelp')}
          placeholder="/var/lib/postgresql/data:8G"
          mono
          value={volumes}
          onChange={setVolumes}
        />
      </>
    ),
  };
}

/** Client-side validation of a container draft. */
import { lxcCreate } from '@ryokan/api/methods/lxc/lxc.ts';
import { lxcNetFields, mountPointFields } from '@ryokan/api/schema/lxc-config.ts';
import { readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { readSshKeys } from '@ryokan/api/schema/ssh-keys.ts';
import type { AnyText } from '@ryokan/api/text.ts';
import { validate } from '@ryokan/api/validate.ts';
import { formProblems, missing, sizeProblem } from '../../problems.ts';
import type { NodeSize, Problems } from '../wizard-state.ts';
import {
  type ContainerDraft,
  createParams,
  hasLogin,
  isOciTemplate,
  mountText,
  type NetDeviceDraft,
  netDeviceText,
  type VolumeDraft,
} from './draft.ts';

/**
 * Returns validation errors by parameter name. Volumes and network devices use keys such as `rootfs.size`,
 * `mp0.path` and `net0.ip`.
 */
export function problemsOf(draft: ContainerDraft, node: NodeSize = {}): Problems {
  const tooMany = node.cpus !== undefined && Number(draft.cores) > node.cpus;
  const cpus: Problems = tooMany ? { cores: formProblems.tooManyCpus(node.cpus) } : {};
  const fields = {
    ...cpus,
    ...(draft.memory.trim() === '' ? { memory: missing } : {}),
    ...(draft.swap.trim() === '' ? { swap: missing } : {}),
    ...loginProblems(draft),
    ...diskProblems(draft),
    ...netDeviceProblems(draft.nics),
  };
  const reportedKeys = new Set(Object.keys(fields).map((key) => key.split('.')[0]));
  const { errors = {} } = validate(lxcCreate.params, createParams(draft));
  const others = Object.entries(errors).filter(([key]) => !reportedKeys.has(key));
  return { ...Object.fromEntries(others), ...fields };
}

function loginProblems(draft: ContainerDraft): Problems {
  const { password, passwordAgain, sshKeys, template } = draft;
  const { problem } = readSshKeys(sshKeys);
  return {
    // A system container boots to a login prompt and needs credentials. An application container does not.
    ...(hasLogin(draft) || isOciTemplate(template) ? {} : { password: formProblems.noLogin }),
    ...(password === passwordAgain ? {} : { passwordAgain: formProblems.passwordsDiffer }),
    ...(problem ? { 'ssh-public-keys': problem } : {}),
  };
}

function diskProblems({ rootfs, mounts }: ContainerDraft): Problems {
  const problems: Record<string, AnyText> = {};
  const add = (key: string, problem: AnyText | undefined) => {
    if (problem !== undefined) problems[key] = problem;
  };
  const addVolume = (key: string, volume: VolumeDraft) => {
    add(`${key}.storage`, volume.storage === '' ? missing : undefined);
    add(`${key}.size`, sizeProblem(volume.size.trim()));
  };
  addVolume('rootfs', rootfs);
  mounts.forEach((mount, index) => {
    const key = `mp${index}`;
    if (mount.source === 'volume') addVolume(key, mount);
    else add(`${key}.directory`, pathProblem(mount.directory.trim()));
    const path = mount.path.trim();
    const isDuplicate = mounts.findIndex((other) => other.path.trim() === path) < index;
    const schemaError = readPropertyString(mountPointFields, mountText(mount)).errors?.mp;
    add(
      `${key}.path`,
      pathProblem(path) ?? (isDuplicate || path === '/' ? formProblems.pathTaken : schemaError),
    );
  });
  return problems;
}

function pathProblem(path: string): AnyText | undefined {
  if (path === '') return missing;
  return path.startsWith('/') ? undefined : formProblems.pathNotAbsolute;
}

function netDeviceProblems(nics: readonly NetDeviceDraft[]): Problems {
  const problems: Record<string, AnyText> = {};
  nics.forEach((nic, index) => {
    const key = `net${index}`;
    const { errors = {} } = readPropertyString(lxcNetFields, netDeviceText(nic));
    for (const [field, problem] of Object.entries(errors)) problems[`${key}.${field || 'bridge'}`] = problem;
    if (nic.bridge === '') problems[`${key}.bridge`] = missing;
    if (nic.ipMode === 'static' && nic.ip.trim() === '') problems[`${key}.ip`] = missing;
    if (nic.ip6Mode === 'static' && nic.ip6.trim() === '') problems[`${key}.ip6`] = missing;
    if (nics.findIndex((other) => other.name.trim() === nic.name.trim()) < index)
      problems[`${key}.name`] = formProblems.nameTaken;
  });
  return problems;
}

/** The launch task: provides the image and the network, and then creates and starts one guest after another. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { nodeNatBridge } from '@ryokan/api/methods/node/nodes.ts';
import { templateDownload } from '@ryokan/api/methods/storage/templates.ts';
import { stackImage } from '@ryokan/api/schema/images/stack.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Caller } from '../access/caller.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { guestLabel } from '../guests/core/guest-store.ts';
import { identityOf } from '../guests/core/identity.ts';
import { VmidAssigner } from '../guests/core/next-vmid.ts';
import { loadGuest } from '../guests/guest.ts';
import { watchGuestAddresses } from '../guests/network/addresses.ts';
import { sshPort } from '../guests/network/connection.ts';
import { netDevicesOf } from '../guests/network/net-devices.ts';
import { addPortForward, canForwardTo } from '../guests/network/port-forwards.ts';
import { powerMethods } from '../guests/power-methods.ts';
import { isStack } from '../guests/stack/commands.ts';
import { mayReadVolume } from '../storage/core/volume-access.ts';
import { provideImage } from '../storage/sources/oci/cache.ts';
import { storeDockerArchive, storeTinyArchive, tinyArchiveName } from './builders/provide.ts';
import {
  configureClone,
  createFromArchive,
  createFromDisk,
  createFromTemplate,
  type NewGuest,
} from './create.ts';
import { withAlternatives } from './images/alternatives.ts';
import { ensureImageTemplate, withDownloadLock } from './images/cache.ts';
import { builtInTinyName, tinyId } from './images/catalog.ts';
import { downloadFile, firmwareOf } from './images/files.ts';
import { withReadableSource } from './images/private-file.ts';
import { inspectArchive, isApplicationTemplate } from './lxc/application.ts';
import { applySwitches } from './lxc/switches.ts';
import { storagesFor } from './places.ts';
import { type LaunchPlan, planLaunch, requireStorage } from './plan.ts';
import { publishPorts } from './ports.ts';
import { duplicateNameWarnings } from './preflight.ts';
import { recordLaunchedGuest } from './results.ts';
import { launchStack } from './stack/launch.ts';
import type { LaunchTask } from './steps.ts';
import type { LaunchClient, LaunchRequest } from './types.ts';

/** Stops at the first failure, because the next guest would fail too. The guests before it are kept. */
export async function launchGuests(
  services: GuestServices,
  client: LaunchClient,
  request: LaunchRequest,
  task: LaunchTask,
): Promise<void> {
  const { caller } = client;
  const plan = await planLaunch(services, caller, request);
  const { offer } = plan;
  for (const warning of duplicateNameWarnings(services, caller, plan.names)) task.warn(warning);
  if (request.image === tinyId && offer.source.kind === 'template')
    task.warn(
      msg`[launch.tinyIsTemplate] Template ${offer.image} is named 'tiny' and is used. For the built-in image, launch '${builtInTinyName}'.`,
    );
  await withReadableSource(services, offer.source, task, (source) =>
    createAndStart(services, client, { ...plan, offer: { ...offer, source } }, task),
  );
}

async function createAndStart(
  services: GuestServices,
  client: LaunchClient,
  plan: LaunchPlan,
  task: LaunchTask,
): Promise<void> {
  const { request, names, network } = plan;
  const { create, isApplication = false } = await prepareSource(services, client, plan, task);
  if (network?.isNew) await task.step(nodeNatBridge, { iface: network.bridge });
  if (!plan.setsLogin && plan.keys && !isApplication)
    task.warn(
      msg`[launch.keysNotSet] Your SSH keys are not added, because the template does not support it or you lack the privilege. Use the login of the template.`,
    );
  const label = request['display-name']?.trim() || undefined;
  const vmids = new VmidAssigner(services);
  for (const [index, name] of names.entries()) {
    task.progress(index / names.length, name);
    const displayName = label && names.length > 1 ? `${label} ${index + 1}` : label;
    try {
      const vmid = await vmids.assign((vmid) => create({ vmid, name, displayName }).then(() => vmid));
      const docker = request.docker || (plan.offer.image === stackImage && plan.offer.type === 'lxc');
      await applySwitches(services, client.caller, { ...request, docker }, vmid, task);
      await publishPorts(services, plan.ports, vmid, task);
      await start(services, plan, { vmid, name, isApplication }, task);
      await launchStack(services, client, request, vmid, task);
    } catch (cause) {
      if (index === 0) throw cause;
      throw new RyokanError(
        'failed',
        msg`[launch.partial] ${index} of ${names.length} guests were launched. '${name}' failed: ${textOf(cause)}`,
        { cause },
      );
    }
  }
}

interface PreparedSource {
  readonly create: (guest: NewGuest) => Promise<void>;
  readonly isApplication?: boolean;
}

/** Downloads the image if necessary. */
export async function prepareSource(
  services: GuestServices,
  client: LaunchClient,
  plan: LaunchPlan,
  task: LaunchTask,
): Promise<PreparedSource> {
  const { source } = plan.offer;
  const fromArchive = async (ostemplate: string): Promise<PreparedSource> => {
    const { isApplication, volumes } = await inspectArchive(services, ostemplate, plan.request, task);
    return {
      isApplication,
      create: (guest) => createFromArchive(plan, { ostemplate, volumes }, guest, task),
    };
  };
  if (source.kind === 'registry') {
    const request = { reference: source.reference, refresh: plan.request.refresh };
    const { volid } = await provideImage(services, request, client, task);
    // The download is kept even if the container cannot be created.
    task.keep();
    return fromArchive(volid);
  }
  if (
    source.kind === 'container' &&
    plan.offer.image === stackImage &&
    (plan.request.refresh || !source.volid)
  )
    return fromArchive(
      await provideDockerArchive(services, client.caller, plan.request.refresh === true, task),
    );
  if (source.kind === 'container')
    return fromArchive(source.volid ?? (await downloadArchive(services, client.caller, source.file, task)));
  if (source.kind === 'file') {
    await downloadFile(services, source, plan.request, task);
    if (plan.offer.type === 'lxc') return fromArchive(source.location);
    const image = { disk: source.location, bios: await firmwareOf(services, source, task.signal) };
    const create = async (guest: NewGuest) => {
      await createFromDisk(plan, image, guest, task);
      await configureClone(services, plan, guest, task);
    };
    return { create };
  }
  const place = { storage: plan.storage ?? '', refresh: plan.request.refresh === true };
  const template =
    source.kind === 'template' ? source.vmid : await ensureImageTemplate(services, source.image, place, task);
  const clone = {
    pool: plan.pool,
    storage: plan.storage,
    cores: plan.cores,
    memory: plan.memory,
    full: plan.request.full,
    isPublic: source.kind === 'cloud',
  };
  const create = async (guest: NewGuest) => {
    await createFromTemplate(services, { ...clone, template: loadGuest(services, template) }, guest, task);
    await configureClone(services, plan, guest, task);
  };
  return { create, isApplication: isApplicationTemplate(services, template) };
}

async function downloadArchive(
  services: GuestServices,
  caller: Caller,
  template: string,
  task: LaunchTask,
): Promise<string> {
  const storage = await requireStorage(services, caller, 'vztmpl');
  await withDownloadLock<unknown>(services, template, task, () =>
    template === tinyArchiveName
      ? storeTinyArchive(services, storage, task)
      : task
          .step(templateDownload, { storage, template }, { asRoot: true })
          .catch(withAlternatives(task.signal)),
  );
  return `${storage}:vztmpl/${template}`;
}

/** The node stores its own image on any storage that the caller can read, so a user needs no space for templates. */
async function provideDockerArchive(
  services: GuestServices,
  caller: Caller,
  refresh: boolean,
  task: LaunchTask,
): Promise<string> {
  const storage = await requireStorage(services, caller, 'vztmpl').catch((error: unknown) => {
    const readable = storagesFor(services, 'vztmpl').find((storage) =>
      mayReadVolume(caller, { storage, content: 'vztmpl' }),
    );
    return readable ?? Promise.reject(error);
  });
  return withDownloadLock(services, `${stackImage}-container`, task, () =>
    storeDockerArchive(services, storage, refresh, task),
  );
}

async function start(
  services: GuestServices,
  { offer, request, forwardRights }: LaunchPlan,
  { vmid, name, isApplication }: NewGuest & { readonly isApplication: boolean },
  task: LaunchTask,
): Promise<void> {
  const { type } = offer;
  const { properties } = loadGuest(services, vmid).config;
  const isNat = canForwardTo(services, netDevicesOf(properties)[0]?.bridge);
  const hasSsh =
    offer.ssh !== 0 && !isApplication && Object.keys(properties).some((key) => /^net\d/.test(key));
  const port =
    request['forward-ssh'] && isNat && hasSsh
      ? await addPortForward(services, { ...forwardRights, vmid, guestPort: sshPort }, task.user)
      : undefined;
  if (request['forward-ssh'] && port === undefined)
    task.log(
      msg`[launch.notForwarded] no port is forwarded to '${name}', because it has no SSH server in a private network`,
    );
  await recordLaunchedGuest(services, {
    upid: task.upid,
    owner: task.user,
    identity: identityOf(properties),
    vmid,
    type,
    name,
    isNat,
    hasSsh,
    isApplication,
    isStack: isStack(properties),
  });
  await watchGuestAddresses(services, vmid);
  const label = `${guestLabel(type)} ${vmid} (${name})`;
  await task.step(powerMethods[type].start, { vmid }).catch((cause: unknown) => {
    throw new RyokanError(
      'failed',
      msg`[launch.notStarted] ${label} was created, but could not be started: ${textOf(cause)}`,
      { cause },
    );
  });
  task.log(msg`[launch.started] started ${label}`);
}

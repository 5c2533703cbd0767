/** Creates the guests of a class from its images, with the parts of a launch and the permissions of the task's user. */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { nodeNatBridge } from '@ryokan/api/methods/node/nodes.ts';
import { isRegistryReference } from '@ryokan/api/schema/images/image-reference.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { readUserConfig } from '../access/access-documents.ts';
import type { Caller } from '../access/caller.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { storagesIn } from '../guests/core/owned-volumes.ts';
import { authorizeAllocateSpace } from '../guests/core/permissions.ts';
import { type Guest, loadGuest } from '../guests/guest.ts';
import { configureGuest, createFromTemplate, type NewGuest } from '../launch/create.ts';
import { allCachedImages, ensureImageTemplate } from '../launch/images/cache.ts';
import { builtInTinyName, tinyId } from '../launch/images/catalog.ts';
import { isUrl } from '../launch/images/files.ts';
import { withReadableSource } from '../launch/images/private-file.ts';
import { prepareSource } from '../launch/launch.ts';
import { requireOffer } from '../launch/offers.ts';
import { canSetLogin, type LaunchPlan, planLaunch } from '../launch/plan.ts';
import type { LaunchRequest } from '../launch/types.ts';
import { authorizeBridgeUse, type BridgePort } from '../network/bridge-access.ts';
import { type ClassPlan, type Member, parentOf, type StoredClass } from './documents.ts';
import { isTemplateReplaced } from './ownership.ts';
import { type ClassRun, stepsOn } from './run.ts';

export const isTemplateId = (image: string): boolean => /^\d+$/.test(image);

/** Stands in for what differs between members, while an image is planned for all of them. */
const placeholder = 'member';

const requestFor = (plan: ClassPlan, image: string): LaunchRequest => ({
  node: plan.node,
  image,
  name: placeholder,
  container: plan.container,
  cores: plan['guest-cores'],
  memory: plan['guest-memory'],
  disk: plan['guest-disk'],
  storage: plan.storage,
  bridge: plan.bridge,
  // An application has no login.
  password: isRegistryReference(image) ? undefined : placeholder,
  // The default would be the keys of the teacher.
  'ssh-public-keys': '',
});

function requireTemplate(services: GuestServices, caller: Caller, vmid: number): Guest {
  caller.authorize(`/vms/${vmid}`, ['VM.Clone']);
  const guest = loadGuest(services, vmid);
  if (allCachedImages(services).some((image) => image.vmid === vmid))
    throw new ParameterError({
      templates: msg`[quota.cachedImage] template ${vmid} is a cached image, which has no network and almost no memory. Specify the image by its name, which 'ryokan image list' shows`,
    });
  if (guest.config.properties.template === '1') return guest;
  throw new ParameterError({
    templates: msg`[quota.notTemplate] guest ${vmid} is not a template. Convert it first`,
  });
}

/** Unlike a launch, a class can clone a template on any node. */
async function planImage(
  services: GuestServices,
  caller: Caller,
  { pool, plan }: StoredClass,
  image: string,
): Promise<LaunchPlan> {
  // A plan stores a template by its VMID, so `tiny` means the built-in image whatever is named so later.
  const request = requestFor(
    { ...plan, node: services.settings.node },
    image === tinyId ? builtInTinyName : image,
  );
  if (!isTemplateId(image)) {
    const { pools } = readUserConfig(services.store);
    const network = plan['own-networks'] ? { bridge: placeholder, isNew: false } : undefined;
    const nearest = [pool, parentOf(pool)].find((id) => pools.has(id));
    return planLaunch(services, caller, { ...request, pool: nearest }, network);
  }
  if (isTemplateReplaced(services.store, plan, image))
    throw new RyokanError(
      'state',
      msg`[class.templateReplaced] guest ${image} is not the template that the class was given, but has taken its VMID. To use it, pass it again with 'ryokan class apply --image'`,
    );
  const { vmid, node, driver, config } = requireTemplate(services, caller, Number(image));
  authorizeAllocateSpace(caller, ...(plan.storage ? [plan.storage] : storagesIn(config.properties, driver)));
  driver.permissions.authorizeDevices(services, caller, config.properties);
  const description = config.properties.name ?? config.properties.hostname ?? image;
  const source = { kind: 'template', vmid, node } as const;
  const offer = { image, type: driver.type, description, cached: 1, source } as const;
  const isLocal = node === services.settings.node;
  const setsLogin =
    !plan.keepsLogin &&
    (isLocal || driver.type === 'qemu') &&
    canSetLogin(services, caller, offer, (privilege) => caller.can(`/pool/${pool}`, [privilege]));
  const { storage, cores, memory, disk } = request;
  const unset = { network: undefined, cpu: undefined, user: undefined, keys: undefined, volumes: [] };
  return { request, offer, names: [], pool, storage, cores, memory, disk, setsLogin, ...unset };
}

/** Throws unless the caller can launch the image for this class. Returns the name under which the plan stores it. */
export async function resolveImage(
  services: GuestServices,
  caller: Caller,
  target: StoredClass,
  image: string,
): Promise<string> {
  const offer = isTemplateId(image)
    ? undefined
    : await requireOffer(services, caller, requestFor(target.plan, image));
  // The short name of a template or an upload may mean something else to the next user who applies the class.
  const isShortName = offer && ['template', 'file'].includes(offer.source.kind) && !isUrl(image);
  const stored = isShortName ? offer.image : image;
  await planImage(services, caller, target, stored);
  return stored;
}

interface Use {
  readonly path: string;
  readonly role: string;
}

/** Plans each image once per run, because a plan reads the list of all guests. */
export class ClassImages {
  private readonly plans = new Map<string, Promise<LaunchPlan>>();
  private readonly cloudTemplates = new Map<string, Promise<number>>();

  constructor(
    private readonly run: ClassRun,
    private readonly target: StoredClass,
  ) {}

  /** Rejects if the image cannot be used. */
  planOf(image: string): Promise<LaunchPlan> {
    const plan = this.plans.get(image) ?? planImage(this.run.services, this.run.caller, this.target, image);
    this.plans.set(image, plan);
    return plan;
  }

  /** Downloads what is missing. A failure is remembered, so that the download is not repeated for each member. */
  async prepare(image: string): Promise<LaunchPlan> {
    const plan = await this.planOf(image);
    if (plan.offer.cached && !plan.network?.isNew) return plan;
    const { services, caller, task } = this.run;
    const provide = async () => {
      await prepareSource(services, this.run, plan, task);
      if (plan.network?.isNew) await task.step(nodeNatBridge, { iface: plan.network.bridge });
      const next = await planImage(services, caller, this.target, image);
      return { ...next, offer: { ...next.offer, cached: 1 as const } };
    };
    this.plans.set(image, provide());
    return this.planOf(image);
  }

  /** Returns the template that the guests are cloned from. Downloads a cloud image that only another storage has. */
  async templateOf(image: string): Promise<Guest | undefined> {
    const { services, task } = this.run;
    const { offer, storage = '' } = await this.prepare(image);
    const { source } = offer;
    if (source.kind === 'template') return loadGuest(services, source.vmid);
    if (source.kind !== 'cloud') return undefined;
    const vmid =
      this.cloudTemplates.get(image) ??
      ensureImageTemplate(services, source.image, { storage, refresh: false }, task);
    this.cloudTemplates.set(image, vmid);
    return loadGuest(services, await vmid);
  }

  /** Rejects with 'exists' if the VMID is taken. */
  async create(image: string, member: Member, guest: NewGuest): Promise<void> {
    const { services, task } = this.run;
    const plan = await this.planFor(image, member);
    const { source } = plan.offer;
    if (source.kind === 'template') {
      const { pool, storage, cores, memory } = plan;
      const clone = { template: loadGuest(services, source.vmid), pool, storage, cores, memory };
      return createFromTemplate(services, clone, guest, stepsOn(this.run, source.node));
    }
    await withReadableSource(services, source, task, async (readable) => {
      const own = { ...plan, offer: { ...plan.offer, source: readable } };
      await (await prepareSource(services, this.run, own, task)).create(guest);
    });
  }

  /** Sets the size and the login of a clone, or of any guest whose creation was interrupted. */
  async configure(image: string, member: Member, guest: Guest): Promise<void> {
    const { services } = this.run;
    const plan = await this.planFor(image, member);
    await configureGuest(services, plan, guest, undefined, stepsOn(this.run, guest.node));
  }

  /** Returns the roles that a user needs to create the same guests. */
  async uses(): Promise<Use[]> {
    const { services } = this.run;
    const uses = new Map<string, Use>();
    const add = (path: string, role: string) => void uses.set(`${path} ${role}`, { path, role });
    const addBridge = (port: BridgePort) =>
      authorizeBridgeUse(services.store, { authorize: (path) => add(path, 'PVESDNUser') }, port);
    addBridge(this.target.plan['own-networks'] ? {} : this.target.plan);
    for (const image of this.target.plan.images) {
      const { offer, storage, network } = await this.prepare(image);
      const { source } = offer;
      if (storage !== undefined) add(`/storage/${storage}`, 'PVEDatastoreUser');
      if (network && !this.target.plan['own-networks']) addBridge(network);
      const volid = source.kind === 'container' ? source.volid : source.kind === 'file' && source.location;
      if (volid && !volid.startsWith('/') && parseVolumeId(volid).storage !== storage)
        add(`/storage/${parseVolumeId(volid).storage}`, 'PVEAuditor');
      if (source.kind !== 'template') continue;
      const { config, driver } = loadGuest(services, source.vmid);
      add(`/vms/${source.vmid}`, 'PVETemplateUser');
      for (const id of storagesIn(config.properties, driver)) add(`/storage/${id}`, 'PVEDatastoreUser');
      for (const [key, text] of Object.entries(config.properties))
        if (/^net\d+$/.test(key)) addBridge(portOf(text));
    }
    return [...uses.values()];
  }

  private async planFor(image: string, { pool, record }: Member): Promise<LaunchPlan> {
    const plan = await this.prepare(image);
    const own = this.target.plan['own-networks'] ? record.network : undefined;
    return {
      ...plan,
      pool,
      network: plan.network && own !== undefined ? { bridge: own, isNew: false } : plan.network,
      request: { ...plan.request, password: plan.request.password && record.password },
    };
  }
}

function portOf(device: string): BridgePort {
  const option = (name: string) => new RegExp(`(?:^|,)${name}=([^,]+)`).exec(device)?.[1];
  return { bridge: option('bridge'), tag: Number(option('tag')) || undefined, trunks: option('trunks') };
}

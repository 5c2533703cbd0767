/** Everything that a caller can launch: cloud images, image files, container templates, and guests that are templates. */

import { ParameterError, textOf } from '@ryokan/api/errors.ts';
import { isRegistryReference } from '@ryokan/api/schema/images/image-reference.ts';
import { stackImage } from '@ryokan/api/schema/images/stack.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { Caller } from '../access/caller.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { guestOwner, parseGuestPath, salvageGuest, usedVmids } from '../guests/core/guest-store.ts';
import { mayReadVolume } from '../storage/core/volume-access.ts';
import { offeredTemplates } from '../storage/sources/templates/catalogue.ts';
import { defaultTemplates } from '../storage/sources/templates/defaults.ts';
import { imageServer } from '../storage/sources/templates/image-server.ts';
import { findBuild } from './builders/built-images.ts';
import { dockerContainerImage } from './builders/docker.ts';
import { builtInDiskImage, dockerArchiveName, tinyArchiveName } from './builders/provide.ts';
import { findTiny } from './builders/tiny-store.ts';
import { allCachedImages, cachedBuilds } from './images/cache.ts';
import { builtInTinyName, cloudImage, cloudImageIds, isBuiltIn, isSigned, tinyId } from './images/catalog.ts';
import { isUploadNamed, isUrl, pathOffer, uploadOffers, urlOffer } from './images/files.ts';
import { markApplication, registryOffer } from './lxc/application.ts';
import { isStorageTrusted, templateTrust } from './name-trust.ts';
import { mayAllocate, storagesFor } from './places.ts';
import type { LaunchRequest, Offer } from './types.ts';

function cloudOffers(services: GuestServices, id: string): Offer[] {
  const image = cloudImage(services.store, id);
  if (!image || image.disable) return [];
  const [cached] = cachedBuilds(services, image);
  return [
    {
      image: id,
      type: 'qemu',
      description: image.description ?? id,
      cached: cached || (isBuiltIn(image) && findBuild(builtInDiskImage(id))) ? 1 : 0,
      ...(cached ? { ctime: cached.ctime, vmid: cached.vmid } : {}),
      signed: isSigned(image) ? 1 : 0,
      source: { kind: 'cloud', image },
    },
  ];
}

async function containerOffers(
  services: GuestServices,
  caller: Caller,
  problems: AnyText[],
): Promise<Offer[]> {
  const instead =
    <T>(fallback: T[]) =>
    (error: unknown) => {
      problems.push(textOf(error));
      return fallback;
    };
  const readable = storagesFor(services, 'vztmpl').filter((storage) =>
    mayReadVolume(caller, { storage, content: 'vztmpl' }),
  );
  const lists = readable.map((storage) =>
    services.storage.list(storage, { content: 'vztmpl' }).catch(instead<never>([])),
  );
  const volids = (await Promise.all(lists)).flat().map(({ volid }) => volid);
  // Another user's upload does not stand in for a file of the catalog if the caller has a place for a download.
  const trusted = readable.filter((storage) => isStorageTrusted(services.store, caller, storage));
  const sources = trusted.some((storage) => mayAllocate(caller, storage)) ? trusted : readable;
  const downloaded = (file: string) =>
    sources.map((storage) => `${storage}:vztmpl/${file}`).find((volid) => volids.includes(volid));
  const listed = await offeredTemplates(services).catch(
    instead(defaultTemplates().map(({ offer }) => offer)),
  );
  const offers = new Map<string, Offer>();
  const add = (image: string, file: string, volid: string | undefined) => {
    const lacksSsh = listed.some(
      ({ template, source, type }) => template === file && (source === imageServer || type === 'oci'),
    );
    const source = { kind: 'container', file, volid } as const;
    const isBuilt =
      image === stackImage ? findBuild(dockerContainerImage) : file === tinyArchiveName && findTiny();
    if (!offers.has(image))
      offers.set(image, {
        image,
        type: 'lxc',
        description: image,
        cached: volid || isBuilt ? 1 : 0,
        ...(volid && volid !== image ? { volid } : {}),
        ...(lacksSsh ? { ssh: 0 as const } : {}),
        source,
      });
  };
  const fileOf = (volid: string) => volid.slice(volid.lastIndexOf('/') + 1);
  for (const { package: name, template } of listed.filter(({ section }) => section === 'system'))
    add(name.replace(/-(?:standard|default)$/, ''), template, downloaded(template));
  if (!cloudImage(services.store, tinyId)?.disable) add(tinyId, tinyArchiveName, downloaded(tinyArchiveName));
  if (!cloudImage(services.store, stackImage)?.disable)
    add(stackImage, dockerArchiveName(), downloaded(dockerArchiveName()));
  for (const volid of volids) add(volid, fileOf(volid), volid);
  return [...offers.values()];
}

function templateOffers(services: GuestServices, caller: Caller): Offer[] {
  const { store } = services;
  const cached = new Set(allCachedImages(services).map(({ vmid }) => vmid));
  // Few guests are templates, and searching the texts is much faster than parsing them.
  const candidates = new Set(
    store
      .list('nodes/')
      .flatMap(({ path, text }) => (text.includes('template') && parseGuestPath(path)?.vmid) || []),
  );
  return [...usedVmids(store)].flatMap((vmid): Offer[] => {
    if (!candidates.has(vmid)) return [];
    const owner = guestOwner(store, vmid);
    if (!owner || cached.has(vmid) || !caller.can(`/vms/${vmid}`, ['VM.Clone'])) return [];
    const { template, name, hostname } = salvageGuest(store, owner.type, owner.node, vmid).file.properties;
    if (template !== '1') return [];
    const image = String(vmid);
    return [
      {
        image,
        type: owner.type,
        description: name ?? hostname ?? image,
        cached: 1,
        source: { kind: 'template', vmid, node: owner.node },
      },
    ];
  });
}

const isOnOtherNode = ({ settings }: GuestServices, { source }: Offer): boolean =>
  source.kind === 'template' && source.node !== settings.node;

/** Returns the templates of a name that the caller may clone, and how far the caller can trust each. */
export async function templatesNamed(
  services: GuestServices,
  caller: Caller,
  name: string,
  container = false,
) {
  const named = templateOffers(services, caller).filter(
    ({ type, description }) => description === name && (!container || type === 'lxc'),
  );
  return Promise.all(
    named.map(async (offer) => ({
      offer,
      ...(await templateTrust(services.store, caller, Number(offer.image))),
    })),
  );
}

/** Nodes without shared storage often have a copy of a template each, under the same name. */
function preferLocal(services: GuestServices, offers: Offer[]): Offer[] {
  const local = offers.filter((offer) => !isOnOtherNode(services, offer));
  return local.length > 0 ? local : offers;
}

/** The caller's own templates named `tiny` keep that name, which they could have before the built-in image existed. */
async function templatesNamedTiny(
  services: GuestServices,
  caller: Caller,
  container: boolean,
): Promise<Offer[]> {
  const image = container ? undefined : cloudImage(services.store, tinyId);
  if (image && !isBuiltIn(image)) return [];
  const named = await templatesNamed(services, caller, tinyId, container);
  return preferLocal(
    services,
    named.flatMap(({ offer, level }) => (level === 'own' ? offer : [])),
  );
}

/** Looks up a name that the catalog does not have. Another user's template is found only if the name means nothing else. */
async function templatesOrUploads(
  services: GuestServices,
  caller: Caller,
  name: string,
  container: boolean,
): Promise<Offer[]> {
  const named = await templatesNamed(services, caller, name, container);
  const at = (wanted: string) => named.filter(({ level }) => level === wanted).map(({ offer }) => offer);
  if (at('own').length > 0) return preferLocal(services, at('own'));
  const problems: AnyText[] = [];
  const uploads = container
    ? []
    : (await uploadOffers(services, caller, problems)).filter((upload) => isUploadNamed(upload, name));
  const owners = new Set(named.flatMap(({ level, owners }) => (level === 'shared' ? owners : [])));
  if (uploads.length > 0 || owners.size > 1) return [...uploads, ...at('shared')];
  // A storage that cannot be read may have an upload of this name.
  const [problem] = problems;
  if (problem !== undefined && named.length === 0) throw new ParameterError({ image: problem });
  if (named.length === 0 || (owners.size === 1 && problem === undefined))
    return preferLocal(services, at('shared'));
  const vmids = named.map(({ offer }) => offer.image).join(', ');
  throw new ParameterError({
    image: msg`[launch.foreignTemplate] '${name}' is the name of a template that another user controls. To launch it, specify its VMID: ${vmids}`,
  });
}

/** A source that cannot be read is reported in `problems`, and does not hide the others. */
export async function listOffers(
  services: GuestServices,
  caller: Caller,
): Promise<{ offers: Offer[]; problems: AnyText[] }> {
  const problems: AnyText[] = [];
  const cloud = cloudImageIds(services.store).flatMap((id) => {
    try {
      return cloudOffers(services, id);
    } catch (error) {
      problems.push(textOf(error));
      return [];
    }
  });
  const templates = templateOffers(services, caller).filter((offer) => !isOnOtherNode(services, offer));
  const containers = await containerOffers(services, caller, problems);
  // A file that the catalog has downloaded is listed once, under its catalog name.
  const downloads = new Set(containers.flatMap(({ volid }) => volid ?? []));
  const isTinyTaken = {
    qemu: (await templatesNamedTiny(services, caller, false)).length > 0,
    lxc: (await templatesNamedTiny(services, caller, true)).length > 0,
  };
  return {
    offers: [
      ...cloud,
      ...(await uploadOffers(services, caller, problems)),
      ...(await Promise.all(
        containers
          .filter(({ image }) => !downloads.has(image))
          .map((offer) => markApplication(services, offer)),
      )),
      ...templates,
    ].map((offer) =>
      offer.image === tinyId && isTinyTaken[offer.type] ? { ...offer, image: builtInTinyName } : offer,
    ),
    problems,
  };
}

/** Catalog names win over the names of templates and uploads, so that a user cannot replace the image that others launch. */
export async function requireOffer(
  services: GuestServices,
  caller: Caller,
  request: LaunchRequest,
): Promise<Offer> {
  const { container = request.compose !== undefined } = request;
  const name = request.image === builtInTinyName ? tinyId : request.image;
  if (isUrl(name)) return urlOffer(services, caller, request);
  if (name.startsWith('/')) return pathOffer(caller, name, container);
  if (isRegistryReference(name)) return registryOffer(services, caller, request);
  const problems: AnyText[] = [];
  const find = async (): Promise<Offer[]> => {
    if (/^\d+$/.test(name))
      return templateOffers(services, caller).filter(
        ({ image, type }) => image === name && (!container || type === 'lxc'),
      );
    if (!container && cloudImageIds(services.store).includes(name)) return cloudOffers(services, name);
    const archive = (await containerOffers(services, caller, problems)).find(({ image }) => image === name);
    if (archive && !container && !name.includes(':'))
      throw new ParameterError({
        image: msg`[launch.containerOnly] '${name}' exists only for containers. Add the option 'container'`,
      });
    return archive ? [archive] : templatesOrUploads(services, caller, name, container);
  };
  const namesakes = request.image === tinyId ? await templatesNamedTiny(services, caller, container) : [];
  const found = namesakes.length > 0 ? namesakes : await find();
  const [offer] = found;
  if (!offer)
    throw new ParameterError({
      image:
        problems[0] ??
        msg`[launch.unknownImage] '${name}' is not an image or a template that you can use. 'ryokan image list' shows them. An OCI image needs its tag, as in nginx:stable`,
    });
  if (found.length > 1 && offer.source.kind === 'file')
    throw new ParameterError({
      image: msg`[launch.ambiguousUpload] several images are named '${name}'. Specify one of ${found.map(({ image }) => image).join(', ')}`,
    });
  if (found.length > 1)
    throw new ParameterError({
      image: msg`[launch.ambiguousTemplate] several templates are named '${name}'. Specify one of the VMIDs ${found.map(({ image }) => image).join(', ')}`,
    });
  if (offer.source.kind === 'template' && offer.source.node !== services.settings.node)
    throw new ParameterError({
      node: msg`[launch.templateElsewhere] the template '${name}' is on node '${offer.source.node}'. Launch it there`,
    });
  return offer;
}

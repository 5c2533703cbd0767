/** Replaces the passwords of members. Reports each place that the old one reached as ended, or with the reason why not. */
import { reasonOf } from '@ryokan/api/errors.ts';
import { qemuConfigSet } from '@ryokan/api/methods/qemu/qemu.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { editAccess, readUserConfig } from '../access/access-documents.ts';
import { hashPassword } from '../access/auth/password.ts';
import { splitUserId } from '../access/realms/realm.ts';
import { findRealm } from '../access/realms/realm-config.ts';
import { removeAllFactors } from '../access/second-factor/factor-changes.ts';
import { sshKeyFingerprint } from '../access/ssh-keys.ts';
import { forgetToken } from '../access/users.ts';
import { currentIdentity, isSameGuest } from '../guests/core/identity.ts';
import { type Guest, loadGuest } from '../guests/guest.ts';
import { setContainerPassword } from '../launch/lxc/login.ts';
import { describeEntry, trashEntries } from '../storage/trash/entries.ts';
import type { ClassAction } from './actions.ts';
import { authorizeMemberRole } from './ceiling.ts';
import { type Member, saveMember } from './documents.ts';
import { newPassword } from './enrollment.ts';
import { ClassImages } from './images.ts';
import {
  accountsOfClass,
  findGuest,
  guestsInPool,
  otherGuests,
  ownGuests,
  presentMembers,
} from './ownership.ts';
import { assertNoneFailed, type ClassRun, forEachMember, isRunning } from './run.ts';

interface Replacement {
  readonly run: ClassRun;
  readonly images: ClassImages;
  /** The record already has the new password, unless the class has never given the member one. */
  readonly member: Member;
  /** Hash of the new password. Undefined if the account does not belong to the class alone. */
  readonly accountHash: string | undefined;
}

interface Outcome {
  /** A noun phrase for the password in one place, or for something that it may have granted. */
  readonly access: AnyText;
  /** The reason why that access could not be ended. Absent if it has ended. */
  readonly obstacle?: AnyText | undefined;
}

type Place = (replacement: Replacement) => Iterable<Outcome> | AsyncIterable<Outcome>;

/** The account is first, so that the old password cannot add anything to a place that has been handled. */
const places: readonly Place[] = [account, classGuests, unmanagedGuests, guestPermissions, trash];

export const replacePasswords: ClassAction = async (run, target, named) => {
  const { services, caller, task } = run;
  const { store } = services;
  authorizeMemberRole(store, caller, target.pool, target.plan.role);
  const members = named ?? [...presentMembers(readUserConfig(store), target).values()];
  const own = accountsOfClass(store, target);
  const images = new ClassImages(run, target);
  const replace = async (member: Member) => {
    const { user, hash } = member.record;
    const password = newPassword();
    const accountHash = own.has(member) ? await hashPassword(password) : undefined;
    const guestsOnly = (hash !== undefined && accountHash === undefined) || undefined;
    // The clones of a member without a password keep the login of their template, also after a reset.
    if (member.record.password !== undefined || accountHash !== undefined)
      await saveMember(store, member, { password, hash: accountHash ?? hash, guestsOnly }, task.user);
    for (const place of places)
      for await (const { access, obstacle } of place({ run, images, member, accountHash }))
        if (obstacle) task.warn(msg`[class.accessKept] ${user}: could not end ${access}: ${obstacle}`);
        else task.log(msg`[class.accessEnded] ${user}: ended ${access}`);
  };
  const failed = await forEachMember(run, members, replace);
  if (failed.length < members.length)
    task.log(
      msg`[class.passwordRemains] Snapshots and backups still contain the old passwords. Logins and SSH keys inside the guests remain until a reset`,
    );
  assertNoneFailed(failed, members.length);
};

/** Anyone who knew the old password can have added a token, a second factor or a key, so all of them are removed. */
async function* account({
  run: { services, task },
  member,
  accountHash,
}: Replacement): AsyncIterable<Outcome> {
  const { user } = member.record;
  const login = msg`[class.accountLogin] the password and the sessions of the account`;
  if (accountHash === undefined) {
    const obstacle = msg`[class.foreignAccount] the account does not belong to this class alone, so nothing in it was changed. If its password has leaked, ask an administrator`;
    return yield { access: login, obstacle };
  }
  const requiresFactor = findRealm(services.store, splitUserId(user).realm)?.options.has('tfa');
  const removed = await editAccess(services.store, task.user, (state) => {
    // The new hash ends the sessions.
    state.shadow.set(splitUserId(user).name, accountHash);
    const tokens = [...(state.config.users.get(user)?.tokens.keys() ?? [])];
    for (const name of tokens) forgetToken(state, user, name);
    const keys = state.sshKeys.get(user) ?? [];
    state.sshKeys.delete(user);
    return [
      ...tokens.map((name) => msg`[class.accountToken] the API token ${`${user}!${name}`}`),
      ...(requiresFactor ? [] : removeAllFactors(state, user)).map(
        ({ type }) => msg`[class.accountFactor] a second factor (${type}; the member can add her own again)`,
      ),
      ...keys.map(
        (key) =>
          msg`[class.accountKey] the saved SSH key ${sshKeyFingerprint(key)} (the member can add her own again)`,
      ),
    ];
  });
  for (const access of [login, ...removed]) yield { access };
  if (requiresFactor)
    yield {
      access: msg`[class.accountFactors] the second factors`,
      obstacle: msg`[class.factorRequired] the realm allows no login without one. Ask the member to remove any that is not hers`,
    };
}

const passwordIn = (vmid: number) => msg`[class.guestPassword] the old password in guest ${vmid}`;
const changeInside = msg`[class.passwordNotManaged] the class cannot set its password. Change it inside the guest`;

async function* classGuests({ run, images, member, accountHash }: Replacement): AsyncIterable<Outcome> {
  const { services, task } = run;
  const { password } = member.record;
  for (const { vmid, image, hasKeys } of ownGuests(services.store, member)) {
    let obstacle: AnyText | undefined = changeInside;
    try {
      const { setsLogin, request } = await images.planOf(image);
      // An application has no login.
      if (!request.password) continue;
      if (setsLogin && password) obstacle = await setPassword(run, loadGuest(services, vmid), password);
      task.keep();
    } catch (error) {
      task.signal.throwIfAborted();
      await task.rollBack();
      obstacle = reasonOf(error);
    }
    yield { access: passwordIn(vmid), obstacle };
    if (hasKeys && accountHash !== undefined)
      yield {
        access: msg`[class.guestKeys] the SSH keys in guest ${vmid}`,
        obstacle: msg`[class.keysInstalled] the saved keys were already copied into the guest. Remove them there, or reset it`,
      };
  }
}

/** The guests that the member has created or cloned, and those of the class that were moved out of her pool. */
function unmanagedGuests({ run, member }: Replacement): Outcome[] {
  const { store } = run.services;
  const moved = member.record.guests.filter((record) => {
    const current = currentIdentity(store, record.vmid);
    if (!current || !record.identity || findGuest(store, member, record)) return false;
    return isSameGuest({ uid: undefined, ...record.identity }, current);
  });
  return [...otherGuests(store, member), ...moved.map(({ vmid }) => vmid)].map((vmid) => ({
    access: passwordIn(vmid),
    obstacle: changeInside,
  }));
}

/** A member can share her guests, and an ACL entry does not record who has added it. */
function guestPermissions({ run, member }: Replacement): Outcome[] {
  const { store } = run.services;
  return guestsInPool(store, member.pool).flatMap((vmid) => {
    const { users = [], groups = [], tokens = [] } = readUserConfig(store).acl.get(`/vms/${vmid}`) ?? {};
    return [...users, ...groups, ...tokens]
      .filter(([subject, roles]) => subject !== member.record.user && roles.size > 0)
      .map(([subject]) => ({
        access: msg`[class.guestPermission] the access of '${subject}' to guest ${vmid}`,
        obstacle: msg`[class.permissionUnknown] it may be intended. If it is not, remove it from the permissions of the guest`,
      }));
  });
}

/** Removed guests, and the disks and earlier states of her present and removed guests. */
function trash({ run, member }: Replacement): Outcome[] {
  const { store, settings } = run.services;
  const entries = trashEntries(store, settings.node);
  const identities = [
    ...guestsInPool(store, member.pool).map((vmid) => currentIdentity(store, vmid)),
    ...member.record.guests.map(({ identity }) => identity),
    ...entries.map(({ guest, links }) => (links?.pool === member.pool ? guest : undefined)),
  ].flatMap((identity) => (identity ? { uid: identity.uid, fingerprint: identity.fingerprint } : []));
  return entries
    .filter(
      ({ guest }) => guest && identities.some((known) => isSameGuest(known, { uid: undefined, ...guest })),
    )
    .map((entry) => ({
      access: msg`[class.trashPassword] the old password in the trash entry '${entry.id}', ${describeEntry(entry)}`,
      obstacle: msg`[class.trashUnchanged] nothing in the trash can be changed. Delete the entry, or repeat the action after restoring it`,
    }));
}

/** Returns the reason if the old password is still valid. */
async function setPassword(run: ClassRun, guest: Guest, password: string): Promise<AnyText | undefined> {
  const { services, client, task } = run;
  const { vmid, node, driver } = guest;
  const { template, unprivileged, ostype, cipassword } = guest.config.properties;
  // The volumes of a template may be the base of other guests.
  if (template === '1') return changeInside;
  if (driver.type === 'lxc') {
    // Root in a privileged container can become root on the node.
    if (unprivileged !== '1' || node !== services.settings.node) return changeInside;
    if (ostype === 'unmanaged') return changeInside;
    await setContainerPassword(services, vmid, password, task);
    return undefined;
  }
  if (cipassword === undefined) return changeInside;
  await client.send(node, qemuConfigSet, { node, vmid, cipassword: password });
  return (await isRunning(run, guest))
    ? msg`[class.passwordAtNextStart] cloud-init sets the new one at the next start. Shut the VM down and start it again`
    : undefined;
}

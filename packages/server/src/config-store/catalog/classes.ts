/** Classes. See classes/README.md. In a path, `{name}` is the pool of the class with `+` for `/`. */
import { classSettings } from '@ryokan/api/schema/pools/class.ts';
import { quotaEnd, quotaLimits } from '@ryokan/api/schema/pools/quota.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { defineDocument } from './define.ts';
import { secret, setting } from './policies.ts';

const Optional = Type.Optional;
const text = Optional(Type.String());
const flag = Optional(Type.Boolean());
const identity = Type.Object({ uid: text, fingerprint: Type.String() });
const allowance = { limits: Type.Object(quotaLimits), end: quotaEnd };

export const classDocuments = {
  classPlan: defineDocument({
    path: 'classes/{name}.json',
    ...setting,
    onJoin: 'add',
    schema: Type.Object({
      ...classSettings,
      ...allowance,
      node: Type.String(),
      role: Type.String(),
      /** A template is named by its VMID. */
      images: Type.Array(Type.String()),
      /** The identity of each template in `images`, because its VMID can be reused. */
      templates: Optional(Type.Record(Type.String(), identity)),
      roster: Optional(
        Type.Array(Type.Object({ user: Type.String(), name: Type.String(), number: text, email: text })),
      ),
      /** Set for a class of `pveum pool provision`, whose clones keep the login of their template. */
      keepsLogin: flag,
      /** What the members' pools last received. A value that differs from it was set for that member alone. */
      applied: Optional(Type.Object(allowance)),
      /** Set from the request that names the teacher until she has her role. Only then is the role granted. */
      appointsTeacher: flag,
      ownsPool: flag,
      /** The group of the accounts that the class has created. */
      ownGroup: text,
      /** The ACL entries outside the members' pools that the class has added. A group starts with `@`. */
      grants: Optional(
        Type.Array(Type.Object({ path: Type.String(), role: Type.String(), subject: Type.String() })),
      ),
    }),
    onDamage: 'refuse',
    indent: 1,
  }),
  classMember: defineDocument({
    path: 'priv/classes/{name}={member}.json',
    ...secret,
    onJoin: 'add',
    schema: Type.Object({
      user: Type.String(),
      name: text,
      /** Initial password of the guests, and of an account that the class creates. */
      password: text,
      /** Hash of that password. Only members whose account the class creates have it. */
      hash: text,
      /** Set if `password` was replaced in the guests alone. `hash` is then that of an earlier password. */
      guestsOnly: flag,
      /** The roles on the member's pool that the class has granted. */
      roles: Type.Array(Type.String()),
      network: text,
      guests: Type.Array(
        Type.Object({
          image: Type.String(),
          vmid: Type.Integer(),
          name: text,
          /** Absent until the guest is complete. */
          identity: Optional(identity),
          bridge: text,
          port: Optional(Type.Integer()),
          /** VMID of the guest that this one replaces, until the backup and snapshot jobs list the new one. */
          replaces: Optional(Type.Integer()),
          hasKeys: flag,
        }),
      ),
    }),
    onDamage: 'refuse',
    indent: 1,
  }),
};

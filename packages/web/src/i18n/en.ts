/** English strings for the app shell and most pages, loaded at startup. */
import { access } from './en/access.ts';
import { common } from './en/common.ts';
import { forms } from './en/forms.ts';
import { frame } from './en/frame.ts';
import { guest } from './en/guest.ts';
import { node } from './en/node.ts';
import { protection } from './en/protection.ts';
import { storage } from './en/storage.ts';

export const en = {
  ...access,
  ...common,
  ...forms,
  ...frame,
  ...guest,
  ...node,
  ...protection,
  ...storage,
} as const;

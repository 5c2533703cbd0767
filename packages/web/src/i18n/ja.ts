/** Japanese strings for the app shell and most pages, loaded at startup. */
import { access } from './ja/access.ts';
import { common } from './ja/common.ts';
import { forms } from './ja/forms.ts';
import { frame } from './ja/frame.ts';
import { guest } from './ja/guest.ts';
import { node } from './ja/node.ts';
import { protection } from './ja/protection.ts';
import { storage } from './ja/storage.ts';

export const ja = {
  ...access,
  ...common,
  ...forms,
  ...frame,
  ...guest,
  ...node,
  ...protection,
  ...storage,
} as const;

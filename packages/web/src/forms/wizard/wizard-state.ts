/**
 * State shared by the VM and container wizards. Drafts are saved in sessionStorage so that they survive
 * leaving the page.
 */
import type { Method } from '@ryokan/api/method.ts';
import type { AnyText } from '@ryokan/api/text.ts';
import { type Context, createContext } from 'react';
import { session } from '../../api/session.ts';
import { localized } from '../../i18n/messages.ts';

/** Fields common to all guest drafts. Numbers are stored as the strings that the user typed. */
export interface GuestDraft {
  readonly node: string;
  readonly vmid: string;
  /** Whether the user entered the VMID. If false, the VMID is only a suggestion. */
  readonly vmidChosen: boolean;
  readonly displayName: string;
  readonly tags: string;
  readonly pool: string;
  readonly onboot: boolean;
  readonly start: boolean;
  /** Memory size in MiB. */
  readonly memory: string;
  /** Whether the user has selected a bridge. Until then, the node's first bridge is used. */
  readonly bridgeChosen: boolean;
}

/** Capacity of a node. The fields are undefined if the user lacks permission to see them. */
export interface NodeSize {
  readonly cpus?: number | undefined;
  /** Total memory in bytes. */
  readonly memory?: number | undefined;
}

export type Problems = Readonly<Record<string, AnyText>>;

export interface WizardValue<D> {
  readonly draft: D;
  /** Updates the draft. Pass a function to read the latest draft when other updates may be queued. */
  readonly change: (change: Partial<D> | ((draft: D) => Partial<D>)) => void;
  /**
   * Errors to display: validation errors on the steps that the user has already left, and errors returned by
   * the server.
   */
  readonly problems: Problems;
  /** Whether the guest is being created. */
  readonly creating: boolean;
}

/** Describes how the wizard validates a guest type's draft and converts it to the create call. */
export interface GuestModel<D extends GuestDraft, S extends string> {
  readonly kind: 'qemu' | 'lxc';
  readonly method: Method;
  readonly empty: D;
  readonly context: Context<WizardValue<D>>;
  /** Returns the parameters of the create call, ordered for readability. */
  readonly createParams: (draft: D) => Readonly<Record<string, string>>;
  /** Returns validation errors keyed by `parameter` or `parameter.field`. */
  readonly problemsOf: (draft: D, node: NodeSize) => Problems;
  /**
   * Returns the wizard step that contains a parameter. API errors for the parameter are shown on that step.
   */
  readonly stepOf: (key: string) => S;
  /** Returns the draft without secrets, so that it is safe to store in the browser. */
  readonly kept: (draft: D) => D;
}

export function wizardContext<D>(empty: D): Context<WizardValue<D>> {
  return createContext<WizardValue<D>>({
    draft: empty,
    change: () => undefined,
    problems: {},
    creating: false,
  });
}

/** Returns the localized validation error for a parameter. */
export function problemText(problems: Problems, key: string): string | undefined {
  const text = problems[key];
  return text === undefined ? undefined : localized(text);
}

/** The next user of a shared computer must not create a guest with the previous user's SSH keys. */
const storageKey = (kind: string) => `ryokan.draft.${kind}.${session()?.username}`;

export function loadDraft<D extends GuestDraft>(model: {
  readonly kind: string;
  readonly empty: D;
}): D | undefined {
  try {
    const stored = JSON.parse(sessionStorage.getItem(storageKey(model.kind)) ?? 'null') as Partial<D> | null;
    return stored ? { ...model.empty, ...stored } : undefined;
  } catch {
    return undefined;
  }
}

export function saveDraft(kind: string, draft: object | undefined): void {
  try {
    if (draft) sessionStorage.setItem(storageKey(kind), JSON.stringify(draft));
    else sessionStorage.removeItem(storageKey(kind));
  } catch {
    // If sessionStorage is unavailable, the draft is only kept in memory.
  }
}
